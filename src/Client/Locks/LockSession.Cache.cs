namespace Membership.Client;

/// <content>
/// Lock caching: a released lock stays with the client until another client requests it or it has been idle for too long.
/// </content>
internal sealed partial class LockSession
{
    /// <summary>
    /// Returns whether a lock may be cached. A semaphore slot is not, because a waiter could not know which holder to ask. Additional locks
    /// of a unit of work are not, because they are rarely reacquired alone. Nor is leadership, because watchers must see it end.
    /// </summary>
    private bool IsCacheable(LockRequestSpec spec) =>
        _options.KeepsLocks && spec is { SemaphoreSlots: 1, ParentRequest: 0, IsElection: false };

    /// <summary>
    /// Reports a cacheable lock as in use before its holder waits for another lock, so that the daemon knows that others wait for the work
    /// and not just for a release from the cache.
    /// </summary>
    private void MarkInUse(ulong parentRequest)
    {
        if (!_locks.TryGetValue(parentRequest, out var first) || first.IsWantedByOtherClient || !IsCacheable(first.Spec)) return;
        first.IsWantedByOtherClient = true;
        SendLockInUse(parentRequest);
    }

    private HeldLock? TryAcquireCached(LockRequestSpec spec) =>
        RemainingLease <= TimeSpan.Zero || !IsCacheable(spec) || !_cachedLocks.Remove((spec.Name, spec.Mode), out var request)
            ? null
            : _locks[request].CreateHandle(this, request);

    /// <summary>Responds when another client wants a lock: releases it if it is only cached, otherwise reports that it is in use.</summary>
    private void OnWantedByOtherClient(ulong request)
    {
        lock (_gate)
        {
            if (!_locks.TryGetValue(request, out var entry)) return;   // The release is already in flight.
            entry.IsWantedByOtherClient = true;
            if (_cachedLocks.TryGetValue((entry.Spec.Name, entry.Spec.Mode), out var cached) && cached == request) ReleaseToDaemon(request);
            else SendLockInUse(request);
        }
    }

    private void ReleaseToDaemon(IEnumerable<ulong> requests)
    {
        lock (_gate)
        {
            foreach (var request in requests) ReleaseToDaemon(request);
        }
    }

    private void ReleaseToDaemon(ulong request)
    {
        if (_hasEnded || !_locks.Remove(request, out var entry)) return;
        if (_cachedLocks.TryGetValue((entry.Spec.Name, entry.Spec.Mode), out var cached) && cached == request)
            _cachedLocks.Remove((entry.Spec.Name, entry.Spec.Mode));
        if (entry.IsGranted && --_grantedLockCount == 0 && _restart is null) _leaseExpiry.CancelAfter(Timeout.InfiniteTimeSpan);
        if (entry.NeedsValueResend) WriteLockValue(request, entry);
        if (_restart is not null && entry.HasWrittenValue) _restart.ReleasedWithValue[request] = entry;
        SendRelease(request);
    }

    private void EvictIdleLocks()
    {
        foreach (var request in _cachedLocks.Values.Where(request => _time.GetElapsedTime(_locks[request].CachedSince) > CacheIdleTimeout)
            .ToList())
            ReleaseToDaemon(request);
    }
}
