using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;
using Membership.Daemon.Streams.FastPath;
using Membership.Dlm;
using Membership.Grpc.Messages;
using Membership.Requests;
using Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>A lock client with an open stream. Queues its responses and writes them to the gRPC call or to its fast-path socket.</summary>
internal sealed class StreamingLockClient : LockClientSession
{
    private static readonly MessageParser Parser = KnownFields.ParserOf(new HoldRequest());

    /// <summary>
    /// Parses requests from a fast-path socket. All requests except Resume, Hello and Close are cheap to handle, because they are only
    /// queued for the ring thread.
    /// </summary>
    public static readonly FastPathRequestFormat<HoldRequest> RequestFormat =
        new(
            static (in ReadOnlySequence<byte> bytes) => (HoldRequest)Parser.ParseFrom(bytes),
            static request => request is { Resume: null, Hello: null, Close: null });

    /// <summary>
    /// The maximum number of queued responses. A client that falls this far behind is disconnected, and loses its locks when its lease
    /// expires.
    /// </summary>
    private const int QueuedResponsesMax = 65536;

    /// <summary>
    /// The additional responses allowed for each lock of the session. One turn of the ring thread may both grant a lock and report a
    /// waiter.
    /// </summary>
    private const int ExtraResponsesPerLock = 2;

    /// <summary>The maximum number of queued responses that the ring thread writes inline.</summary>
    private const int InlineResponsesMax = 4;

    private const int LengthPrefixBytes = 4;
    private const int WriteBytes = FastPathOffer.RingThreadIoBytesMax;

    private readonly ConcurrentQueue<HoldResponse> _responses = new();
    private byte[] _encodeBuffer = new byte[256];
    private volatile FastPathConnection<HoldRequest>? _fastPath;
    private volatile bool _hasEnded;
    private volatile bool _isCallComplete;

    /// <summary>The client's names. Set when its session is opened.</summary>
    public LockSessionNames? Names { get; set; }

    /// <summary>True if the client has taken over an earlier session.</summary>
    public bool HasResumed { get; set; }

    public override void AddNames(LockTime time, SessionId? chosenLease) => Names?.AddTo(time, chosenLease);

    /// <summary>Sends all further responses through the fast-path socket that the client has opened.</summary>
    public void SwitchToFastPath(FastPathConnection<HoldRequest> fastPath)
    {
        _fastPath = fastPath;
        ResponsesReady.CanRunInline = () => _responses.Count <= InlineResponsesMax;
    }

    /// <summary>Reports that the call is about to complete, so that its stream may refuse any further response.</summary>
    public void OnCallCompleting() => _isCallComplete = true;

    /// <summary>Writes queued responses to the client until the session ends.</summary>
    /// <exception cref="RpcException">The client has disconnected.</exception>
    public async Task WriteResponsesAsync(IServerStreamWriter<HoldResponse> stream, CancellationToken cancellationToken)
    {
        try
        {
            for (var hasWritten = false; ;)   // hasWritten is reset after each wait
            {
                var armed = ResponsesReady.WaitForNextRaise();
                var hasEnded = _hasEnded;
                if (_responses.IsEmpty)
                {
                    if (hasEnded) return;
                    await armed.WaitAsync(cancellationToken);
                    hasWritten = false;
                    continue;
                }

                if (hasWritten && !Thread.CurrentThread.IsThreadPoolThread) await Task.Yield();   // do at most one write on the ring thread
                hasWritten = true;
                if (_fastPath is { } fastPath) await fastPath.WriteAsync(EncodeQueuedResponses(), cancellationToken);
                else if (_responses.TryDequeue(out var response)) await stream.WriteAsync(response, cancellationToken);
            }
        }
        catch (InvalidOperationException) when (_isCallComplete)
        {
            // The client ended the call before it had read all responses.
        }
        finally
        {
            await Task.Yield();   // the last write may have run on the ring thread; move the cleanup off it
        }
    }

    protected override void Enqueue(HoldResponse response)
    {
        if (_hasEnded) return;
        _responses.Enqueue(response);
        var limit = QueuedResponsesMax + (ExtraResponsesPerLock * PeakLockCount);
        if (_responses.Count > limit) Close($"this client is not reading its responses: {limit} responses are queued");
    }

    protected override void OnEnd(string reason) => _hasEnded = true;

    // Encodes as many responses as fit, each with a length prefix. Returns the memory instead of a length, because the buffer may have been
    // replaced.
    private ReadOnlyMemory<byte> EncodeQueuedResponses()
    {
        var length = 0;
        while (length < WriteBytes && _responses.TryDequeue(out var response))
        {
            var size = response.CalculateSize();
            if (_encodeBuffer.Length < length + LengthPrefixBytes + size)
                Array.Resize(ref _encodeBuffer, Math.Max(length + LengthPrefixBytes + size, 2 * _encodeBuffer.Length));
            BinaryPrimitives.WriteInt32LittleEndian(_encodeBuffer.AsSpan(length), size);
            response.WriteTo(_encodeBuffer.AsSpan(length + LengthPrefixBytes, size));
            length += LengthPrefixBytes + size;
        }

        return _encodeBuffer.AsMemory(0, length);
    }
}
