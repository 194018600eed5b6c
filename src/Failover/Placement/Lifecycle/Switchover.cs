using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Lifecycle;

/// <summary>The planned end of a primary: it prepares while it still serves, and restarts in place unless a successor is ready.</summary>
internal static class Switchover
{
    /// <summary>Returns true for a primary role that is about to stop and has not prepared, and for its copy and its followers.</summary>
    public static bool AwaitsPreparation(InstanceCatalog catalog, InstanceEntry entry)
    {
        var role = entry.Spec.CopyOf is { } name ? catalog.Find(name) : catalog[entry.Instance.FindHead()];
        if (role is not { Activity.IsHeld: false, Holder: { } node } || node != entry.Holder
            || CopySets.Describe(catalog, role) is not { OpenPrimary: not null } set
            || set.FindCopy(node) is not { IsGoingDown: false, Report.Switchover.NeedsPreparation: true })
            return false;
        return (role.Wish.Target ?? node) != node
            || (FindCopy(catalog, role, node) is { } copy && RollingRestart.IsDue(copy)
                && RollingRestart.FindAwaitedCopy(catalog, copy) is null);
    }

    /// <summary>Returns true if a restart would lose a slot or wait for a replay elsewhere, or if the role would come back.</summary>
    public static bool ShouldRestartInPlace(InstanceCatalog catalog, InstanceEntry role) =>
        CopySets.Describe(catalog, role) is { Spec.Capabilities.KeepsInSyncSet: true, Primary: { } primary } set
        && role.Wish.Target == primary.Node
        && (role.Record.MovedTo == primary.Node
            || (role.Spec is { Failback: Failback.Always, Prefer: [var preferred, ..] } && preferred == primary.Node)
            || !set.Copies.Any(copy => copy.Node != primary.Node
                && set.FindObstacle(copy.Node) is null && set.GetReadiness(copy.Node) == TakeoverReadiness.Ready));

    /// <summary>Returns the copy for which a role waits during a restart in place. Its failure or a move ends the wait.</summary>
    public static InstanceEntry? FindRestartingCopy(InstanceCatalog catalog, InstanceEntry role) =>
        role.Record is { Restart: (var node, 0), LastStop.Reason: StopReason.OperatorRestart or StopReason.NewSettings }
        && role.Activity.ActiveGrant is not { IsStopping: false } && (role.Record.MovedTo ?? node) == node
        && CopySets.Describe(catalog, role) is { } set
        && set.FindObstacle(node) is PromotionObstacle.NotReported or PromotionObstacle.Recovering
        && !(set.FindCopy(node)?.Report is { IsUsable: false } report && report.Conditions.HasFlag(CopyConditions.NeedsAttention))
        && FindCopy(catalog, role, node) is { Record.Trouble: null } copy
            ? copy
            : null;

    /// <summary>Ends a move that has left the primary elsewhere, so that it interrupts no writes later. A standby only defers it.</summary>
    public static void EndFailedMove(InstanceCatalog catalog, InstanceEntry role)
    {
        if (role is { Spec: { IsPrimaryRole: true, Capabilities.KeepsInSyncSet: true }, Record.MovedTo: { } moved, Holder: { } holder }
            && catalog.Activity.ProtocolVersion >= ProtocolFeatures.FailedMovesEnd
            && holder != moved && role.Wish.Target == holder && role.Wish.DeferredTarget is null
            && role.Wish.Obstacles.Any(each => each.Node == moved)
            && !(role.Record.LastStop is { Reason: StopReason.Standby } stop && stop.Node == moved))
            role.Record.MovedTo = null;
    }

    private static InstanceEntry? FindCopy(InstanceCatalog catalog, InstanceEntry role, NodeId node) =>
        CopySets.ListCopies(catalog, role).FirstOrDefault(copy => copy.Spec.Only[0] == node);
}
