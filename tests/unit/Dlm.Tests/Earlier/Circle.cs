namespace Membership.Dlm.Tests.Earlier;

/// <summary>A deadlock: work units that wait for each other in a cycle. Frozen copy from the first release with locks.</summary>
/// <remarks>
/// A waiter waits for every work unit that holds the lock, or gets it first, in a mode that conflicts with the waiter or with a request
/// queued ahead of it. Three kinds of wait are ignored: for a lock that is only cached, for a failed node, whose locks expire on their own,
/// and for one of several slots, which any holder may free.
/// </remarks>
/// <param name="Last">The waiting request through which the triggering work unit is part of the cycle.</param>
/// <param name="Words">A description of which client waits for which lock.</param>
internal sealed record Circle(LockEntry Last, string Words)
{
    /// <summary>
    /// Finds the cycle that the entry's work unit has entered by waiting for this entry or being waited for. Returns null if there is none.
    /// Among several cycles, every member picks the one through the unit's oldest waiting request.
    /// </summary>
    public static Circle? Of(LockEntry cause)
    {
        if (cause is { Held: null, FirstOfWork: 0 }) return null;   // the work unit holds nothing that others could wait for
        return cause.Owner.LocksOf(cause.Work)
            .Where(static entry => entry.Wanted is not null)
            .Select(Through)
            .FirstOrDefault(static circle => circle is not null);
    }

    private static Circle? Through(LockEntry first)
    {
        var waitedFor = new Dictionary<LockEntry, LockEntry?> { [first] = null };
        var open = new Queue<LockEntry>([first]);
        while (open.TryDequeue(out var wait))
        {
            foreach (var blocker in Blockers(wait))
            {
                if (blocker.Owner == first.Owner && blocker.Work == first.Work) return Describe(wait, waitedFor);
                foreach (var next in blocker.Owner.LocksOf(blocker.Work))
                {
                    if (next.Wanted is not null && waitedFor.TryAdd(next, wait)) open.Enqueue(next);
                }
            }
        }

        return null;
    }

    /// <summary>Returns the entries whose work units must finish before this waiting request can be granted.</summary>
    private static IEnumerable<LockEntry> Blockers(LockEntry wait)
    {
        if (wait is { Slots: > 1, Held: null }) yield break;
        var queue = wait.Queue;
        var modes = LockModes.ToMask(wait.Wanted!.Value);   // collects the modes of this waiter and of all waiters ahead of it
        foreach (var other in Before(wait))
        {
            if (!LockModes.IsCompatibleWithAll(other.Wanted!.Value, modes)) yield return other;   // a waiter always has a wanted mode
            modes |= LockModes.ToMask(other.Wanted.Value);
        }

        foreach (var holder in queue.Holders.All)
        {
            // A holder always has a held mode.
            if (holder != wait && !holder.Keeps && !holder.Owner.IsLost && !LockModes.IsCompatibleWithAll(holder.Held!.Value, modes))
                yield return holder;
        }
    }

    /// <summary>Returns the requests that are queued ahead of this one for the same lock, nearest first.</summary>
    private static IEnumerable<LockEntry> Before(LockEntry wait)
    {
        if (wait.Held is null)
        {
            foreach (var other in wait.Queue.Waiting.Before(wait)) yield return other;
        }

        foreach (var other in wait.Queue.Converting.TakeWhile(other => other != wait).Reverse()) yield return other;
    }

    private static Circle Describe(LockEntry end, Dictionary<LockEntry, LockEntry?> waitedFor)
    {
        var way = new List<LockEntry>();
        for (var wait = end; wait is not null; wait = waitedFor[wait]) way.Insert(0, wait);
        var between = way.Skip(1)
            .Select(static wait => $" is with a program of node {wait.Owner.Id.Node.Value}, which waits for {wait.Queue.Name}");
        return new Circle(way[0], way[0].Queue.Name + string.Join(", which", [.. between, " is with this program"]));
    }
}
