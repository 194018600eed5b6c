using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;
using Membership.Daemon.Streams.Lanes;
using Membership.Grpc.Messages;
using Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>A lock client with an open stream. Queues its responses and writes them to the gRPC call or to its fast-path socket.</summary>
internal sealed class StreamedProgram : LockProgram
{
    private static readonly MessageParser Parser = KnownFields.ParserOf(new HoldRequest());

    /// <summary>Parses requests from a fast-path socket. All requests except Resume are cheap to handle, because they are only queued for the ring thread.</summary>
    public static readonly LaneRequests<HoldRequest> Requests = new(static (in ReadOnlySequence<byte> bytes) => (HoldRequest)Parser.ParseFrom(bytes), static request => request.Resume is null);

    /// <summary>The maximum number of queued responses. A client that falls this far behind is disconnected, and loses its locks when its lease expires.</summary>
    private const int AnswersMax = 65536;

    /// <summary>The additional responses allowed for each lock of the session. One turn of the ring thread may both grant a lock and report a waiter.</summary>
    private const int AnswersPerLock = 2;

    /// <summary>The maximum number of queued responses that the ring thread writes inline.</summary>
    private const int FewAnswers = 4;

    private const int LengthBytes = 4;
    private const int WriteBytes = LaneOffer.SmallBytes;

    private readonly ConcurrentQueue<HoldResponse> _answers = new();
    private byte[] _bytes = new byte[256];
    private volatile SessionLane<HoldRequest>? _lane;
    private volatile bool _isLast;

    /// <summary>Sends all further responses through the fast-path socket that the client has opened.</summary>
    public void GoesOn(SessionLane<HoldRequest> lane)
    {
        _lane = lane;
        News.IsLight = () => _answers.Count <= FewAnswers;
    }

    /// <summary>Writes queued responses to the client until the session ends.</summary>
    /// <exception cref="RpcException">The client has disconnected.</exception>
    public async Task WriteAllAsync(IServerStreamWriter<HoldResponse> stream, CancellationToken cancellationToken)
    {
        try
        {
            for (var hasWritten = false; ;)   // hasWritten is reset after each wait
            {
                var armed = News.Arm();
                var isLast = _isLast;
                if (_answers.IsEmpty)
                {
                    if (isLast) return;
                    await armed.WaitAsync(cancellationToken);
                    hasWritten = false;
                    continue;
                }

                if (hasWritten && !Thread.CurrentThread.IsThreadPoolThread) await Task.Yield();   // do at most one write on the ring thread
                hasWritten = true;
                if (_lane is { } lane) await lane.WriteAsync(Encode(), cancellationToken);
                else if (_answers.TryDequeue(out var answer)) await stream.WriteAsync(answer, cancellationToken);
            }
        }
        finally
        {
            await Task.Yield();   // the last write may have run on the ring thread; move the cleanup off it
        }
    }

    protected override void Add(HoldResponse answer)
    {
        if (_isLast) return;
        _answers.Enqueue(answer);
        var limit = AnswersMax + (AnswersPerLock * PeakLockCount);
        if (_answers.Count > limit) Close($"this client is not reading its responses: {limit} responses are queued");
    }

    protected override void OnEnd(string why) => _isLast = true;

    // Encodes as many responses as fit, each with a length prefix. Returns the memory instead of a length, because the buffer may have been replaced.
    private ReadOnlyMemory<byte> Encode()
    {
        var length = 0;
        while (length < WriteBytes && _answers.TryDequeue(out var answer))
        {
            var size = answer.CalculateSize();
            if (_bytes.Length < length + LengthBytes + size) Array.Resize(ref _bytes, Math.Max(length + LengthBytes + size, 2 * _bytes.Length));
            BinaryPrimitives.WriteInt32LittleEndian(_bytes.AsSpan(length), size);
            answer.WriteTo(_bytes.AsSpan(length + LengthBytes, size));
            length += LengthBytes + size;
        }

        return _bytes.AsMemory(0, length);
    }
}
