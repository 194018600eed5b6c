using System.Buffers;
using System.Buffers.Binary;
using Google.Protobuf;
using Grpc.Core;
using Membership.Daemon.Ring;

namespace Membership.Daemon.Streams.Lanes;

/// <summary>A session's requests and responses on a Unix socket of their own: four bytes of length each, then what the gRPC stream would carry.</summary>
/// <remarks>
/// The ring thread reads what is small, and hands it to the session itself where that does little with it: a message is then with the ring without another thread. Everything else goes on on the pool. One task reads and one writes.
/// The session's stream stays open beside it; who the client is, what it may do and why it ended are that stream's affair.
/// </remarks>
/// <typeparam name="T">A request.</typeparam>
internal sealed class SessionLane<T> : IAsyncStreamReader<T>, IRingClient, IDisposable where T : class
{
    private const int LengthBytes = 4;

    /// <summary>The ring thread reads and writes so much at a time, and nothing of what is longer.</summary>
    private const int SmallBytes = LaneOffer.SmallBytes;

    /// <summary>A request of at most so many bytes may go on on the ring thread: all that is in it costs time there.</summary>
    private const int LittleBytes = 4 * 1024;

    /// <summary>Of the last request so much counts for the room that the next one gets.</summary>
    private const int EarnedBytesMax = 64 * 1024;

    /// <summary>So many requests of one client do in one turn.</summary>
    private const int RequestsPerTurn = 16;

    private static readonly Task<bool> IsThere = Task.FromResult(true);
    private static readonly Task<bool> IsOver = Task.FromResult(false);

    private readonly IClientConnection _client;
    private readonly int _requestBytesMax;
    private readonly LaneRequests<T> _requests;
    private byte[] _bytes = [];
    private int _start;
    private int _end;
    private int _length;     // of the last request
    private int _turn;       // requests that may go on on the ring thread before its turn ends; 0: it does not call
    private bool _hasEnded;
    private CancellationToken _watched;
    private CancellationTokenRegistration _watching;
    private TaskCompletionSource<bool>? _waiting;

    /// <param name="client">Read and written by nobody else.</param>
    /// <param name="requestBytesMax">A longer request ends the session.</param>
    /// <param name="requests">Reads them.</param>
    public SessionLane(IClientConnection client, int requestBytesMax, LaneRequests<T> requests) => (_client, _requestBytesMax, _requests) = (client, requestBytesMax, requests);

    /// <summary>The client has said that it asks for nothing more. False at the end: it is gone without a word.</summary>
    public bool IsComplete { get; private set; }

    /// <inheritdoc/>
    public T Current { get; private set; } = null!;   // read after MoveNext has found one

