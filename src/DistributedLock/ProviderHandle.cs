using Membership.Client;

namespace Membership.DistributedLock;

/// <summary>Owns a lock and, for a writer or an upgradeable reader, the writer gate.</summary>
internal class ProviderHandle(string name, HeldLock held, HeldLock? gate = null) : IFencedHandle
{
    private readonly object _sync = new();
    private volatile HeldLock _held = held;
    private CancellationTokenSource? _lost;
    private bool _isDisposed;
    private volatile bool _isLossHandled;   // The flag of the SDK's handles does not serve, because this package reads their tokens.

    /// <summary>Releases an abandoned handle, as DistributedLock promises. Work that kept only the loss token is canceled first.</summary>
    ~ProviderHandle() => _ = (_lost?.CancelAsync() ?? Task.CompletedTask).ContinueWith(_ => Release(), TaskScheduler.Default);

    public ulong FencingToken
    {
        get
        {
            _isLossHandled = true;
            return _held.FencingToken;
        }
    }

    public bool IsHeld
    {
        get
        {
            if (Outermost.IsHeld) return true;
            _isLossHandled = true;
            return false;
        }
    }

    public CancellationToken HandleLostToken
    {
        get
        {
            lock (_sync)
            {
                ObjectDisposedException.ThrowIf(_isDisposed, this);
                _isLossHandled = true;
                if (!IsHeld) return new CancellationToken(canceled: true);
                return (_lost ??= CancellationTokenSource.CreateLinkedTokenSource(Outermost.Lost)).Token;
            }
        }
    }

    protected string Name => name;

    /// <summary>The lock that is held for the handle's whole life, even during an upgrade.</summary>
    protected HeldLock Outermost => gate ?? _held;

    public virtual void Dispose()
    {
        // Disposing _lost would wait for running loss callbacks. The source has no timer, and is collected with the released lock.
        GC.SuppressFinalize(this);
        if (!Release() && !_isLossHandled) throw Outermost.CreateLostException(name);
    }

    public ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        try
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
        catch (MembershipException lost)
        {
            return ValueTask.FromException(lost);
        }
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

    /// <summary>Releases both locks. Returns false if this call has found them lost.</summary>
    private bool Release()
    {
        lock (_sync)
        {
            if (_isDisposed) return true;
            _isDisposed = true;
            var wasHeld = _held.Release();
            return gate?.Release() ?? wasHeld;
        }
    }
}
