using Membership.Failover.Activity;
using Membership.Links;
using Membership.Quorum;
using Membership.ResourceTypes;

namespace Membership.Failover.Lifecycle;

/// <summary>Keeps the retries of an instance that has failed everywhere from disturbing a repair on its group's disk (I131).</summary>
/// <remarks>
/// While an instance has a <see cref="InstanceRecord.RepairNode"/>, it is retried only there, placement keeps its group there, and the
/// keeper starts it only while no foreign process uses its file systems.
/// </remarks>
internal static class RepairRule
{
    /// <summary>Begins the repairs that the latest wishes call for, and follows a disk that had to move. True after a change.</summary>
    public static bool Update(InstanceCatalog catalog)
    {
        if (catalog.Activity.ProtocolVersion < ProtocolFeatures.UndisturbedRepairs) return false;
        var hasChanged = false;
        foreach (var entry in catalog.Entries)
        {
            var record = entry.Record;
            if (record.RepairNode is null && !entry.Wish.HasFailed) continue;
            if (entry.Instance.Leader is null || FindDiskNode(catalog, entry) is not { } node || node == record.RepairNode) continue;

            // Nobody has begun a repair on the disk's new node, so the instance is tried there at once.
            if (record.RepairNode is not null) record.Failures.Remove(node);
            else if (!entry.HasFailedOn(node)) continue;
            (record.RepairNode, hasChanged) = (node, true);
        }

        return hasChanged;
    }

    /// <summary>Replaces a start that still waits for the disk although its repair has ended.</summary>
    public static void EndObsoleteWaits(InstanceCatalog catalog)
    {
        foreach (var entry in catalog.Entries)
        {
            if (entry is { Record: { RepairNode: null, Trouble.Trouble: Trouble.DiskInUse }, Activity.ActiveGrant: { } grant })
                entry.Record.Restart = (grant.Node, grant.Number);
        }
    }

    /// <summary>Returns the node of the repair if a disk of the group may still be active there, and otherwise null.</summary>
    public static NodeId? FindActiveRepair(InstanceCatalog catalog, InstanceEntry entry) =>
        entry.Record.RepairNode is { } node
        && ListDisks(catalog, entry).Any(disk => disk.Holder == node || disk.Activity.HasDoubt(node, DoubtCause.LostGrant))
            ? node
            : null;

    /// <summary>An operator ends a repair by clearing failures, or by starting the instance after having stopped it.</summary>
    public static void OnCommand(InstanceRecord record, Operation.ResourceCommand command)
    {
        var endsStop = command.Action == ResourceAction.Start && record is { IsStopped: true, RepairNode: not null };
        if (endsStop) record.Failures.Clear();
        if (endsStop || command.Action == ResourceAction.Clear) record.RepairNode = null;
    }

    /// <summary>
    /// A retry that has failed found the disk unused, so this is the moment for a node that has not been tried yet. If there is none, the
    /// repair begins again in the same step.
    /// </summary>
    public static void OnEnded(InstanceEntry entry, NodeId node, Operation.Ended ended)
    {
        if (ended.HasFailed && entry.HasFailedOn(node) && entry is { Record.IsStopped: false, Activity.IsHeld: false })
            entry.Record.RepairNode = null;
    }

    private static NodeId? FindDiskNode(InstanceCatalog catalog, InstanceEntry entry) =>
        ListDisks(catalog, entry).FirstOrDefault(static disk => disk.IsRunning)?.Holder;

    private static IEnumerable<InstanceEntry> ListDisks(InstanceCatalog catalog, InstanceEntry entry) =>
        from member in entry.Instance.FindHead().CollectGroup()
        where member != entry.Instance && IsDisk(catalog[member])
        select catalog[member];

    /// <summary>Any OCF resource may be a disk, unless it is known to be an address.</summary>
    private static bool IsDisk(InstanceEntry entry) => entry.Spec.Capabilities.AwaitsStopAfterFailure
        && !entry.Activity.Traits.Claims.Any(static claim => claim.Kind == ClaimKind.Address);
}
