namespace Membership.Client;

/// <content>Locks that were given back and are kept, until somebody else wants them or they are old.</content>
internal sealed partial class LockSession
{
    /// <summary>A semaphore has no use for it: whoever wants a slot could not tell whom to ask. Further locks of the same work rarely come back alone.</summary>
    private bool Keeps(LockWish wish) => _options.KeepsLocks && wish is { Slots: 1, FirstOfWork: 0 };

    /// <summary>Work that waits for a further lock has use for those it has: others would wait for it, and not for a word of this program.</summary>
    private void Use(ulong firstOfWork)
    {
        if (!_locks.TryGetValue(firstOfWork, out var first) || first.IsWanted || !Keeps(first.Wish)) return;
        first.IsWanted = true;
        SendUse(firstOfWork);
    }

    private HeldLock? TakeKept(LockWish wish) =>
        Left <= TimeSpan.Zero || !Keeps(wish) || !_kept.Remove((wish.Name, wish.Mode), out var request) ? null : _locks[request].Begin(this, request);

    /// <summary>Somebody else wants a lock: what is only kept is his.</summary>
    private void Answer(ulong request)
    {
        lock (_gate)
        {
            if (!_locks.TryGetValue(request, out var entry)) return;   // it is on its way back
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
