namespace Membership.Client;

/// <content>Lock caching: a released lock stays with the client until another client requests it or it has been idle for too long.</content>
internal sealed partial class LockSession
{
    /// <summary>Returns whether a lock may be cached. A semaphore slot is not, because a waiter could not know which holder to ask. Additional locks of a unit of work are not, because they are rarely reacquired alone.</summary>
    private bool Keeps(LockWish wish) => _options.KeepsLocks && wish is { Slots: 1, FirstOfWork: 0 };

    /// <summary>Reports a cacheable lock as in use before its holder waits for another lock, so that the daemon knows that others wait for the work and not just for a release from the cache.</summary>
    private void Use(ulong firstOfWork)
    {
        if (!_locks.TryGetValue(firstOfWork, out var first) || first.IsWanted || !Keeps(first.Wish)) return;
        first.IsWanted = true;
        SendUse(firstOfWork);
    }

    private HeldLock? TakeKept(LockWish wish) =>
        Left <= TimeSpan.Zero || !Keeps(wish) || !_kept.Remove((wish.Name, wish.Mode), out var request) ? null : _locks[request].Begin(this, request);

    /// <summary>Responds when another client wants a lock: releases it if it is only cached, otherwise reports that it is in use.</summary>
    private void Answer(ulong request)
    {
        lock (_gate)
        {
            if (!_locks.TryGetValue(request, out var entry)) return;   // The release is already in flight.
            entry.IsWanted = true;
            if (_kept.TryGetValue((entry.Wish.Name, entry.Wish.Mode), out var kept) && kept == request) GiveBack(request);
            else SendUse(request);
        }
    }

    private void GiveBack(IEnumerable<ulong> requests)
    {
        lock (_gate)
        {
            foreach (var request in requests) GiveBack(request);
        }
    }

    private void GiveBack(ulong request)
    {
        if (_isOver || !_locks.Remove(request, out var entry)) return;
        if (_kept.TryGetValue((entry.Wish.Name, entry.Wish.Mode), out var kept) && kept == request) _kept.Remove((entry.Wish.Name, entry.Wish.Mode));
        if (entry.IsGranted && --_granted == 0) _alarm.CancelAfter(Timeout.InfiniteTimeSpan);
        if (entry.IsUnheard) Write(request, entry);
        SendRelease(request);
    }

    private void GiveOldBack()
    {
        foreach (var request in _kept.Values.Where(request => _time.GetElapsedTime(_locks[request].KeptSince) > KeptFor).ToList()) GiveBack(request);
    }
}
