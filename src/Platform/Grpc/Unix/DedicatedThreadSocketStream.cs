using System.Net.Sockets;
using System.Threading.Tasks.Sources;

namespace Membership.Grpc.Unix;

/// <summary>A stream over a connected Unix socket for HTTP/2, whose reads complete on a dedicated thread.</summary>
/// <remarks>
/// The .NET event loop wakes a pool thread whenever data arrives, and the kernel also wakes that loop when the peer has merely read data.
/// To avoid these wakeups, one thread blocks until data is available and delivers it to the HTTP/2 stream directly. HTTP/2 streams wake
/// their readers on the thread pool, so user code never runs on this thread.
/// </remarks>
internal sealed class DedicatedThreadSocketStream : Stream, IValueTaskSource<int>
{
    private readonly Socket _socket;
    private readonly NetworkStream _inner;
    private readonly SemaphoreSlim _readRequested = new(0);
    private readonly Thread _thread;
    private ManualResetValueTaskSourceCore<int> _read;
    private Memory<byte> _buffer;
    private volatile bool _isReadRequested;
    private volatile bool _isDisposed;

    public DedicatedThreadSocketStream(Socket socket)
    {
        _socket = socket;
        _inner = new NetworkStream(socket, ownsSocket: true);
        _thread = new Thread(RunReadLoop) { IsBackground = true, Name = "membership read" };
        _thread.Start();
    }

    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>
    /// Starts a read. Only one read may be pending, and only disposal cancels it, because HTTP/2 reads for as long as the connection is
    /// open.
    /// </summary>
    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        _read.Reset();
        _buffer = buffer;
        _isReadRequested = true;
        if (Thread.CurrentThread != _thread) _readRequested.Release();
        return new ValueTask<int>(this, _read.Version);
    }

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
        _inner.WriteAsync(buffer, cancellationToken);

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => _inner.Write(buffer, offset, count);

    public override void Flush()
    {
    }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    int IValueTaskSource<int>.GetResult(short token) => _read.GetResult(token);

    ValueTaskSourceStatus IValueTaskSource<int>.GetStatus(short token) => _read.GetStatus(token);

    void IValueTaskSource<int>.OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _read.OnCompleted(continuation, state, token, flags);

    protected override void Dispose(bool disposing)
    {
        if (disposing && !_isDisposed)
        {
            _isDisposed = true;
            _inner.Dispose();   // also interrupts the reader thread's wait for data
            _readRequested.Release();
        }
        base.Dispose(disposing);
    }

    private void RunReadLoop()
    {
        while (true)
        {
            while (!_isReadRequested)
            {
                if (_isDisposed) return;
                _readRequested.Wait();
            }
            _isReadRequested = false;
            ReadOnce();
        }
    }

    // The awaiting code continues synchronously inside SetResult, and has usually requested the next read by the time that call returns.
    private void ReadOnce()
    {
        int count;
        try
        {
            _socket.Poll(Timeout.InfiniteTimeSpan, SelectMode.SelectRead);
            count = _inner.Read(_buffer.Span);
        }
        catch (Exception failure)
        {
            _read.SetException(failure);
            return;
        }
        _read.SetResult(count);
    }
}
