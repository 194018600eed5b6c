using Membership.Links;

namespace Membership.Failover.Activity;

/// <summary>Applies what is proved about nodes that are absent, or are about to be.</summary>
internal static class AbsenceEvidence
{
    /// <summary>No node outside the view holds a lease any more.</summary>
    public static void OnClear(ActivityTable table)
    {
        table.Nodes.IsClear = true;
        ExpireLeases(table);
    }

    /// <summary>Any node outside the view that still holds a lease is quorate by itself.</summary>
    public static void OnParted(ActivityTable table)
    {
        table.Nodes.IsParted = true;
        ExpireLeases(table);
    }

    /// <summary>
    /// A fence device or an operator confirms that a node has been off during this absence. Returns false if the confirmation is about
    /// another absence, since the node may have started something when it was back.
    /// </summary>
    public static bool OnConfirmedDown(ActivityTable table, NodeId node, ulong absenceId, bool isPermanent)
    {
        if (!table.Nodes.IsAbsentSince(node, absenceId)) return false;
        table.Nodes.ConfirmedDown.Add(node);
        if (isPermanent) table.Nodes.PermanentlyDown.Add(node);
        foreach (var instance in table.Instances) instance.EndDoubts(doubt => doubt.Node == node);
        return true;
    }

    /// <summary>
    /// The time of an absent node's watchdog has passed. Either the host was reset, or its keeper had stopped every exclusive instance that
    /// it ran. That proves nothing about a copy that the keeper did not run.
    /// </summary>
    public static void OnWatchdogExpired(ActivityTable table, NodeId node, ulong absenceId)
    {
        if (!table.Nodes.IsAbsentSince(node, absenceId) || table.Nodes.RestartLeases.ContainsKey(node)) return;
        foreach (var instance in table.Instances)
        {
            if (IsCoveredByWatchdog(instance, node)) instance.EndDoubt(node, DoubtCause.LostGrant);
        }
    }

    /// <summary>Returns true if the node has a lost grant that its watchdog can end.</summary>
    public static bool IsCoveredByWatchdog(InstanceActivity instance, NodeId node) =>
        instance.Traits.IsRunByKeeper && instance.FindDoubt(node, DoubtCause.LostGrant)
            is { Terms.Kind: LeaseExpiryKind.Guarded } or { IsExclusiveInKeeper: true, Terms.IsGuarded: false };

    /// <summary>A node has not reported its awaited grants within the grace. They now end with the lease.</summary>
    public static void OnGraceEnded(ActivityTable table, NodeId node)
    {
        foreach (var instance in table.Instances)
        {
            if (instance.FindDoubt(node, DoubtCause.LostGrant) is { Terms.Kind: LeaseExpiryKind.Awaited } doubt)
                instance.SetDoubt(doubt with { Terms = default });
        }

        ExpireLeases(table);
    }

    /// <summary>An instance's own grace or its stop limit has passed since its node's lease expired, so its keeper has ended it.</summary>
    public static void OnResourceGraceEnded(ActivityTable table, InstanceActivity instance, NodeId node)
    {
        if (instance.FindDoubt(node, DoubtCause.LostGrant) is not { Terms.IsTimed: true } doubt) return;
        instance.SetDoubt(doubt with { Terms = default });
        ExpireLeases(table, instance);
    }

    /// <summary>A member's daemon is about to exit, and its keeper gets a longer lease once enough disks have this.</summary>
    public static void OnRestartAnnounced(ActivityTable table, NodeId node, uint milliseconds)
    {
        table.Nodes.RestartLeases[node] = new RestartLease(table.Nodes.Keepers[node].Incarnation, milliseconds);
        table.Disks.AwaitRestartLease(node, table.Position);
    }

    /// <summary>A restart lease has run out, or the next daemon has shortened it. Returns false if the node has no such lease.</summary>
    public static bool OnRestartLeaseEnded(ActivityTable table, NodeId node, ulong incarnation)
    {
        if (!table.Nodes.RestartLeases.TryGetValue(node, out var lease) || lease.Incarnation != incarnation) return false;
        table.Nodes.RestartLeases.Remove(node);
        ExpireLeases(table);
        return true;
    }

    /// <summary>
    /// A member stops for good. It starts nothing and renews no lease afterwards, so the grants that its keeper does not hold never will
    /// be carried out. What remains there becomes a lost grant when the node has left the view.
    /// </summary>
    public static void OnDeparture(ActivityTable table, NodeId node, Operation.Departure departure)
    {
        table.Nodes.Departures[node] = table.Nodes.Keepers[node].Incarnation;
        ProbeEvidence.OnProbe(table, node, departure.FinalProbe, isFinal: true);
        var remaining = departure.Remaining.ToHashSet();
        foreach (var instance in table.Instances)
        {
            if (instance.FindGrant(node) is not { } grant || remaining.Contains(instance.Name)) continue;
            if (grant.Phase == GrantPhase.Reserved) ActivityTable.Revoke(instance, node);
            else KeeperEvidence.OnEnded(table, instance, node, grant.Number, hasLeaseEnded: false);
        }
    }

    /// <summary>A member's previous daemon run saw this departure, and the member's host has been up ever since.</summary>
    public static void OnDepartureRecalled(ActivityTable table, NodeId node, ulong absenceId)
    {
        if (!table.Nodes.IsAbsentSince(node, absenceId) || table.Nodes.PossiblyActive.Contains(node)) return;
        table.Nodes.Departures.TryAdd(node, 0UL);
        foreach (var instance in table.Instances) instance.EndDoubt(node, DoubtCause.MayHaveActed);
    }

    /// <summary>Ends the lost grants that the lease alone protects, if those leases have expired.</summary>
    public static void ExpireLeases(ActivityTable table, InstanceActivity instance)
    {
        var nodes = table.Nodes;
        if (instance.Doubts.Count == 0 || instance.Traits.IsExclusive) return;
        if (!nodes.IsClear && !(nodes.IsParted && instance.Traits.ServesBothPartitions)) return;
        instance.EndDoubts(
            doubt => doubt is { Cause: DoubtCause.LostGrant, IsExclusiveInKeeper: false, Terms.Kind: LeaseExpiryKind.Lease }
                && !nodes.RestartLeases.ContainsKey(doubt.Node));
    }

    private static void ExpireLeases(ActivityTable table)
    {
        foreach (var instance in table.Instances) ExpireLeases(table, instance);
    }
}
