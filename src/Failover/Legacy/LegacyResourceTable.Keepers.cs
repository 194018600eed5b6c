using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Legacy;

/// <content>Who has what, as the keepers say: in the reports at the beginning of a view, or later.</content>
internal sealed partial class LegacyResourceTable
{
    /// <summary>A keeper that answers has ended whatever a lease no longer covers.</summary>
    private bool IsAnswering(NodeId node) => Members.TryGetValue(node, out var facts) && facts.Keeper == KeeperState.Answering;

    /// <summary>Brings one resource in line with who is here and with what the keepers have: what was let go once counts as not held.</summary>
    private void Correct(LegacyResourceEntry entry, ILookup<string, HeldResource> held)
    {
        entry.IsFree = false;
        if (entry.MovedTo is { } moved && !Members.ContainsKey(moved) && !(Rules >= ProtocolVersions.V3 && IsExpected(moved))) entry.MovedTo = null;
        foreach (var (node, failure) in entry.Failures.ToArray())
        {
            if (Members.TryGetValue(node, out var facts) && facts.Incarnation != failure.Incarnation) entry.Failures.Remove(node);
        }

        NoteWhoMayHave(entry);
        if (entry.Owner is { } owner && !Members.ContainsKey(owner)) entry.LetGo();
        entry.LostWith.RemoveWhere(IsAnswering);   // what those have follows
        var here = held[entry.Spec.Name].ToList();
        if (here.Count == 0 || (Rules > 0 && entry.LostWith.Count > 0 && here.TrueForAll(resource => resource.StartNumber < entry.StartNumber))) entry.LetGo();
        else Take(entry, here, held);
        if (Rules > 0 && entry.Spec.Exclusive) entry.LostWith.UnionWith(here.Select(static resource => resource.Node).Where(node => node != entry.Owner));
    }

    /// <summary>An exclusive resource waits for whoever had it, until a keeper says more: for an absent node, and for a member whose keeper does not answer. Also for who may have had it in a view that nobody here knows.</summary>
    private void NoteWhoMayHave(LegacyResourceEntry entry)
    {
        if (IsWithAbsentDaemon(entry)) entry.LostWith.Add(entry.Holder!.Value);   // it has one, or would be with nobody
        if (!entry.Spec.Exclusive) return;
        foreach (var (node, facts) in Members)
        {
            if (facts.MayHave.Contains(entry.Spec.Name)) entry.LostWith.Add(node);   // of two sides that meet this may be the table of the other one
        }

        if (entry.Holder is { } holder && (Rules > 0 || !Members.ContainsKey(holder))) entry.LostWith.Add(holder);
        if (Rules > 0 && Verdict is { } verdict) entry.LostWith.UnionWith(verdict.PossiblyActiveAbsentNodes.Where(node => !Members.ContainsKey(node) && entry.MayRunOn(node) && !_confirmedDown.Contains(node)));
    }

    /// <summary>Exclusive resources that may be on a node as far as this table knows.</summary>
    public string[] MayHave(NodeId node) => [.. _entries.Where(entry => entry.Spec.Exclusive && (entry.Holder == node || entry.LostWith.Contains(node))).Select(static entry => entry.Spec.Name)];

    /// <summary>Of two that say so the one with the later start has it; the other one's lease is over, and its keeper is about to say so.</summary>
    private void Take(LegacyResourceEntry entry, List<HeldResource> here, ILookup<string, HeldResource> held)
    {
        var last = here.Find(resource => resource.Node == entry.Owner && resource.StartNumber == entry.StartNumber) ?? here.MaxBy(resource => resource.StartNumber)!;
        if (entry.Spec.ServesBothPartitions && Dearest(entry, held) is { } dearest) last = here.Find(resource => resource.Node == dearest) ?? last;
        entry.Found(last.Node, last.StartNumber, last.Runs);
    }

    /// <summary>A keeper answers while the view goes on: what it has counts as if it had been reported when that began. Whatever was started later wins over it.</summary>
    private void Answer(NodeId node, IReadOnlyList<HeldResource> held)
    {
        Members[node] = Members[node] with { Keeper = KeeperState.Answering, IsKeeperLeaving = false };
        NoteBack(node);
        RunsNothing(node);
        foreach (var resource in held)
        {
            if (Find(resource.Name) is { } entry) Hear(entry, node, resource);
        }
    }

    private static void Hear(LegacyResourceEntry entry, NodeId node, HeldResource resource)
    {
        var other = entry.Owner == node ? null : entry.Owner;
        var isLast = entry.Owner == node || resource.StartNumber >= entry.StartNumber || (entry.Owner is null && entry.LostWith.Count == 0);
        if (isLast) entry.Found(node, resource.StartNumber, resource.Runs);
        if (entry.Spec.Exclusive && (isLast ? other : node) is { } older) entry.LostWith.Add(older);   // it ends there, and nobody else starts it before that
    }

    /// <summary>Nothing is left on this node: nobody waits for it any more.</summary>
    private void RunsNothing(NodeId node)
    {
        foreach (var entry in _entries) entry.LostWith.Remove(node);
    }

    /// <summary>A keeper remembers a higher number than this table gave: it belongs to another history of the cluster. The resource starts there by one that is higher still.</summary>
    private static void StartAbove(LegacyResourceEntry entry, ulong used)
    {
        entry.NoteStart(used);
        entry.LetGo();
        entry.IsFree = true;
    }

    /// <summary>Who goes on where both sides of a cut served: the node that what it runs with prefers, else the one that had that first. The same for all that run together.</summary>
    private NodeId? Dearest(LegacyResourceEntry entry, ILookup<string, HeldResource> held)
    {
        var first = _relations.FirstOf(entry).Spec;
        return held[first.Name]
            .OrderBy(resource => resource.Runs ? 0 : 1).ThenBy(resource => first.Prefer.TakeWhile(node => node != resource.Node).Count()).ThenBy(resource => resource.StartNumber)
            .FirstOrDefault()?.Node;
    }
}
