using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Legacy;

/// <content>Reconciles the table with what the keepers hold, at the start of a view or when a keeper answers later.</content>
internal sealed partial class LegacyResourceTable
{
    /// <summary>A keeper that answers has stopped every resource whose lease has expired.</summary>
    private bool IsAnswering(NodeId node) => Members.TryGetValue(node, out var facts) && facts.Keeper == KeeperState.Answering;

    /// <summary>Reconciles one resource with the members and their keepers' reports.</summary>
    private void Reconcile(LegacyResourceEntry entry, ILookup<string, HeldResource> held)
    {
        entry.IsFree = false;
        if (entry.MovedTo is { } moved && !Members.ContainsKey(moved) && !(Rules >= ProtocolVersions.V3 && IsExpected(moved)))
            entry.MovedTo = null;
        foreach (var (node, failure) in entry.Failures.ToArray())
        {
            if (Members.TryGetValue(node, out var facts) && facts.Incarnation != failure.Incarnation) entry.Failures.Remove(node);
        }


        AddPossibleHolders(entry);
        if (entry.Owner is { } owner && !Members.ContainsKey(owner)) entry.LetGo();
        entry.LostWith.RemoveWhere(IsAnswering);   // their reports are applied below
        var reported = held[entry.Spec.Name].ToList();
        if (reported.Count == 0
            || (Rules > 0 && entry.LostWith.Count > 0 && reported.TrueForAll(resource => resource.StartNumber < entry.StartNumber)))
        {
            entry.LetGo();
        }
        else AdoptReported(entry, reported, held);
        if (Rules > 0 && entry.Spec.Exclusive)
            entry.LostWith.UnionWith(reported.Select(static resource => resource.Node).Where(node => node != entry.Owner));
    }

    /// <summary>
    /// Makes an exclusive resource wait for its last holder until that node's keeper reports, and for absent nodes that may have run it in
    /// a view that no member knows.
    /// </summary>
    private void AddPossibleHolders(LegacyResourceEntry entry)
    {
        if (HasRestartLease(entry)) entry.LostWith.Add(entry.Holder!.Value);   // IsWithAbsentDaemon implies a holder
        if (!entry.Spec.Exclusive) return;
        foreach (var (node, facts) in Members)
        {
            // After a merge this table may come from the other partition.
            if (facts.MayHave.Contains(entry.Spec.Name)) entry.LostWith.Add(node);
        }


        if (entry.Holder is { } holder && (Rules > 0 || !Members.ContainsKey(holder))) entry.LostWith.Add(holder);
        if (Rules > 0 && Verdict is { } quorum)
        {
            entry.LostWith.UnionWith(
                quorum.PossiblyActiveAbsentNodes.Where(node => !Members.ContainsKey(node) && entry.MayRunOn(node)
                && !_confirmedDown.Contains(node)));
        }
    }

    /// <summary>Returns the exclusive resources that may be running on a node.</summary>
    public string[] MayHave(NodeId node) =>
        [.. _entries.Where(entry => entry.Spec.Exclusive && (entry.Holder == node || entry.LostWith.Contains(node)))
            .Select(static entry => entry.Spec.Name)];

    /// <summary>
    /// If two keepers report the resource, the later start wins. The other lease has expired, and its keeper will report that.
    /// </summary>
    private void AdoptReported(LegacyResourceEntry entry, List<HeldResource> reported, ILookup<string, HeldResource> held)
    {
        var last = reported.Find(resource => resource.Node == entry.Owner && resource.StartNumber == entry.StartNumber)
            ?? reported.MaxBy(resource => resource.StartNumber)!;
        if (entry.Spec.ServesBothPartitions && ChooseSurvivor(entry, held) is { } survivor)
            last = reported.Find(resource => resource.Node == survivor) ?? last;
        entry.Found(last.Node, last.StartNumber, last.Runs);
    }

    /// <summary>Applies the report of a keeper that answers within a view. A later start takes precedence over it.</summary>
    private void OnKeeperAnswers(NodeId node, IReadOnlyList<HeldResource> held)
    {
        Members[node] = Members[node] with { Keeper = KeeperState.Answering, IsKeeperLeaving = false };
        EndRestartLeaseOnAnswer(node);
        ClearLostWith(node);
        foreach (var resource in held)
        {
            if (Find(resource.Name) is { } entry) ApplyReported(entry, node, resource);
        }
    }

    private static void ApplyReported(LegacyResourceEntry entry, NodeId node, HeldResource resource)
    {
        var other = entry.Owner == node ? null : entry.Owner;
        var isLast = entry.Owner == node || resource.StartNumber >= entry.StartNumber || (entry.Owner is null && entry.LostWith.Count == 0);
        if (isLast) entry.Found(node, resource.StartNumber, resource.Runs);
        // No other start until it has stopped there.
        if (entry.Spec.Exclusive && (isLast ? other : node) is { } older) entry.LostWith.Add(older);
    }

    /// <summary>Records that a node runs no resources, so that none waits for it.</summary>
    private void ClearLostWith(NodeId node)
    {
        foreach (var entry in _entries) entry.LostWith.Remove(node);
    }

    /// <summary>Withdraws a start whose number a keeper has already exceeded, so that the resource starts with a higher one.</summary>
    private static void StartAbove(LegacyResourceEntry entry, ulong used)
    {
        entry.NoteStart(used);
        entry.LetGo();
        entry.IsFree = true;
    }

    /// <summary>
    /// Chooses the node that keeps a colocation group that both partitions served: the preferred one, otherwise the earlier start.
    /// </summary>
    private NodeId? ChooseSurvivor(LegacyResourceEntry entry, ILookup<string, HeldResource> held)
    {
        var first = _relations.FirstOf(entry).Spec;
        return held[first.Name]
            .OrderBy(resource => resource.Runs ? 0 : 1).ThenBy(resource => first.Prefer.TakeWhile(node => node != resource.Node).Count())
                .ThenBy(resource => resource.StartNumber)
            .FirstOrDefault()?.Node;
    }
}
