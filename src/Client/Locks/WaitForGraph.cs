using Membership.V1;

namespace Membership.Client;

/// <summary>An edge of the wait-for graph: one client waits for a lock that another holds.</summary>
/// <param name="Waiter">The waiting client's node and session number.</param>
/// <param name="Name">The name of the lock.</param>
/// <param name="Holder">The holder's node and session number.</param>
internal sealed record WaitForEdge((uint Node, uint Session) Waiter, string Name, (uint Node, uint Session) Holder);

/// <summary>
/// Analyzes the wait-for graph of lock clients. A cycle is only a possible deadlock, because a client's locks may belong to unrelated work.
/// </summary>
internal static class WaitForGraph
{
    /// <summary>Explains why a lock is not available.</summary>
    /// <param name="name">The name of the lock.</param>
    /// <param name="all">All locks in the cluster.</param>
    /// <param name="own">An entry for any lock that the requesting client holds, or null if it holds none.</param>
    /// <param name="ownElections">The names of the elections in which the requesting client takes part.</param>
    public static string ExplainUnavailableLock(string name, ListLocksResponse all, V1.LockPlace? own, HashSet<string> ownElections)
    {
        var holder = all.Locks.FirstOrDefault(status => status.Name == name)?.Holders.FirstOrDefault();
        if (!all.Quorate) return $"{name}: this node cannot grant locks now, because it is not in a quorate view that has the lock table.";
        if (holder is null && all.UnlistedLeases > 0) return $"{name}: a client with a long lease may hold it; the daemons have restarted.";
        if (holder is null) return all.Clear ? $"{name}: the lock is free." : $"{name}: a lost node may hold it until its lease expires.";
        if (holder.Reserved)
            return $"{name}: reserved for up to {Math.Ceiling(holder.ReservedMs / 1000.0)} s under the long lease of {Describe(holder)}.";
        if (holder.Lost)
            return $"{name}: held by a client on node {holder.Node}, which was lost. The lock is released when its lease expires.";
        if (own is null) return $"{name}: held by {Describe(holder)}.";
        var self = GetClientId(own);
        if (GetClientId(holder) == self)
            return $"{name}: this client already holds it. Locks are not reentrant: a second acquire blocks until the first is released.";
        if (ownElections.Contains(name))
            return $"{name}: {Describe(holder)} is the leader; this client is a standby.";
        var cycle = holder.Slots > 1 ? null : FindCycle(self, [new WaitForEdge(self, name, GetClientId(holder)), .. GetEdges(all.Locks)]);
        if (cycle is null)
            return $"{name}: held by {Describe(holder)}, which is not waiting for any lock of this client.";
        var path = cycle.Skip(1).Select(wait =>
            $"which waits for {wait.Name}, "
            + $"held by {(wait.Holder == self ? "this client" : $"client {wait.Holder.Session} on node {wait.Holder.Node}")}");
        return $"{name}: held by {Describe(holder)}, {string.Join(", ", path)}. The clients wait for each other "
            + $"(deadlock). Acquire all locks in one call, or acquire additional locks with AcquireAlsoAsync, which detects deadlocks.";
    }

    /// <summary>Finds the cycles in the wait-for graph. Each is returned once, starting at its lowest client.</summary>
    public static IReadOnlyList<IReadOnlyList<WaitForEdge>> FindCycles(IEnumerable<LockStatus> locks)
    {
        var waits = GetEdges(locks).ToList();
        List<IReadOnlyList<WaitForEdge>> cycles = [];
        while (PruneDeadEnds(waits) > 0)
        {
            // Repeat, because removing edges can leave more clients that wait for no one.
        }

        while (waits.Select(static wait => wait.Waiter)
            .Distinct()
            .Order()
            .Select(client => FindCycle(client, waits))
            .FirstOrDefault(static cycle => cycle is not null) is { } found)
        {
            cycles.Add(found);
            waits.RemoveAll(wait => found.Any(known => known.Waiter == wait.Waiter));
        }

        return cycles;
    }

    private static string Describe(V1.LockPlace holder) =>
        $"client {holder.Session} on node {holder.Node}{(ClientProcess.FromProto(holder.Client) is { } process ? $" ({process})" : "")}";

    /// <summary>Removes the edges to clients that are not waiting. These cannot be part of a cycle, and are nearly all edges.</summary>
    private static int PruneDeadEnds(List<WaitForEdge> waits)
    {
        var waiting = waits.Select(static wait => wait.Waiter).ToHashSet();
        return waits.RemoveAll(wait => !waiting.Contains(wait.Holder));
    }

    /// <summary>
    /// Returns the edges of the wait-for graph. A standby's wait in an election is not an edge, because its other work continues.
    /// </summary>
    private static IEnumerable<WaitForEdge> GetEdges(IEnumerable<LockStatus> locks) => locks.SelectMany(static status =>
        status.Waiting.Where(static waiter => !waiter.Election)
            .Concat(status.Holders.Where(static holder => holder.Wants != LockMode.Unspecified)).SelectMany(entry =>
            status.Holders
                .Where(
                    holder => !holder.Keeps && !holder.Lost && GetClientId(holder) != GetClientId(entry) && !IsSemaphoreWait(holder, entry))
                .Select(holder => new WaitForEdge(GetClientId(entry), status.Name, GetClientId(holder)))));

    /// <summary>
    /// Returns true for a wait on a semaphore. Any holder can free a slot, so the waiter does not depend on this particular one.
    /// </summary>
    private static bool IsSemaphoreWait(V1.LockPlace holder, V1.LockPlace entry) =>
        holder.Slots > 1 && entry is { Slots: > 1, Wants: LockMode.Unspecified };

    private static (uint Node, uint Session) GetClientId(V1.LockPlace entry) => (entry.Node, entry.Session);

    /// <summary>Returns the shortest cycle through a client, or null if there is none.</summary>
    private static List<WaitForEdge>? FindCycle((uint, uint) first, IEnumerable<WaitForEdge> waits)
    {
        var edgesByWaiter = waits.ToLookup(static wait => wait.Waiter);
        Dictionary<(uint, uint), WaitForEdge> reachedBy = [];
        Queue<(uint, uint)> next = new([first]);
        while (next.TryDequeue(out var client))
        {
            foreach (var wait in edgesByWaiter[client].Where(wait => reachedBy.TryAdd(wait.Holder, wait)))
            {
                if (wait.Holder == first) return TracePath(first, reachedBy);
                next.Enqueue(wait.Holder);
            }
        }

        return null;
    }

    private static List<WaitForEdge> TracePath((uint, uint) first, Dictionary<(uint, uint), WaitForEdge> reachedBy)
    {
        List<WaitForEdge> path = [reachedBy[first]];
        while (path[^1].Waiter != first) path.Add(reachedBy[path[^1].Waiter]);
        path.Reverse();
        return path;
    }
}
