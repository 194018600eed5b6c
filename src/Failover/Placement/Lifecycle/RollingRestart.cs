using Membership.Links;

namespace Membership.Failover.Lifecycle;

/// <summary>
/// Orders the restarts of the copies of replicated data (I82): the secondaries one at a time, and the primary last. The primary role
/// then goes where <see cref="Switchover"/> decides. If a copy does not come back, the others keep running with their old settings.
/// </summary>
internal static class RollingRestart
{
    /// <summary>Returns the node of the copy for which a due restart of this instance must wait, or null if it may begin.</summary>
    public static NodeId? FindAwaitedCopy(InstanceCatalog catalog, InstanceEntry entry)
    {
        if (entry.Activity.ActiveGrant is not { Phase: GrantPhase.Running, Node: var node }) return null;
        if (FindSet(catalog, entry) is not var (role, set)) return null;
        var copies = CopySets.ListCopies(catalog, role).ToList();
        if (copies.Find(copy => copy.Spec.Only[0] == node) is not { } own || !IsDue(own)) return null;
        var others = copies.FindAll(copy => copy != own);

        // An operator has named this copy alone, or it is the former primary after the switchover.
        if (!IsDue(role) && !others.Exists(IsDue)) return null;
        if (set.Primary?.Node == node) return FindAwaitedByPrimary(set, others);
        return set.FindCopy(node) is { } secondary && set.IsReplicating(secondary) ? FindAwaitedBySecondary(set, others, node) : null;
    }

    /// <summary>Returns false for a primary role that an operator's restart must not hold back, because no other copy works.</summary>
    public static bool MayAwaitCopies(InstanceCatalog catalog, InstanceEntry entry) =>
        !entry.Spec.IsPrimaryRole || FindSet(catalog, entry) is not var (_, set)
        || set.Copies.Any(copy => copy.Node != set.Primary?.Node && copy is { IsReachable: true, IsStarted: true, IsStopping: false }
            && (copy.Report is not { } report || (report.State != CopyState.Failed && !set.IsDiverged(report))));

    private static NodeId? FindAwaitedByPrimary(CopySet set, List<InstanceEntry> secondaries)
    {
        var awaited = secondaries.Find(copy => IsDue(copy) || IsOnItsWay(set, copy))
            ?? (secondaries.Exists(copy => HasSettled(set, copy)) ? null : secondaries.FirstOrDefault());
        return awaited?.Spec.Only[0];
    }

    private static NodeId? FindAwaitedBySecondary(CopySet set, List<InstanceEntry> others, NodeId node) =>
        others.Find(copy => copy.Spec.Only[0] != set.Primary?.Node && (IsDue(copy) ? copy.Spec.Only[0] < node : IsOnItsWay(set, copy)))
            ?.Spec.Only[0];

    /// <summary>Returns true for a secondary that should run and has not settled. One that has failed may have bad settings.</summary>
    private static bool IsOnItsWay(CopySet set, InstanceEntry copy) =>
        (copy.Wish.Target is not null || copy.Wish.HasFailed) && !HasSettled(set, copy);

    /// <summary>
    /// A cold copy could not take over at once. One with a new port or replication user cannot connect until the primary has restarted.
    /// </summary>
    private static bool HasSettled(CopySet set, InstanceEntry entry) =>
        set.FindCopy(entry.Spec.Only[0]) is { IsStopping: false, Report: { IsUsable: true } report } copy
        && ((set.IsReplicating(copy) && !report.IsCold) || report.Conditions.HasFlag(CopyConditions.CannotConnect));

    public static bool IsDue(InstanceEntry entry) =>
        entry.Activity is { IsHeld: false, ActiveGrant: { IsStopping: false } grant } && entry.IsRestartDue(grant);

    private static (InstanceEntry Role, CopySet Set)? FindSet(InstanceCatalog catalog, InstanceEntry entry) =>
        entry.Spec.Capabilities.KeepsInSyncSet && catalog.Find(entry.Spec.ConfiguredName) is { } role
        && CopySets.Describe(catalog, role) is { Record.InSync.Count: > 0, OpenPrimary: not null } set
            ? (role, set)
            : null;
}
