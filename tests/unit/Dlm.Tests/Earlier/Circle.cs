namespace Membership.Dlm.Tests.Earlier;

/// <summary>Pieces of work that wait for each other, so that none of them ever ends.</summary>
/// <remarks>
/// Whoever waits for a name waits for the end of all work that has it, or gets it first, in a mode that keeps out him or one who is before him. No waiting is for a lock that is only kept, for a lost node, whose locks end
/// by themselves, or for one of many slots, where any holder may be the one who ends.
/// </remarks>
/// <param name="Last">The waiting through which the work of the cause is in the circle.</param>
/// <param name="Words">Who waits for whom.</param>
internal sealed record Circle(LockEntry Last, string Words)
{
    /// <summary>The circle that this entry's work is in since it waits for this one, or others wait for it; null: there is none. Of several the one through its oldest waiting, at all members alike.</summary>
    public static Circle? Of(LockEntry cause)
    {
        if (cause is { Held: null, FirstOfWork: 0 }) return null;   // it has nothing that others could wait for
        return cause.Owner.LocksOf(cause.Work).Where(static entry => entry.Wanted is not null).Select(Through).FirstOrDefault(static circle => circle is not null);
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

    /// <summary>Whose work has to end before this one gets what it waits for.</summary>
    private static IEnumerable<LockEntry> Blockers(LockEntry wait)
    {
        if (wait is { Slots: > 1, Held: null }) yield break;
        var queue = wait.Queue;
        var modes = LockModes.ToMask(wait.Wanted!.Value);   // of all who have to be served first, and of this one: it waits
        foreach (var other in Before(wait))
        {
            if (!LockModes.IsCompatibleWithAll(other.Wanted!.Value, modes)) yield return other;   // it waits too
            modes |= LockModes.ToMask(other.Wanted.Value);
        }

        foreach (var holder in queue.Holders.All)
        {
            if (holder != wait && !holder.Keeps && !holder.Owner.IsLost && !LockModes.IsCompatibleWithAll(holder.Held!.Value, modes)) yield return holder;   // holders hold
        }
    }

    /// <summary>Who waits for the same name and comes first, from the nearest on.</summary>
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
        var between = way.Skip(1).Select(static wait => $" is with a program of node {wait.Owner.Id.Node.Value}, which waits for {wait.Queue.Name}");
        return new Circle(way[0], way[0].Queue.Name + string.Join(", which", [.. between, " is with this program"]));
    }
}
