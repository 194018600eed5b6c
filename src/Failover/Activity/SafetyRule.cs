using Membership.Links;

namespace Membership.Failover.Activity;

/// <summary>The clause of the safety rule that refuses a grant.</summary>
internal enum RefusalKind : byte
{
    /// <summary>A node still has a grant.</summary>
    Granted,

    /// <summary>The instance may be running on a node.</summary>
    Doubted,

    /// <summary>A removed instance, which may be the same service under another name, is not inactive yet.</summary>
    PredecessorActive,

    /// <summary>A node outside the view may still hold a lease.</summary>
    LeasesNotExpired,

    /// <summary>The node is not a member, its keeper does not answer, or its daemon is about to exit.</summary>
    NodeNotReady,
}

/// <summary>Why the safety rule refuses a grant.</summary>
/// <param name="Kind">The clause.</param>
/// <param name="Node">The node that is in the way, if the clause concerns one.</param>
/// <param name="Cause">For <see cref="RefusalKind.Doubted"/>, the gravest doubt.</param>
/// <param name="Predecessor">For <see cref="RefusalKind.PredecessorActive"/>, the removed instance.</param>
internal readonly record struct Refusal(
    RefusalKind Kind, NodeId Node = default, DoubtCause Cause = default, InstanceActivity? Predecessor = null);

/// <summary>The one rule that keeps an instance from running twice (invariant FAILOVER-1). No grant is made without it.</summary>
internal static class SafetyRule
{
    /// <summary>Returns null if the instance may be granted to the node now.</summary>
    public static Refusal? Check(ActivityTable table, InstanceActivity instance, NodeId node)
    {
        foreach (var grant in instance.Grants)
        {
            if (grant.Node != node || grant.Phase != GrantPhase.Reserved) return new Refusal(RefusalKind.Granted, grant.Node);
        }

        foreach (var doubt in instance.Doubts)
        {
            if (Blocks(doubt, instance, node)) return new Refusal(RefusalKind.Doubted, doubt.Node, doubt.Cause);
        }

        if (FindPredecessor(table, instance) is { } predecessor)
            return new Refusal(RefusalKind.PredecessorActive, Predecessor: predecessor);
        if (!HaveLeasesExpired(table.Nodes, instance)) return new Refusal(RefusalKind.LeasesNotExpired);
        return IsReady(table.Nodes, node) ? null : new Refusal(RefusalKind.NodeNotReady, node);
    }

    /// <summary>
    /// Returns true if the node can take a grant. A daemon that has announced its restart cannot, because its keeper's lease may be
    /// extended before the other disks have that grant.
    /// </summary>
    public static bool IsReady(NodeEvidence nodes, NodeId node) =>
        nodes.IsAnswering(node) && !nodes.Departures.ContainsKey(node)
        && !(nodes.RestartLeases.TryGetValue(node, out var lease) && lease.Incarnation == nodes.Keepers[node].Incarnation);

    /// <summary>
    /// Returns the gravest doubt that would refuse a grant to the node after the current holder has stopped the instance, or null.
    /// </summary>
    public static Doubt? FindDoubtAfterStop(InstanceActivity instance, NodeId node)
    {
        foreach (var doubt in instance.Doubts)
        {
            // The holder's keeper can probe only once it has stopped the instance.
            if (Blocks(doubt, instance, node) && instance.FindGrant(doubt.Node) is null) return doubt;
        }

        return null;
    }

    /// <summary>Returns a removed instance that a new exclusive instance may be under another name, unless it is inactive.</summary>
    public static InstanceActivity? FindPredecessor(ActivityTable table, InstanceActivity instance)
    {
        if (instance is not { IsNew: true, Traits: { IsExclusive: true, RenameKey: { } key } }) return null;
        foreach (var removed in table.RemovedInstances)
        {
            if (removed != instance && removed.Traits.RenameKey == key && !removed.IsInactive) return removed;
        }

        return null;
    }

    /// <summary>
    /// Returns true if no node outside the view can be running the instance under a lease. Evidence from earlier views does not shorten
    /// this wait, because a restarted node may have forgotten a grant whose lease is still running.
    /// </summary>
    public static bool HaveLeasesExpired(NodeEvidence nodes, InstanceActivity instance) =>
        nodes.IsClear || instance.IsReleasedInView || (nodes.IsParted && instance.Traits.ServesBothPartitions);

    /// <summary>
    /// A lost grant blocks every instance. Other doubts block only an exclusive one, or a service that starts at boot on two nodes would
    /// never be granted. A copy on the node that gets the grant is no obstacle: its keeper takes that copy over.
    /// </summary>
    private static bool Blocks(in Doubt doubt, InstanceActivity instance, NodeId node) =>
        doubt.Cause == DoubtCause.LostGrant || (instance.Traits.IsExclusive && doubt.Node != node);
}
