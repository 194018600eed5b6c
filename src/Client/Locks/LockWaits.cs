using Membership.V1;

namespace Membership.Client;

/// <summary>An edge of the wait-for graph: one client waits for a lock that another holds.</summary>
/// <param name="Program">The waiting client's node and session number.</param>
/// <param name="Name">The name of the lock.</param>
/// <param name="Holder">The holder's node and session number.</param>
internal sealed record LockWait((uint Node, uint Session) Program, string Name, (uint Node, uint Session) Holder);

/// <summary>Analyzes the wait-for graph of lock clients. A cycle is only a possible deadlock, because a client's locks may belong to unrelated work.</summary>
internal static class LockWaits
{
    /// <summary>Explains why a lock is not available.</summary>
    /// <param name="name">The name of the lock.</param>
    /// <param name="all">All locks in the cluster.</param>
    /// <param name="own">An entry for any lock that the requesting client holds, or null if it holds none.</param>
    /// <param name="ownElections">The names of the elections in which the requesting client takes part.</param>
    public static string Explain(string name, ListLocksResponse all, V1.LockPlace? own, HashSet<string> ownElections)
    {
        MarkElections(all.Locks, ownElections);
        var holder = all.Locks.FirstOrDefault(status => status.Name == name)?.Holders.FirstOrDefault();
        if (!all.Quorate) return $"{name}: this node cannot grant locks now, because it is not in a quorate view that has the lock table.";
        if (holder is null) return all.Clear ? $"{name}: the lock is free." : $"{name}: a lost node may hold it until its lease expires.";
        if (holder.Lost) return $"{name}: held by a client on node {holder.Node}, which was lost. The lock is released when its lease expires.";
        if (own is null) return $"{name}: held by client {holder.Session} on node {holder.Node}.";
        var self = ProgramOf(own);
        if (ProgramOf(holder) == self) return $"{name}: this client already holds it. Locks are not reentrant: a second acquire blocks until the first is released.";
        if (ownElections.Contains(name)) return $"{name}: client {holder.Session} on node {holder.Node} is the leader; this client is a standby.";
        var circle = holder.Slots > 1 ? null : Circle(self, [new LockWait(self, name, ProgramOf(holder)), .. Of(all.Locks)]);
        if (circle is null) return $"{name}: held by client {holder.Session} on node {holder.Node}, which is not waiting for any lock of this client.";
        var way = circle.Skip(1).Select(wait => $"which waits for {wait.Name}, held by {(wait.Holder == self ? "this client" : $"client {wait.Holder.Session} on node {wait.Holder.Node}")}");
        return $"{name}: held by client {holder.Session} on node {holder.Node}, {string.Join(", ", way)}. The clients wait for each other (deadlock). Acquire all locks in one call, or acquire additional locks with AcquireAlsoAsync, which detects deadlocks.";
    }

    /// <summary>Finds the cycles in the wait-for graph. Each is returned once, starting at its lowest client.</summary>
    public static IReadOnlyList<IReadOnlyList<LockWait>> Circles(IEnumerable<LockStatus> locks)
    {
        var waits = Of(locks).ToList();
        List<IReadOnlyList<LockWait>> circles = [];
        while (RemoveEnds(waits) > 0)
        {
            // Repeat, because removing edges can leave more clients that wait for no one.
        }

        while (waits.Select(static wait => wait.Program).Distinct().Order().Select(program => Circle(program, waits)).FirstOrDefault(static circle => circle is not null) is { } found)
        {
            circles.Add(found);
            waits.RemoveAll(wait => found.Any(known => known.Program == wait.Program));
        }

        return circles;
    }

    /// <summary>Marks election waiters for an older daemon that does not report them. The client knows its own elections and treats their other waiters as candidates.</summary>
    private static void MarkElections(IEnumerable<LockStatus> locks, HashSet<string> ownElections)
    {
        var waiting = locks.Where(status => ownElections.Contains(status.Name)).SelectMany(static status => status.Waiting);
        foreach (var place in waiting.Where(static place => !place.HasElection)) place.Election = true;
    }

    /// <summary>Removes the edges to clients that are not waiting. These cannot be part of a cycle, and are nearly all edges.</summary>
    private static int RemoveEnds(List<LockWait> waits)
    {
        var waiting = waits.Select(static wait => wait.Program).ToHashSet();
        return waits.RemoveAll(wait => !waiting.Contains(wait.Holder));
    }

    /// <summary>Returns the edges of the wait-for graph. A standby's wait in an election is not an edge, because its other work continues.</summary>
    private static IEnumerable<LockWait> Of(IEnumerable<LockStatus> locks) => locks.SelectMany(static status =>
        status.Waiting.Where(static waiter => !waiter.Election)
            .Concat(status.Holders.Where(static holder => holder.Wants != LockMode.Unspecified)).SelectMany(entry =>
            status.Holders.Where(holder => !holder.Keeps && !holder.Lost && ProgramOf(holder) != ProgramOf(entry) && !IsOneOfMany(holder, entry)).Select(holder => new LockWait(ProgramOf(entry), status.Name, ProgramOf(holder)))));

    /// <summary>Returns true for a wait on a semaphore. Any holder can free a slot, so the waiter does not depend on this particular one.</summary>
    private static bool IsOneOfMany(V1.LockPlace holder, V1.LockPlace entry) => holder.Slots > 1 && entry is { Slots: > 1, Wants: LockMode.Unspecified };

    private static (uint Node, uint Session) ProgramOf(V1.LockPlace entry) => (entry.Node, entry.Session);

    /// <summary>Returns the shortest cycle through a client, or null if there is none.</summary>
    private static List<LockWait>? Circle((uint, uint) first, IEnumerable<LockWait> waits)
    {
        var of = waits.ToLookup(static wait => wait.Program);
        Dictionary<(uint, uint), LockWait> cameBy = [];
        Queue<(uint, uint)> next = new([first]);
        while (next.TryDequeue(out var program))
        {
            foreach (var wait in of[program].Where(wait => cameBy.TryAdd(wait.Holder, wait)))
            {
                if (wait.Holder == first) return Back(first, cameBy);
                next.Enqueue(wait.Holder);
            }
        }

        return null;
    }

    private static List<LockWait> Back((uint, uint) first, Dictionary<(uint, uint), LockWait> cameBy)
    {
        List<LockWait> way = [cameBy[first]];
        while (way[^1].Program != first) way.Add(cameBy[way[^1].Program]);
        way.Reverse();
        return way;
    }
}
