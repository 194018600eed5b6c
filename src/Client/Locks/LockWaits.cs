using Membership.V1;

namespace Membership.Client;

/// <summary>One program that waits for a lock of another one.</summary>
/// <param name="Program">Its node, and its number there.</param>
/// <param name="Name">What it waits for.</param>
/// <param name="Holder">Who has that.</param>
internal sealed record LockWait((uint Node, uint Session) Program, string Name, (uint Node, uint Session) Holder);

/// <summary>Who waits for whom. Whether programs that wait for each other do so for ever only they know: the locks may belong to work that has nothing to do with each other.</summary>
internal static class LockWaits
{
    /// <summary>Why a lock does not come.</summary>
    /// <param name="name">Of the lock.</param>
    /// <param name="all">All locks.</param>
    /// <param name="own">A lock of the program that wants it; null: it has none.</param>
    /// <param name="ownElections">Names of the elections in which that program takes part.</param>
    public static string Explain(string name, ListLocksResponse all, V1.LockPlace? own, HashSet<string> ownElections)
    {
        MarkElections(all.Locks, ownElections);
        var holder = all.Locks.FirstOrDefault(status => status.Name == name)?.Holders.FirstOrDefault();
        if (!all.Quorate) return $"{name}: this node gives no locks now, for it is in no view that has quorum and knows them.";
        if (holder is null) return all.Clear ? $"{name}: nobody has it." : $"{name}: a node that was lost may have it until its time is over.";
        if (holder.Lost) return $"{name}: a program of node {holder.Node} has it, which was lost: it is free when its time is over.";
        if (own is null) return $"{name}: program {holder.Session} of node {holder.Node} has it.";
        var self = ProgramOf(own);
        if (ProgramOf(holder) == self) return $"{name}: this program has it itself. Locks know no nesting: who asks for a name twice waits for himself.";
        if (ownElections.Contains(name)) return $"{name}: program {holder.Session} of node {holder.Node} leads; this program is a standby.";
        var circle = holder.Slots > 1 ? null : Circle(self, [new LockWait(self, name, ProgramOf(holder)), .. Of(all.Locks)]);
        if (circle is null) return $"{name}: program {holder.Session} of node {holder.Node} has it, and waits for no lock of this program.";
        var way = circle.Skip(1).Select(wait => $"which waits for {wait.Name}, which {(wait.Holder == self ? "this program" : $"program {wait.Holder.Session} of node {wait.Holder.Node}")} has");
        return $"{name}: program {holder.Session} of node {holder.Node} has it, {string.Join(", ", way)}: they wait for each other. Ask for all that the work needs in one step, or for further locks by AcquireAlsoAsync, which refuses such a wait.";
    }

    /// <summary>Programs that wait for each other, each circle once, from its lowest program on.</summary>
    public static IReadOnlyList<IReadOnlyList<LockWait>> Circles(IEnumerable<LockStatus> locks)
    {
        var waits = Of(locks).ToList();
        List<IReadOnlyList<LockWait>> circles = [];
        while (RemoveEnds(waits) > 0)
        {
            // Who waited only for them waits for nobody now.
        }

        while (waits.Select(static wait => wait.Program).Distinct().Order().Select(program => Circle(program, waits)).FirstOrDefault(static circle => circle is not null) is { } found)
        {
            circles.Add(found);
            waits.RemoveAll(wait => found.Any(known => known.Program == wait.Program));
        }

        return circles;
    }

    /// <summary>
    /// An older daemon does not report elections. A program still knows its own, and takes the other waiters for candidates.
    /// </summary>
    private static void MarkElections(IEnumerable<LockStatus> locks, HashSet<string> ownElections)
    {
        var waiting = locks.Where(status => ownElections.Contains(status.Name)).SelectMany(static status => status.Waiting);
        foreach (var place in waiting.Where(static place => !place.HasElection)) place.Election = true;
    }

    /// <summary>Without those that wait for a program that waits for nobody: they are in no circle, and nearly all are such.</summary>
    private static int RemoveEnds(List<LockWait> waits)
    {
        var waiting = waits.Select(static wait => wait.Program).ToHashSet();
        return waits.RemoveAll(wait => !waiting.Contains(wait.Holder));
    }

    /// <summary>The edges of the wait-for graph. A standby's wait in an election is none: its other work continues.</summary>
    private static IEnumerable<LockWait> Of(IEnumerable<LockStatus> locks) => locks.SelectMany(static status =>
        status.Waiting.Where(static waiter => !waiter.Election)
            .Concat(status.Holders.Where(static holder => holder.Wants != LockMode.Unspecified)).SelectMany(entry =>
            status.Holders.Where(holder => !holder.Keeps && !holder.Lost && ProgramOf(holder) != ProgramOf(entry) && !IsOneOfMany(holder, entry)).Select(holder => new LockWait(ProgramOf(entry), status.Name, ProgramOf(holder)))));

    /// <summary>Whoever of them ends first makes room: that is no waiting for this one.</summary>
    private static bool IsOneOfMany(V1.LockPlace holder, V1.LockPlace entry) => holder.Slots > 1 && entry is { Slots: > 1, Wants: LockMode.Unspecified };

    private static (uint Node, uint Session) ProgramOf(V1.LockPlace entry) => (entry.Node, entry.Session);

    /// <summary>The shortest way from a program back to it; null: there is none.</summary>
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
