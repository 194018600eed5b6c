using Membership.Failover.Fencing;
using Membership.Failover.Lifecycle;
using Membership.Links;
using Membership.Totem;

namespace Membership.Failover.Table;

/// <summary>Ranks a node by what it serves and could serve. No replicated decision reads the result.</summary>
/// <remarks>
/// A service is a group that should run, without its non-critical followers. Copies and the addresses of secondaries do not count, because
/// the idle nodes have them too.
/// </remarks>
internal sealed class RankRule(TableState state)
{
    /// <summary>Returns a member's rank as all members see it, or as it would be if some of its addresses lost their carrier.</summary>
    public NodeRank GetRank(NodeId node, IEnumerable<string>? withoutCarrier = null) => GetRank(
        node,
        (withoutCarrier ?? []).Select(static name => new NotReadyResource(name, NotReadyCause.NoCarrier))
            .Concat(state.Members.GetValueOrDefault(node)?.ListNotReady() ?? []),
        isInKeeper: null);

    public PairRanks GetRanks(NodeId node, NodeId peer) => new(GetRank(node), GetRank(peer));

    /// <summary>Returns a node's rank from its own knowledge, which it may have been unable to report.</summary>
    /// <param name="node">The node.</param>
    /// <param name="notReady">The instances that it could not start now.</param>
    /// <param name="isInKeeper">Replaces the grants while the table is out of date; otherwise null.</param>
    public NodeRank GetRank(NodeId node, IEnumerable<NotReadyResource> notReady, Func<string, bool>? isInKeeper)
    {
        if (state.Catalog.Entries.Count == 0) return NodeRank.None;
        var faults = notReady.ToLookup(static each => each.Name, static each => each.Cause);
        var services = ListServices();
        var instances = services.SelectMany(static service => service).Where(entry => entry.Instance.MayRunOn(node)).ToList();
        if (instances.Exists(entry => FindRecord(entry)?.InSync is [var only] && only.Node == node)) return NodeRank.Owner;
        if (instances.Exists(IsUnplugged)) return NodeRank.Unable;
        if (instances.Exists(IsOwned)) return NodeRank.Owner;
        var canServe = TakesResources(node) && (services.Count == 0 || services.Exists(service => service.TrueForAll(CanStart)));
        return canServe ? NodeRank.Idle : NodeRank.Unable;

        bool IsUnplugged(InstanceEntry entry) => (entry.Holder ?? node) == node && faults[entry.Name].Any(IsCableFault)
            && MayAnyBeBetterOff(entry, node);

        bool IsOwned(InstanceEntry entry) =>
            isInKeeper?.Invoke(entry.Name)
            ?? (entry.Holder == node && (entry.Activity.ActiveGrant is { IsStopping: false } || entry.Wish.Target == node));

        // Earlier failures do not count, because the node is tried again once no other is left.
        bool CanStart(InstanceEntry entry) =>
            entry.Instance.MayRunOn(node) && state.HasCapacityAndCopies(entry, node) && FindRecord(entry)?.HasNode(node) != false
            && faults[entry.Name].All(static cause => cause == NotReadyCause.RouterListening);
    }

    /// <summary>Returns those of a node's cable faults that no other node could avoid, or null while a node is absent.</summary>
    public List<NotReadyResource>? FindSharedFaults(NodeId node, IEnumerable<NotReadyResource> notReady) =>
        state.Nodes.AllNodes.All(state.Nodes.IsMember)
            ? [.. notReady.Where(each => IsCableFault(each.Cause) && state.Catalog.Find(each.Name) is { } address
                && (address.Holder ?? node) == node && !MayAnyBeBetterOff(address, node))]
            : null;

    /// <summary>The network service may remove the host's address with the carrier, and the interface is then no longer found.</summary>
    private static bool IsCableFault(NotReadyCause cause) => cause is NotReadyCause.NoCarrier or NotReadyCause.InterfaceMissing;

    private bool MayAnyBeBetterOff(InstanceEntry address, NodeId node) =>
        state.Nodes.AllNodes.Any(other => other != node && MayBeBetterOff(address, other));

    private bool MayBeBetterOff(InstanceEntry address, NodeId node) =>
        address.Instance.MayRunOn(node) && !state.Standby.Contains(node)
        && !(state.Members.GetValueOrDefault(node)?.NotReady is { } faults && faults.TryGetValue(address.Name, out var cause)
            && IsCableFault(cause));

    private List<List<InstanceEntry>> ListServices() =>
    [
        .. from head in state.Catalog.Entries
           where head is { Instance: { Leader: null, Clone: null }, Spec.WithSecondary: null } && IsNeeded(head)
           select head.Instance.CollectGroup().Select(instance => state.Catalog[instance]).Where(IsNeeded).ToList(),
    ];

    private static bool IsNeeded(InstanceEntry entry) =>
        entry is { Record.IsStopped: false, Activity.IsRemoved: false, Instance.FailsAlone: false };

    private InSyncRecord? FindRecord(InstanceEntry entry) => entry.Spec is { IsPrimaryRole: true, Capabilities.KeepsInSyncSet: true }
        ? state.Catalog.CopyTable.Records.GetValueOrDefault(entry.Name)?.Record
        : null;

    private bool TakesResources(NodeId node) => !state.Standby.Contains(node)
        && Array.Find(state.GetCandidates(), member => member.Node == node).Obstacle is null or ObstacleKind.KeeperStarts;
}
