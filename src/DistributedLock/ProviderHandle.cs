using Membership.Client;

namespace Membership.DistributedLock;

/// <summary>Owns a lock and, for a writer or an upgradeable reader, the writer gate.</summary>
internal class ProviderHandle(HeldLock held, HeldLock? gate = null) : IFencedHandle
{
    private readonly object _sync = new();
    private volatile HeldLock _held = held;
    private CancellationTokenSource? _lost;
    private bool _isDisposed;

    /// <summary>Releases an abandoned handle, as DistributedLock promises. Work that kept only the loss token is canceled first.</summary>
    ~ProviderHandle() => _ = (_lost?.CancelAsync() ?? Task.CompletedTask).ContinueWith(_ => Dispose(), TaskScheduler.Default);

    public ulong FencingToken => _held.FencingToken;

    public bool IsHeld => Outermost.IsHeld;

    public CancellationToken HandleLostToken
    {
        get
        {
            lock (_sync)
            {
                ObjectDisposedException.ThrowIf(_isDisposed, this);
                if (!IsHeld) return new CancellationToken(canceled: true);
                return (_lost ??= CancellationTokenSource.CreateLinkedTokenSource(Outermost.Lost)).Token;
            }
        }
    }

    /// <summary>The lock that is held for the handle's whole life, even during an upgrade.</summary>
    protected HeldLock Outermost => gate ?? _held;

    public virtual void Dispose()
    {
        lock (_sync)
        {
            if (_isDisposed) return;
            _isDisposed = true;
            _held.Release();
            gate?.Release();
        }

        // Disposing _lost would wait for running loss callbacks. The source has no timer, and is collected with the released lock.
        GC.SuppressFinalize(this);
    }

    public ValueTask DisposeAsync()
    {
        Dispose();
        GC.SuppressFinalize(this);
        return ValueTask.CompletedTask;
    }

    /// <summary>Releases the lock behind the gate, and keeps the gate.</summary>
    protected void ReleaseInner() => _held.Release();

    /// <summary>Takes ownership of a new lock behind the gate. Releases that lock and throws if the handle is already disposed.</summary>
    protected void ReplaceInner(HeldLock next)
    {
        lock (_sync)
        {
            if (_isDisposed) next.Release();
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            _held = next;
        }
    }
}
