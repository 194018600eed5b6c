using Membership.Partitions.Actors;
using Membership.Partitions.Hosting;
using Membership.Totem;

namespace Membership.Partitions.Monitors;

/// <summary>The state of a node, as its clients and its keeper observe it.</summary>
internal sealed record NodeStatus(TotemState? Ring, ViewId? View, bool HasLease, int MembersHeard, Instant? LastGrantAt, int Resources)
{
    public static readonly NodeStatus Down = new(null, null, false, 0, null, 0);

    public bool IsReplicaWaiting { get; init; }

    public override string ToString() => Ring is null
        ? "down"
        : $"{Ring} in view {View}; lease: {HasLease}, group members heard: {MembersHeard}, resources: {Resources}, "
            + $"last lock: {(LastGrantAt is { } at ? VirtualTime.Format(at) : "never")}";
}

/// <summary>The goals of the liveness monitors, judged from the latest status of each node.</summary>
internal sealed class ClusterHealth(IReadOnlyList<NodeStatus> nodes, int nodeCount, Instant healedAt) : Monitor.Event
{
    public bool HasOneView =>
        HoldsForAll(node => node is { Ring: TotemState.Operational, HasLease: true })
        && HoldsForAll(node => node.View == nodes[0].View && node.MembersHeard == nodeCount);

    public bool EveryWaiterGotTheLock => HoldsForAll(node => node.LastGrantAt > healedAt);

    public bool AllReplicasWrite => HoldsForAll(node => !node.IsReplicaWaiting);

    // A count suffices, because ResourceOwnerMonitor ensures that no resource runs twice.
    public bool AllResourcesRun => nodes.Sum(node => node.Resources) == NodeSettings.Resources.Count;

    private bool HoldsForAll(Func<NodeStatus, bool> condition) => nodes.Count(condition) == nodeCount;
}
