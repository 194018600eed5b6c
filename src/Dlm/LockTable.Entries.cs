namespace Membership.Dlm;

/// <content>Adds, updates and removes lock entries, and keeps the table's counters consistent.</content>
internal sealed partial class LockTable
{
    private void Add(LockEntry entry)
    {
        entry.Owner.Add(entry);
        entry.Queue.EntryCount++;
        EntryCount++;
        if (entry.WantedMode is not null) _waiterCount++;
        if (entry.HeldMode is null) entry.Queue.Waiters.Add(entry);
        else entry.Queue.Holders.Add(entry);
    }

    private void Remove(LockEntry entry)
    {
        SaveForSnapshot(entry.Queue);
        entry.Queue.EndConverting(entry);
        if (entry.HeldMode is null) entry.Queue.Waiters.Remove(entry);
        else entry.Queue.Holders.Remove(entry);
        SetWantedMode(entry, null);
        _entryVisitCount++;
        entry.Queue.EntryCount--;
        EntryCount--;
        entry.Owner.Remove(entry);
        RemoveIfUnused(entry.Owner);
    }

    /// <summary>Lets a session leave the table with its last lock, or now if it has none.</summary>
    private void StopKeeping(LockOwner owner)
    {
        owner.IsKeptWithoutLocks = false;
        RemoveIfUnused(owner);
    }

    private void RemoveIfUnused(LockOwner owner)
    {
        if (owner.Locks.Count > 0) return;
        if (owner.ChosenMilliseconds == 0 || !owner.IsKeptWithoutLocks) EndReservation(owner);
        if (owner.HasEnded) _endedSessions.Remove(owner);
        else if (!owner.IsKeptWithoutLocks) _owners.Remove(owner.Id);
    }

    private void StopWaiting(LockEntry entry)
    {
        SaveForSnapshot(entry.Queue);
        entry.Queue.EndConverting(entry);
        SetWantedMode(entry, null);
    }

    private void SetWantedMode(LockEntry entry, LockMode? mode)
    {
        _waiterCount += (mode is null ? 0 : 1) - (entry.WantedMode is null ? 0 : 1);
        entry.WantedMode = mode;
    }

    /// <summary>
    /// Removes all entries of a session. Waiters are served only after every session that ends at this log position is removed, so that
    /// grants do not depend on iteration order.
    /// </summary>
    private void RemoveSessionEntries(LockOwner owner, bool isClosedCleanly = false)
    {
        foreach (var entry in owner.Locks.Values.ToList()) EndEntry(entry, isClosedCleanly);
    }

    /// <summary>
    /// Like <see cref="RemoveSessionEntries(LockOwner, bool)"/>, but removes only held locks. They are not marked as free, because another
    /// session may have acquired them and may still hold them.
    /// </summary>
    private void RemoveHeldLocks(LockOwner owner)
    {
        foreach (var entry in owner.Locks.Values.Where(static entry => entry.HeldMode is not null).ToList())
            EndEntry(entry, isClosedCleanly: false, isKnownToBeFree: false);
    }

    private void EndEntry(LockEntry entry, bool isClosedCleanly, bool isKnownToBeFree = true)
    {
        Remove(entry);
        if (isKnownToBeFree && entry is { HeldMode: LockMode.Exclusive, SemaphoreSlots: 1, Owner.HasNodeLeftView: false })
            entry.Queue.ReleasedInEra = _viewStartEra;
        if (!isClosedCleanly) MarkValueInDoubt(entry);
        SetNeedsReevaluation(entry.Queue, needsReevaluation: true);
    }

    /// <summary>Marks the lock value as in doubt if this holder could have changed it.</summary>
    private static void MarkValueInDoubt(LockEntry entry)
    {
        if (entry.HeldMode is LockMode.ProtectedWrite or LockMode.Exclusive) entry.Queue.IsValueInDoubt = true;
    }

    /// <summary>Like <see cref="RemoveSessionEntries(LockOwner, bool)"/>, but cancels only waiting requests and conversions.</summary>
    private void CancelWaiting(LockOwner owner)
    {
        foreach (var entry in owner.Locks.Values.Where(static entry => entry.WantedMode is not null).ToList()) CancelWaiting(entry);
    }

    private void CancelWaiting(LockEntry entry)
    {
        if (entry.HeldMode is null) Remove(entry);
        else StopWaiting(entry);
        SetNeedsReevaluation(entry.Queue, needsReevaluation: true);
    }
}
