using System.Buffers;
using System.Buffers.Binary;
using Google.Protobuf;
using Grpc.Core;
using Membership.Daemon.Ring;

namespace Membership.Daemon.Streams.FastPath;

/// <summary>
/// Carries a session's requests and responses over a dedicated Unix socket, the local fast path. Each message is a 4-byte length followed
/// by the bytes that the gRPC stream would carry.
/// </summary>
/// <remarks>
/// The ring thread reads small requests itself and runs the session's handler inline if the request is cheap, so a message reaches the ring
/// without a thread switch. All other requests continue on the thread pool. One task reads and one task writes. The session's gRPC stream
/// stays open. It remains responsible for authentication, authorization and the final status.
/// </remarks>
/// <typeparam name="T">The type of a request.</typeparam>
internal sealed class FastPathConnection<T> : IAsyncStreamReader<T>, IRingClient, IDisposable where T : class
{
    private const int LengthPrefixBytes = 4;

    /// <summary>
    /// The maximum number of bytes that the ring thread reads or writes at a time. The thread pool handles larger messages.
    /// </summary>
    private const int RingThreadIoBytesMax = FastPathOffer.RingThreadIoBytesMax;

    /// <summary>
    /// The largest request that may be handled inline on the ring thread, where processing time grows with the request's size.
    /// </summary>
    private const int InlineRequestBytesMax = 4 * 1024;

    /// <summary>The cap on how much the previous request's size can enlarge the buffer for the next request.</summary>
    private const int BufferSizeHintMax = 64 * 1024;

    /// <summary>The maximum number of one client's requests that are handled inline per ring loop iteration.</summary>
    private const int RequestsPerIteration = 16;

    private static readonly Task<bool> TrueTask = Task.FromResult(true);
    private static readonly Task<bool> FalseTask = Task.FromResult(false);

    private readonly IClientConnection _client;
    private readonly int _requestBytesMax;
    private readonly FastPathRequestFormat<T> _requestFormat;
    private byte[] _receiveBuffer = [];
    private int _unparsedStart;
    private int _unparsedEnd;
    private int _lastRequestLength;     // The length of the last request.
    private int _inlineRequestsLeft;       // Requests that may still be handled inline in this iteration. 0 when not running inline.
    private bool _hasEnded;
    private CancellationToken _registeredToken;
    private CancellationTokenRegistration _cancellationRegistration;
    private TaskCompletionSource<bool>? _pendingRead;

    /// <param name="client">The connection, which this instance uses exclusively.</param>
    /// <param name="requestBytesMax">The maximum size of a request. A larger request ends the session.</param>
    /// <param name="requests">Parses the requests and decides which of them may run on the ring thread.</param>
    public FastPathConnection(IClientConnection client, int requestBytesMax, FastPathRequestFormat<T> requests) =>
        (_client, _requestBytesMax, _requestFormat) = (client, requestBytesMax, requests);

    /// <summary>
    /// True if the client explicitly completed its request stream. If it is still false after the stream has ended, the client disconnected
    /// abruptly.
    /// </summary>
    public bool HasClientCompletedStream { get; private set; }

    /// <inheritdoc/>
    public T Current { get; private set; } = null!;   // Read only after MoveNext has returned true.

