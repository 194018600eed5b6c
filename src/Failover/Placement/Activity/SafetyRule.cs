using Membership.Links;
using Membership.ResourceTypes;

namespace Membership.Failover.Activity;

/// <summary>The clause of the safety rule that refuses a grant.</summary>
internal enum RefusalKind : byte
{
    /// <summary>A node still has a grant.</summary>
    Granted,

    /// <summary>The instance may be running on a node.</summary>
    Doubted,

    /// <summary>A removed or redefined instance, which may be the same service under another name, may still be running.</summary>
    PredecessorActive,

    /// <summary>An instance with a common claim has a grant or a doubt.</summary>
    ClaimTaken,

    /// <summary>A node outside the view may still hold a lease.</summary>
    LeasesNotExpired,

    /// <summary>The node is not a member, its keeper does not answer, or its daemon is about to exit.</summary>
    NodeNotReady,
}

/// <summary>Why the safety rule refuses a grant.</summary>
/// <param name="Kind">The clause.</param>
/// <param name="Node">The node that is in the way, if the clause concerns one.</param>
/// <param name="Cause">For <see cref="RefusalKind.Doubted"/>, the gravest doubt.</param>
/// <param name="Rival">The other instance that is in the way, if the clause concerns one.</param>
/// <param name="Claim">For <see cref="RefusalKind.ClaimTaken"/>, the common claim.</param>
internal readonly record struct Refusal(
    RefusalKind Kind, NodeId Node = default, DoubtCause Cause = default, InstanceActivity? Rival = null, ResourceClaim Claim = default);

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
            if (Blocks(doubt, instance.Traits.IsExclusive, node)) return new Refusal(RefusalKind.Doubted, doubt.Node, doubt.Cause);
        }

        if (FindRival(table, instance, node, holder: null, static (_, _) => false) is { } refusal) return refusal;
        if (!HaveLeasesExpired(table, instance)) return new Refusal(RefusalKind.LeasesNotExpired);
        return IsReady(table.Nodes, node) ? null : new Refusal(RefusalKind.NodeNotReady, node);
    }

    /// <summary>
    /// Returns true if the node can take a grant. A daemon that has announced its restart cannot, because its keeper's lease may be
    /// extended before the other disks have that grant.
    /// </summary>
    public static bool IsReady(NodeEvidence nodes, NodeId node) =>
        nodes.IsAnswering(node) && !nodes.Departures.ContainsKey(node)
        && !(nodes.RestartLeases.TryGetValue(node, out var lease) && lease.Incarnation == nodes.Keepers[node].Incarnation);

    /// <summary>Returns what would still refuse a grant to the node once the holder has stopped, or null.</summary>
    /// <param name="table">The table.</param>
    /// <param name="instance">The instance that would have to start.</param>
    /// <param name="node">The node on which it would start.</param>
    /// <param name="holder">The node of the stop. Its keeper can tell what runs there only afterwards, so its doubts do not count.</param>
    /// <param name="willEnd">Selects the grants of other instances that the same change ends.</param>
    public static Refusal? CheckAfterStop(
        ActivityTable table, InstanceActivity instance, NodeId node, NodeId holder, Func<InstanceActivity, Grant, bool> willEnd)
    {
        if (FindDoubtAfterStop(instance, node, holder, IsVacated) is { } doubt)
            return new Refusal(RefusalKind.Doubted, doubt.Node, doubt.Cause);
        if (FindRival(table, instance, node, holder, willEnd) is { } refusal) return refusal;

        // An instance with a grant gives it back in this view, and then needs no lease to expire.
        return instance.ActiveGrant is not null || HaveLeasesExpired(table, instance)
            ? null
            : new Refusal(RefusalKind.LeasesNotExpired);

        // A probe cannot tell the instance from a rival that has the same thing, or from its predecessor, until that has stopped.
        bool IsVacated(Doubt other) => IsVacatedByRival(other) || IsVacatedByPredecessor(other);

        bool IsVacatedByRival(Doubt other) => !other.IsAboutGrant && Rivals.ListByClaim(table, instance).Any(
            rival => rival.Instance.FindGrant(other.Node) is { } grant && rival.Blocks(grant, node) && willEnd(rival.Instance, grant));

        bool IsVacatedByPredecessor(Doubt other) => other.Cause == DoubtCause.Unmanaged
            && Rivals.ListPredecessors(table, instance).Any(former => former.FindGrant(other.Node) is { } grant && willEnd(former, grant));
    }

    /// <summary>Returns the gravest of the instance's own doubts that would refuse a grant to the node after the stop, or null.</summary>
    public static Doubt? FindDoubtAfterStop(InstanceActivity instance, NodeId node, NodeId holder, Func<Doubt, bool>? willEnd = null)
    {
        foreach (var doubt in instance.Doubts)
        {
            if (Blocks(doubt, instance.Traits.IsExclusive, node) && doubt.Node != holder && instance.FindGrant(doubt.Node) is null
                && willEnd?.Invoke(doubt) != true)
                return doubt;
        }

        return null;
    }

    /// <summary>
    /// Returns true if no node outside the view can be running the instance under a lease. Evidence from earlier views does not shorten
    /// this wait, because a restarted node may have forgotten a grant whose lease is still running.
    /// </summary>
    public static bool HaveLeasesExpired(ActivityTable table, InstanceActivity instance) =>
        table.Nodes.IsClear || instance.IsReleasedInView
        || (instance.Traits.ServesBothPartitions && (table.Nodes.IsParted || HaveAllKeepersReported(table, instance)));

    /// <summary>
    /// A lost grant blocks every instance. Other doubts block only an exclusive one, or a service that starts at boot on two nodes would
    /// never be granted. A copy on the node that gets the grant is no obstacle: its keeper takes that copy over.
    /// </summary>
    public static bool Blocks(in Doubt doubt, bool isExclusive, NodeId node) =>
        doubt.Cause == DoubtCause.LostGrant || (isExclusive && doubt.Node != node);

    /// <summary>
    /// Returns true if no node is outside the view, and the keepers' lists show at most one holder. The wait after the merge of a pair then
    /// protects nothing (I99). A first start still waits, which gives the nodes' probes time to report.
    /// </summary>
    private static bool HaveAllKeepersReported(ActivityTable table, InstanceActivity instance) =>
        instance is { LastGrantNumber: > 0, Grants.Count: <= 1 }
        && !instance.Doubts.Any(static doubt => doubt.IsAboutGrant) && table.Nodes.AllNodes.All(table.Nodes.IsAnswering);

    private static Refusal? FindRival(
        ActivityTable table, InstanceActivity instance, NodeId node, NodeId? holder, Func<InstanceActivity, Grant, bool> willEnd)
    {
        if (!instance.IsNew && table.Claims.IsEmpty) return null;
        foreach (var other in Rivals.ListPredecessors(table, instance))
        {
            if (holder is null || !WillEnd(other, willEnd)) return new Refusal(RefusalKind.PredecessorActive, Rival: other);
        }

        foreach (var rival in Rivals.ListByClaim(table, instance))
        {
            foreach (var grant in rival.Instance.Grants)
            {
                if (rival.Blocks(grant, node) && !willEnd(rival.Instance, grant))
                    return new Refusal(RefusalKind.ClaimTaken, grant.Node, Rival: rival.Instance, Claim: rival.Claim);
            }

            foreach (var doubt in rival.Instance.Doubts)
            {
                if (rival.Blocks(doubt, node) && doubt.Node != holder)
                    return new Refusal(RefusalKind.ClaimTaken, doubt.Node, doubt.Cause, rival.Instance, rival.Claim);
            }
        }

        return null;
    }

    private static bool WillEnd(InstanceActivity instance, Func<InstanceActivity, Grant, bool> willEnd) =>
        !instance.Doubts.Any(static doubt => doubt.IsAboutGrant) && instance.Grants.All(grant => willEnd(instance, grant));
}