    /// <summary>The next request; it goes on on the ring thread where that is a send. The same token each time.</summary>
    public Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        if (TryTake()) return _turn > 0 && (--_turn == 0 || !IsLittle) ? OnPoolAsync() : IsThere;
        if (_hasEnded) return IsOver;
        var waiting = new TaskCompletionSource<bool>();
        Volatile.Write(ref _waiting, waiting);
        if (cancellationToken != _watched) Watch(cancellationToken);
        else if (cancellationToken.IsCancellationRequested) GiveUp();
        if (_length > SmallBytes) Read(isRingThread: false);   // the next one may be here by now
        else _client.Await(this);
        return waiting.Task;
    }

    /// <inheritdoc/>
    public void OnReadable()
    {
        if (LengthOfNext > SmallBytes) ThreadPool.UnsafeQueueUserWorkItem(static lane => lane.Read(isRingThread: false), this, preferLocal: false);
        else Read(isRingThread: true);
    }

    /// <summary>Writes a response that has its length before it.</summary>
    /// <exception cref="RpcException">The client is gone.</exception>
    public Task WriteAsync(ReadOnlyMemory<byte> framed, CancellationToken cancellationToken)
    {
        try
        {
            var sent = _client.Send(framed.Span);
            return sent == framed.Length ? Task.CompletedTask : WriteRestAsync(framed[sent..], cancellationToken);
        }
        catch (IOException)
        {
            return Task.FromException(Gone());
        }
    }

    public void Dispose()
    {
        _watching.Dispose();
        _client.Dispose();
        GiveUp();   // the buffer is not given back: the ring thread may just be reading into it
    }

    private static RpcException Gone() => new(Status.DefaultCancelled);

    private async Task WriteRestAsync(ReadOnlyMemory<byte> rest, CancellationToken cancellationToken)
    {
        try
        {
            await _client.SendAsync(rest, cancellationToken);
        }
        catch (IOException)
        {
            throw Gone();
        }
    }

    private void Watch(CancellationToken token)
    {
        _watching.Dispose();
        _watched = token;
        _watching = token.UnsafeRegister(static lane => ((SessionLane<T>)lane!).GiveUp(), this);   // given in the same line
    }

    private void GiveUp() => Interlocked.Exchange(ref _waiting, null)?.TrySetCanceled(_watched);

    // Until there is a request, nothing more comes for now, or the client has ended.
    private void Read(bool isRingThread)
    {
        try
        {
            while (!TryTake() && !_hasEnded)
            {
                var count = Receive(isRingThread ? SmallBytes : Math.Max(SmallBytes, LengthOfNext));
                if (count is null || (isRingThread && LengthOfNext > SmallBytes))
                {
                    // A large request may have arrived in full: the socket would not become readable for it again.
                    if (count is not null && _end - _start >= LengthOfNext) OnReadable();
                    else _client.Await(this);
                    return;
                }
                _hasEnded = count == 0;
            }
            if (_hasEnded) Answer(static waiting => waiting.TrySetResult(false), isRingThread);
            else if (isRingThread && IsLittle)
            {
                _turn = RequestsPerTurn;
                Interlocked.Exchange(ref _waiting, null)?.TrySetResult(true);
                _turn = 0;
            }
            else Answer(static waiting => waiting.TrySetResult(true), isRingThread);
        }
        catch (Exception unreadable)
        {
            Answer(waiting => waiting.TrySetException(unreadable), isRingThread);
        }
    }

    private bool IsLittle => _length <= LittleBytes && _requests.IsForRingThread(Current);

    // Enough for one turn of the ring thread.
    private static Task<bool> OnPoolAsync()
    {
        var later = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        ThreadPool.UnsafeQueueUserWorkItem(static later => later.TrySetResult(true), later, preferLocal: false);
        return later.Task;
    }

    // What follows may take long, so it must not be on the ring thread.
    private void Answer(Action<TaskCompletionSource<bool>> answer, bool isRingThread)
    {
        if (Interlocked.Exchange(ref _waiting, null) is not { } waiting) return;
        if (isRingThread) ThreadPool.UnsafeQueueUserWorkItem(answer, waiting, preferLocal: false);
        else answer(waiting);
    }

    // Bytes that belong to the next request, as far as that is known.
    private int LengthOfNext => _end - _start < LengthBytes ? LengthBytes : LengthBytes + BinaryPrimitives.ReadInt32LittleEndian(_bytes.AsSpan(_start));

    private int? Receive(int atMost)
    {
        MakeRoom();
        var count = _client.Receive(_bytes.AsSpan(_end, Math.Min(_bytes.Length - _end, atMost)));
        _end += count ?? 0;
        return count;
    }

    // Twice as much as has come at most, of this request or the last one: a length alone takes no memory, and a stream of large requests is not copied again and again.
    private void MakeRoom()
    {
        if (_end < _bytes.Length) return;
        var larger = ArrayPool<byte>.Shared.Rent(Math.Max(SmallBytes, 2 * Math.Max(_end - _start, _end > _start ? Math.Min(_length, EarnedBytesMax) : 0)));
        _bytes.AsSpan(_start, _end - _start).CopyTo(larger);
        var (start, end) = (_start, _end);
        if (_bytes.Length > 0) ArrayPool<byte>.Shared.Return(_bytes);
        (_bytes, _start, _end) = (larger, 0, end - start);
    }

    private bool TryTake()
    {
        if (_end - _start < LengthBytes) return false;
        var length = BinaryPrimitives.ReadInt32LittleEndian(_bytes.AsSpan(_start));
        if (length < 0 || length > _requestBytesMax) throw new RpcException(new Status(StatusCode.ResourceExhausted, $"A request has {(uint)length} bytes, and at most {_requestBytesMax} are taken."));
        if (_end - _start - LengthBytes < length) return false;
        if (length == 0)
        {
            _hasEnded = IsComplete = true;   // no request has no bytes
            return false;
        }
        Current = Parse(new ReadOnlySequence<byte>(_bytes, _start + LengthBytes, length));
        _length = length;
        _start += LengthBytes + length;
        if (_start == _end) Empty();
        return true;
    }

    private T Parse(in ReadOnlySequence<byte> request)
    {
        try
        {
            return _requests.Read(request);
        }
        catch (Exception unreadable) when (unreadable is InvalidDataException or InvalidProtocolBufferException)
        {
            throw new RpcException(new Status(StatusCode.Internal, "A request of the stream could not be read."));
        }
    }

    // A client that says nothing has no buffer.
    private void Empty()
    {
        var bytes = _bytes;
        (_bytes, _start, _end) = ([], 0, 0);
        if (bytes.Length > 0) ArrayPool<byte>.Shared.Return(bytes);
    }
}

/// <summary>What kind of requests come on a lane.</summary>
/// <param name="Read">Makes one of its bytes; throws <see cref="InvalidDataException"/> or <see cref="InvalidProtocolBufferException"/>.</param>
/// <param name="IsForRingThread">The session does little with it, and never waits.</param>
internal sealed record LaneRequests<T>(LaneRequestReader<T> Read, Func<T, bool> IsForRingThread);

/// <summary>Makes a request of its bytes.</summary>
internal delegate T LaneRequestReader<out T>(in ReadOnlySequence<byte> bytes);
