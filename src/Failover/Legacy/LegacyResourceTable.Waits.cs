using Membership.Links;

namespace Membership.Failover.Legacy;

/// <content>The conditions that delay a start, and the sentences that explain them.</content>
internal sealed partial class LegacyResourceTable
{
    private const string ServedByPrograms = "consumer";   // resources that client programs run; only the name identifies them

    /// <summary>Returns why a resource cannot start on its target yet, or null if it can.</summary>
    public string? Waits(LegacyResourceEntry entry, NodeId target)
    {
        if (entry.LostWith.Count > 0) return WaitsForLost(entry, "it starts");
        if (FindReplaced(entry) is { } removed)
        {
            var wait = removed.Owner is { } owner
                ? $"it has not ended on node {owner} yet"
                : WaitsForLost(removed, $"{entry.Spec.Name} starts");
            return $"{removed.Spec.Name}, which the configuration does not have any more, may be the same under another name: {wait}";
        }


        if (WaitsForUnmanaged(entry, target) is { } unmanaged) return unmanaged;
        if (!IsClear && !entry.IsFree && !MayRunOutside(entry)) return WaitsForLeases(entry);
        if (entry.StartNumber == 0
            && Members.FirstOrDefault(member => member.Value.Keeper == KeeperState.Starting) is { Value: not null } starting)
            return $"the keeper of node {starting.Key} is starting: where it runs first is decided when all answer";
        if (entry.Spec.With is { } name && Find(name) is { } with && (with.LegacyPhase != LegacyPhase.Running || with.Owner != target))
            return $"it starts after {name}, which does not run on node {target} yet";
        if (entry.Spec.After.FirstOrDefault(other => Find(other) is { LegacyPhase: not LegacyPhase.Running }) is { } first)
            return $"it starts after {first}, which does not run yet";
        return ApartFrom(entry).FirstOrDefault(other => other.Owner == target) is { } apart
            ? $"it has to be apart from {apart.Spec.Name}, which has not left node {target} yet"
            : null;
    }

    /// <summary>The absent nodes that can be quorate alone and are not confirmed down. Their leases never count as expired.</summary>
    public IEnumerable<NodeId> Unaccounted =>
        !IsClear && Rules > 0 && Verdict is { } quorum
            ? quorum.NodesQuorateAlone.Where(node => !Members.ContainsKey(node) && !_confirmedDown.Contains(node))
            : [];

    private string WaitsForLeases(LegacyResourceEntry entry) =>
        !entry.Spec.ServesBothPartitions && Unaccounted.ToList() is { Count: > 0 } alone
        ? $"node {string.Join(" and node ", alone)} can act alone and may have it; {DescribeRemedy(alone[0], "it starts")}"
        : "a node that is gone may still hold it for a moment";

    /// <summary>Explains why the resource may still be running on a node, and when <paramref name="then"/> will happen.</summary>
    public string WaitsForLost(LegacyResourceEntry entry, string then)
    {
        var lost = entry.LostWith.Min;
        if (IsExpected(lost)) return $"it goes on on node {lost}, whose daemon is being started anew";
        if (IsAnswering(lost)) return $"it has not ended on node {lost} yet";
        return Members.ContainsKey(lost)
            ? $"it was on node {lost}, whose keeper does not answer, so nobody knows whether it still runs there; "
                + $"{then} when that keeper answers, or when that machine is switched off and an operator confirms that it is down"
            : $"it was on node {lost}, which is gone and must not run it at the same time; {DescribeRemedy(lost, then)}";
    }

    /// <summary>Explains how the wait for an absent node can end.</summary>
    private string DescribeRemedy(NodeId node, string then) => HelpFor(node) switch
    {
        { IsEnough: true } help => $"{help.Text}, and {then} when it is certainly off",
        var help => $"{then} when that node is back, or when an operator confirms that it is down{(help is null ? "" : $"; {help.Text}")}",
    };

    /// <summary>Returns a removed resource that may still run and may be this new exclusive resource under another name, or null.</summary>
    private LegacyResourceEntry? FindReplaced(LegacyResourceEntry entry) =>
        entry is { IsNew: true, Spec.Exclusive: true } && entry.Spec.Type != ServedByPrograms
            ? _entries.Find(other => other.IsRemoved && other.Spec.Type == entry.Spec.Type
                && (other.Owner is not null || other.LostWith.Count > 0))
            : null;
}