    /// <summary>
    /// Advances to the next request. For a cheap request such as a small send, the caller may resume on the ring thread. Pass the same
    /// token on every call.
    /// </summary>
    public Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        if (TryParseNext())
            return _inlineRequestsLeft > 0 && (--_inlineRequestsLeft == 0 || !CanRunInline) ? ContinueOnThreadPoolAsync() : TrueTask;
        if (_hasEnded) return FalseTask;
        var pendingRead = new TaskCompletionSource<bool>();
        Volatile.Write(ref _pendingRead, pendingRead);
        if (cancellationToken != _registeredToken) RegisterCancellation(cancellationToken);
        else if (cancellationToken.IsCancellationRequested) CancelPendingRead();
        // After a large request, the next one has often arrived already.
        if (_lastRequestLength > RingThreadIoBytesMax) Read(isRingThread: false);
        else _client.NotifyWhenReadable(this);
        return pendingRead.Task;
    }

    /// <inheritdoc/>
    public void OnReadable()
    {
        if (NextFrameLength > RingThreadIoBytesMax)
            ThreadPool.UnsafeQueueUserWorkItem(static connection => connection.Read(isRingThread: false), this, preferLocal: false);
        else Read(isRingThread: true);
    }

    /// <summary>Writes a response that already includes its length prefix.</summary>
    /// <exception cref="RpcException">The client has disconnected.</exception>
    public Task WriteAsync(ReadOnlyMemory<byte> framed, CancellationToken cancellationToken)
    {
        try
        {
            var sent = _client.Send(framed.Span);
            return sent == framed.Length ? Task.CompletedTask : WriteRestAsync(framed[sent..], cancellationToken);
        }
        catch (IOException)
        {
            return Task.FromException(CreateDisconnectedError());
        }
    }

    public void Dispose()
    {
        _cancellationRegistration.Dispose();
        _client.Dispose();
        CancelPendingRead();   // Do not return the buffer to the pool: the ring thread may still be reading into it.
    }

    private static RpcException CreateDisconnectedError() => new(Status.DefaultCancelled);

    private async Task WriteRestAsync(ReadOnlyMemory<byte> rest, CancellationToken cancellationToken)
    {
        try
        {
            await _client.SendAsync(rest, cancellationToken);
        }
        catch (IOException)
        {
            throw CreateDisconnectedError();
        }
    }

    private void RegisterCancellation(CancellationToken token)
    {
        _cancellationRegistration.Dispose();
        _registeredToken = token;
        // The state argument is this instance, so it is not null.
        _cancellationRegistration = token.UnsafeRegister(
            static connection => ((FastPathConnection<T>)connection!).CancelPendingRead(), this);
    }

    private void CancelPendingRead() => Interlocked.Exchange(ref _pendingRead, null)?.TrySetCanceled(_registeredToken);

    // Reads until a complete request is available, the socket has no more data or the client has closed the connection.
    private void Read(bool isRingThread)
    {
        try
        {
            while (!TryParseNext() && !_hasEnded)
            {
                var count = Receive(isRingThread ? RingThreadIoBytesMax : Math.Max(RingThreadIoBytesMax, NextFrameLength));
                if (count is null || (isRingThread && NextFrameLength > RingThreadIoBytesMax))
                {
                    // If a large request is already complete in the buffer, the socket will not become readable for it again.
                    if (count is not null && _unparsedEnd - _unparsedStart >= NextFrameLength) OnReadable();
                    else _client.NotifyWhenReadable(this);
                    return;
                }
                _hasEnded = count == 0;
            }
            if (_hasEnded) CompletePendingRead(static pendingRead => pendingRead.TrySetResult(false), isRingThread);
            else if (isRingThread && CanRunInline)
            {
                _inlineRequestsLeft = RequestsPerIteration;
                Interlocked.Exchange(ref _pendingRead, null)?.TrySetResult(true);
                _inlineRequestsLeft = 0;
            }
            else CompletePendingRead(static pendingRead => pendingRead.TrySetResult(true), isRingThread);
        }
        catch (Exception error)
        {
            CompletePendingRead(pendingRead => pendingRead.TrySetException(error), isRingThread);
        }
    }

    private bool CanRunInline => _lastRequestLength <= InlineRequestBytesMax && _requestFormat.CanRunOnRingThread(Current);

    // Moves the caller to the thread pool, because the ring thread has done enough for this client in this iteration.
    private static Task<bool> ContinueOnThreadPoolAsync()
    {
        var continuation = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        ThreadPool.UnsafeQueueUserWorkItem(static continuation => continuation.TrySetResult(true), continuation, preferLocal: false);
        return continuation.Task;
    }

    // Completes the pending read off the ring thread, because its continuation may be slow.
    private void CompletePendingRead(Action<TaskCompletionSource<bool>> complete, bool isRingThread)
    {
        if (Interlocked.Exchange(ref _pendingRead, null) is not { } pendingRead) return;
        if (isRingThread) ThreadPool.UnsafeQueueUserWorkItem(complete, pendingRead, preferLocal: false);
        else complete(pendingRead);
    }

    // The size of the next request including its length prefix, or just the size of the prefix while that is incomplete.
    private int NextFrameLength =>
        _unparsedEnd - _unparsedStart < LengthPrefixBytes
            ? LengthPrefixBytes
            : LengthPrefixBytes + BinaryPrimitives.ReadInt32LittleEndian(_receiveBuffer.AsSpan(_unparsedStart));

    private int? Receive(int atMost)
    {
        EnsureBufferSpace();
        var count = _client.Receive(_receiveBuffer.AsSpan(_unparsedEnd, Math.Min(_receiveBuffer.Length - _unparsedEnd, atMost)));
        _unparsedEnd += count ?? 0;
        return count;
    }

    // Grows the buffer to at most twice the bytes actually received for this request or the previous one. A length prefix alone therefore
    // cannot force a large allocation, and a series of large requests is not copied repeatedly.
    private void EnsureBufferSpace()
    {
        if (_unparsedEnd < _receiveBuffer.Length) return;
        var larger = ArrayPool<byte>.Shared.Rent(
            Math.Max(
                RingThreadIoBytesMax,
                2
                * Math.Max(
                    _unparsedEnd - _unparsedStart, _unparsedEnd > _unparsedStart ? Math.Min(_lastRequestLength, BufferSizeHintMax) : 0)));
        _receiveBuffer.AsSpan(_unparsedStart, _unparsedEnd - _unparsedStart).CopyTo(larger);
        var (start, end) = (_unparsedStart, _unparsedEnd);
        if (_receiveBuffer.Length > 0) ArrayPool<byte>.Shared.Return(_receiveBuffer);
        (_receiveBuffer, _unparsedStart, _unparsedEnd) = (larger, 0, end - start);
    }

    private bool TryParseNext()
    {
        if (_unparsedEnd - _unparsedStart < LengthPrefixBytes) return false;
        var length = BinaryPrimitives.ReadInt32LittleEndian(_receiveBuffer.AsSpan(_unparsedStart));
        if (length < 0 || length > _requestBytesMax)
            throw new RpcException(new Status(
                StatusCode.ResourceExhausted, $"The request has {(uint)length} bytes, which exceeds the limit of {_requestBytesMax}."));
        if (_unparsedEnd - _unparsedStart - LengthPrefixBytes < length) return false;
        if (length == 0)
        {
            _hasEnded = HasClientCompletedStream = true;   // A valid request is never empty, so a zero length marks the end of the stream.
            return false;
        }
        Current = Parse(new ReadOnlySequence<byte>(_receiveBuffer, _unparsedStart + LengthPrefixBytes, length));
        _lastRequestLength = length;
        _unparsedStart += LengthPrefixBytes + length;
        if (_unparsedStart == _unparsedEnd) ReleaseBuffer();
        return true;
    }

    private T Parse(in ReadOnlySequence<byte> request)
    {
        try
        {
            return _requestFormat.Read(request);
        }
        catch (Exception error) when (error is InvalidDataException or InvalidProtocolBufferException)
        {
            throw new RpcException(new Status(StatusCode.Internal, "A request on the stream could not be parsed."));
        }
    }

    // Returns the buffer to the pool, so that an idle client holds no memory.
    private void ReleaseBuffer()
    {
        var bytes = _receiveBuffer;
        (_receiveBuffer, _unparsedStart, _unparsedEnd) = ([], 0, 0);
        if (bytes.Length > 0) ArrayPool<byte>.Shared.Return(bytes);
    }
}

/// <summary>Defines how requests on a local fast-path socket are parsed and where they are handled.</summary>
/// <param name="Read">
/// Parses one request. Throws <see cref="InvalidDataException"/> or <see cref="InvalidProtocolBufferException"/> for malformed bytes.
/// </param>
/// <param name="CanRunOnRingThread">
/// Returns true if handling the request is cheap and never blocks, so that it can run on the ring thread.
/// </param>
internal sealed record FastPathRequestFormat<T>(FastPathRequestParser<T> Read, Func<T, bool> CanRunOnRingThread);

/// <summary>Parses one fast-path request from its serialized bytes.</summary>
internal delegate T FastPathRequestParser<out T>(in ReadOnlySequence<byte> bytes);
