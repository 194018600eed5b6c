using System.Threading.Channels;
using Membership.Requests;

namespace Membership.Daemon.Ring;

/// <summary>
/// A bounded channel of submissions that also limits their total payload size. Writers wait when either limit is reached.
/// </summary>
internal sealed class ByteLimitedSubmitChannel : Channel<Submission>
{
    /// <param name="inner">The underlying channel, which limits the number of submissions.</param>
    /// <param name="bytes">The limit on the total payload bytes.</param>
    public ByteLimitedSubmitChannel(Channel<Submission> inner, ByteSemaphore bytes) =>
        (Reader, Writer) = (new ReleasingReader(inner.Reader, bytes), new AcquiringWriter(inner.Writer, bytes));

    private sealed class ReleasingReader(ChannelReader<Submission> inner, ByteSemaphore bytes) : ChannelReader<Submission>
    {
        public override bool CanCount => true;

        public override int Count => inner.Count;

        public override bool TryRead(out Submission item)
        {
            if (!inner.TryRead(out item)) return false;
            bytes.Release(item.TotalPayloadBytes);
            return true;
        }

        public override ValueTask<bool> WaitToReadAsync(CancellationToken cancellationToken = default) =>
            inner.WaitToReadAsync(cancellationToken);
    }

    private sealed class AcquiringWriter(ChannelWriter<Submission> inner, ByteSemaphore bytes) : ChannelWriter<Submission>
    {
        public override bool TryWrite(Submission item)
        {
            if (!bytes.TryAcquire(item.TotalPayloadBytes)) return false;
            if (inner.TryWrite(item)) return true;
            bytes.Release(item.TotalPayloadBytes);
            return false;
        }

        public override async ValueTask WriteAsync(Submission item, CancellationToken cancellationToken = default)
        {
            await bytes.AcquireAsync(item.TotalPayloadBytes, cancellationToken);
            try
            {
                await inner.WriteAsync(item, cancellationToken);
            }
            catch (Exception error) when (error is ChannelClosedException or OperationCanceledException)
            {
                bytes.Release(item.TotalPayloadBytes);
                throw;
            }
        }

        public override ValueTask<bool> WaitToWriteAsync(CancellationToken cancellationToken = default) =>
            inner.WaitToWriteAsync(cancellationToken);

        public override bool TryComplete(Exception? error = null) => inner.TryComplete(error);
    }
}

/// <summary>A semaphore that counts bytes. Callers wait while the limit is reached, until other bytes are released. Thread-safe.</summary>
internal sealed class ByteSemaphore(long max)
{
    private readonly BatchSignal _released = new();
    private long _acquired;

    /// <summary>The number of bytes that are currently acquired.</summary>
    public long AcquiredBytes => Volatile.Read(ref _acquired);

    /// <summary>
    /// Acquires all requested bytes if the limit has not been reached yet. The total may exceed the limit by less than one request, so a
    /// large message waits no longer than a small one.
    /// </summary>
    public bool TryAcquire(int bytes)
    {
        if (bytes == 0) return true;
        for (var acquired = AcquiredBytes; acquired < max;)
        {
            var before = Interlocked.CompareExchange(ref _acquired, acquired + bytes, acquired);
            if (before == acquired) return true;
            acquired = before;
        }
        return false;
    }

    /// <summary>Acquires bytes like <see cref="TryAcquire"/>, but waits while the limit is reached.</summary>
    public async ValueTask AcquireAsync(int bytes, CancellationToken cancellationToken)
    {
        while (!TryAcquire(bytes))
        {
            var armed = _released.WaitForNextRaise();
            if (TryAcquire(bytes)) return;
            await armed.WaitAsync(cancellationToken);
        }
    }

    /// <summary>Releases acquired bytes and wakes any waiting callers.</summary>
    public void Release(int bytes)
    {
        if (bytes == 0) return;
        Interlocked.Add(ref _acquired, -bytes);
        _released.Raise();
    }
}
