namespace Membership.DistributedLock;

/// <summary>Requests a lock once. Returns null only if <paramref name="waits"/> is false and the lock is busy.</summary>
internal delegate Task<T?> AcquireAttempt<T>(bool waits, CancellationToken cancellationToken) where T : class;

/// <summary>DistributedLock's four ways to acquire: blocking or asynchronous, with null or an exception after a timeout.</summary>
internal readonly struct Acquisition<T>(string name, AcquireAttempt<T> attempt) where T : class
{
    // Blocking cannot deadlock on the caller's synchronization context, because neither this package nor the SDK resumes on it.
    public T? TryAcquire(TimeSpan timeout, CancellationToken cancellationToken) =>
        TryAcquireAsync(timeout, cancellationToken).AsTask().GetAwaiter().GetResult();

    public T Acquire(TimeSpan? timeout, CancellationToken cancellationToken) =>
        AcquireAsync(timeout, cancellationToken).AsTask().GetAwaiter().GetResult();

    public async ValueTask<T> AcquireAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        await TryAcquireAsync(timeout ?? Timeout.InfiniteTimeSpan, cancellationToken).ConfigureAwait(false)
        ?? throw new TimeoutException($"Acquiring {name}: the lock was still busy after {timeout}.");

    public async ValueTask<T?> TryAcquireAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (timeout == Timeout.InfiniteTimeSpan) return await attempt(waits: true, cancellationToken).ConfigureAwait(false);
        ArgumentOutOfRangeException.ThrowIfLessThan(timeout, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(timeout, TimeSpan.FromMilliseconds(int.MaxValue));
        if (timeout > TimeSpan.Zero && await WaitAsync(timeout, cancellationToken).ConfigureAwait(false) is { } acquired) return acquired;

        // Only the cluster can report a lock as busy. A timeout alone could also mean a slow connection or a lost quorum.
        return await attempt(waits: false, cancellationToken).ConfigureAwait(false);
    }

    private async Task<T?> WaitAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(timeout);
        try
        {
            return await attempt(waits: true, limit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return null;
        }
    }
}
