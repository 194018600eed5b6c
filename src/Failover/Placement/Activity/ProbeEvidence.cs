using Membership.Links;
using Membership.Replication;

namespace Membership.Failover.Activity;

/// <summary>Raises and ends the doubts about copies that were started outside the cluster's control: at boot, or by hand.</summary>
internal static class ProbeEvidence
{
    /// <summary>Applies the result of a probe on a member.</summary>
    /// <param name="table">The table.</param>
    /// <param name="node">The member.</param>
    /// <param name="report">The result.</param>
    /// <param name="isFinal">The member is departing, so this is the last probe there will be, even for an instance on hold.</param>
    public static void OnProbe(ActivityTable table, NodeId node, Operation.ProbeReport report, bool isFinal = false)
    {
        foreach (var name in report.Active)
        {
            if (table.Find(name) is not { } instance) continue;
            RecordUnmanaged(table, instance, node);
            if (isFinal || !instance.IsHeld) EndIfProbedSince(table, instance, node, DoubtCause.NotProbed, report.BeganAt);
        }

        foreach (var name in report.Inactive)
        {
            if (table.Find(name) is not { } instance) continue;
            if (instance.Traits.AwaitsProtection) instance.ProbedInView = instance.ProbedInView.Add(node);
            EndIfProbedSince(table, instance, node, DoubtCause.Unmanaged, report.BeganAt);
            if (isFinal || !instance.IsHeld) EndIfProbedSince(table, instance, node, DoubtCause.NotProbed, report.BeganAt);
        }
    }

    /// <summary>Records that a probe found the instance running. That counts however old the probe is.</summary>
    public static void RecordUnmanaged(ActivityTable table, InstanceActivity instance, NodeId node)
    {
        if (instance.IsRemoved || IsRunUnderGrant(instance, node) || instance.HasDoubt(node, DoubtCause.Unmanaged)) return;
        instance.SetDoubt(new Doubt(node, DoubtCause.Unmanaged, table.Position));
    }

    /// <summary>Starts or ends a hold. After the release, only a probe that begins later shows what is left running.</summary>
    public static void SetHeld(ActivityTable table, InstanceActivity instance, bool isHeld)
    {
        if (instance.IsHeld == isHeld) return;
        instance.IsHeld = isHeld;
        foreach (var node in table.Nodes.AllNodes) RequireProbeForHold(table, instance, node);
    }

    /// <summary>An operator confirms that the instance is not running on a node that cannot be probed.</summary>
    public static void SkipProbe(InstanceActivity instance, NodeId node) => instance.EndDoubt(node, DoubtCause.NotProbed);

    /// <summary>After a rollback, the keepers answer for the current definition again.</summary>
    public static void EndDoubtsOfHolders(InstanceActivity instance) =>
        instance.EndDoubts(doubt => !doubt.IsAboutGrant && IsRunUnderGrant(instance, doubt.Node));

    /// <summary>Returns the position from which a probe on the node must begin to end its doubts, or null if it has none.</summary>
    public static LogPosition? GetProbeWantedFrom(ActivityTable table, InstanceActivity instance, NodeId node)
    {
        if (instance.Doubts.Count == 0 || !instance.Traits.CanProbe) return null;
        var (unmanaged, notProbed) = (instance.FindDoubt(node, DoubtCause.Unmanaged), instance.FindDoubt(node, DoubtCause.NotProbed));
        if (unmanaged is null && notProbed is null) return null;
        return Later(table.Nodes.ViewBeganAt, Later(unmanaged?.Since ?? default, notProbed?.Since ?? default));
    }

    /// <summary>Makes an exclusive instance wait for a probe on the node that begins from now on.</summary>
    public static void RequireProbe(ActivityTable table, InstanceActivity instance, NodeId node)
    {
        if (instance.Traits is { CanProbe: true, IsExclusive: true } && !IsRunUnderGrant(instance, node))
            RaiseNotProbed(table, instance, node);
    }

    /// <summary>Like <see cref="RequireProbe"/>, for a keeper that is about to end its grant without having stopped the instance.</summary>
    public static void RequireProbeAfterRun(ActivityTable table, InstanceActivity instance, NodeId node)
    {
        if (instance.Traits.CanProbe) RaiseNotProbed(table, instance, node);
    }

    /// <summary>Like <see cref="RequireProbe"/>, but a node that has departed cleanly for maintenance does not block a release.</summary>
    public static void RequireProbeForHold(ActivityTable table, InstanceActivity instance, NodeId node)
    {
        if (!table.Nodes.Departures.ContainsKey(node)) RequireProbe(table, instance, node);
    }

    /// <summary>Makes an exclusive instance that cannot be probed wait for the node's keeper to list what it holds.</summary>
    public static void RequireInventory(ActivityTable table, InstanceActivity instance, NodeId node)
    {
        if (!table.Nodes.IsAnswering(node) && !table.Nodes.Departures.ContainsKey(node)) RaiseNotProbed(table, instance, node);
    }

    /// <summary>Ends the doubts that no longer matter under the current configuration and view.</summary>
    public static void DropNeedlessDoubts(ActivityTable table, InstanceActivity instance)
    {
        if (instance.Doubts.Count == 0) return;
        var (nodes, traits) = (table.Nodes, instance.Traits);
        instance.EndDoubts(doubt => doubt.Cause switch
        {
            DoubtCause.NotProbed => !NeedsProbes(nodes, instance, doubt.Node) || (!traits.CanProbe && nodes.IsAnswering(doubt.Node)),
            DoubtCause.Unmanaged => !traits.CanProbe || (!traits.IsExclusive && !nodes.IsMember(doubt.Node)),
            DoubtCause.MayHaveActed => nodes.RunsNoResources(doubt.Node),
            _ => false,
        });
    }

    private static void RaiseNotProbed(ActivityTable table, InstanceActivity instance, NodeId node)
    {
        if (!instance.Traits.IsExclusive || instance.FindDoubt(node, DoubtCause.NotProbed)?.Since == table.Position) return;
        if (NeedsProbes(table.Nodes, instance, node) && !table.Nodes.ConfirmedDown.Contains(node))
            instance.SetDoubt(new Doubt(node, DoubtCause.NotProbed, table.Position));
    }

    private static bool NeedsProbes(NodeEvidence nodes, InstanceActivity instance, NodeId node) =>
        instance is { IsRemoved: false, Traits.IsExclusive: true } && instance.Traits.MayRunOn(node)
        && nodes.AllNodes.AsSpan().BinarySearch(node) >= 0 && !nodes.RunsNoResources(node);

    /// <summary>Returns true if the node's keeper answers for whatever copy of the current definition runs on its host.</summary>
    public static bool IsRunUnderGrant(InstanceActivity instance, NodeId node) =>
        instance.FindGrant(node) is { HasRun: true } grant && !instance.IsOutdated(grant);

    /// <summary>
    /// Ends a doubt if the probe began after it arose. The probe must also have begun in this view, because a position from another
    /// partition's history cannot be compared.
    /// </summary>
    private static void EndIfProbedSince(ActivityTable table, InstanceActivity instance, NodeId node, DoubtCause cause, LogPosition beganAt)
    {
        if (instance.FindDoubt(node, cause) is { } doubt && !Later(doubt.Since, table.Nodes.ViewBeganAt).IsAfter(beganAt))
            instance.EndDoubt(node, cause);
    }

    private static LogPosition Later(LogPosition left, LogPosition right) => left.IsAfter(right) ? left : right;
}
