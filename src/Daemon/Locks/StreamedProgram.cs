using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;
using Membership.Daemon.Streams.Lanes;
using Membership.Grpc.Messages;
using Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>What a program with locks is told, on its way to its call, or to the lane on which it goes on.</summary>
internal sealed class StreamedProgram : LockProgram
{
    private static readonly MessageParser Parser = KnownFields.ParserOf(new HoldRequest());

    /// <summary>What comes on a lane. Most is only left for the ring thread to hear.</summary>
    public static readonly LaneRequests<HoldRequest> Requests = new(static (in ReadOnlySequence<byte> bytes) => (HoldRequest)Parser.ParseFrom(bytes), static request => request.Resume is null);

    /// <summary>What may wait to be sent. A program that does not read so much loses its call, and its locks when its time is over.</summary>
    private const int AnswersMax = 65536;

    /// <summary>Added to that limit for each lock of the session: one turn of the ring thread may grant it and report a waiter.</summary>
    private const int AnswersPerLock = 2;

    /// <summary>So many the ring thread writes itself.</summary>
    private const int FewAnswers = 4;

    private const int LengthBytes = 4;
    private const int WriteBytes = LaneOffer.SmallBytes;

    private readonly ConcurrentQueue<HoldResponse> _answers = new();
    private byte[] _bytes = new byte[256];
    private volatile SessionLane<HoldRequest>? _lane;
    private volatile bool _isLast;

    /// <summary>The program has taken its lane: from now on all is written there.</summary>
    public void GoesOn(SessionLane<HoldRequest> lane)
    {
        _lane = lane;
        News.IsLight = () => _answers.Count <= FewAnswers;
    }

    /// <summary>Writes all it is told, until the end of the session.</summary>
    /// <exception cref="RpcException">The program is gone.</exception>
    public async Task WriteAllAsync(IServerStreamWriter<HoldResponse> stream, CancellationToken cancellationToken)
    {
        try
        {
            for (var hasWritten = false; ;)   // since it last waited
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

                if (hasWritten && !Thread.CurrentThread.IsThreadPoolThread) await Task.Yield();   // the ring thread has time for one
                hasWritten = true;
                if (_lane is { } lane) await lane.WriteAsync(Encode(), cancellationToken);
                else if (_answers.TryDequeue(out var answer)) await stream.WriteAsync(answer, cancellationToken);
            }
        }
        finally
        {
            await Task.Yield();   // what follows the end is not for the ring thread, which may have written the last answer
        }
    }

    protected override void Add(HoldResponse answer)
    {
        if (_isLast) return;
        _answers.Enqueue(answer);
        var limit = AnswersMax + (AnswersPerLock * PeakLockCount);
        if (_answers.Count > limit) Close($"this program does not read what it is told: {limit} answers wait");
    }

    protected override void OnEnd(string why) => _isLast = true;

    // As many answers as fit, each with its length before it. Returns the memory, not a length: the buffer may have been replaced.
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
