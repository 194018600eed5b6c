using Membership.Failover.Activity;
using Membership.Failover.Copies;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Lifecycle;

/// <summary>Builds the snapshot of a resource with roles from the table, and applies the operations on it.</summary>
internal static class CopySets
{
    /// <summary>Returns the snapshot for a primary role, or null for any other instance.</summary>
    /// <param name="quorum">Null for a replicated decision, which must not read <see cref="CopySet.CanStoreRecord"/>.</param>
    public static CopySet? Describe(InstanceCatalog catalog, InstanceEntry? role, QuorumState? quorum = null)
    {
        if (role is not { Spec.IsPrimaryRole: true }) return null;
        var (nodes, table) = (catalog.Activity.Nodes, catalog.CopyTable);
        var entry = table.Records.GetValueOrDefault(role.Name);
        return new CopySet(
            role.Spec, [.. ListCopies(catalog, role).Select(copy => DescribeCopy(catalog, copy))], entry?.Record,
            entry is { IsCurrent: true })
        {
            Primary = role.Activity.ActiveGrant is { } grant
                ? new PrimaryGrant(grant.Node, grant.Number, role.IsRunning, grant.IsStopping)
                : null,
            Positions = role.Holder is { } holder ? table.Positions.GetValueOrDefault(holder, []) : [],
            Request = table.Requests.GetValueOrDefault(role.Name),
            Transition = table.Transitions.GetValueOrDefault(role.Name),
            Unheard = entry is { IsCurrent: false }
                ? [.. entry.Record.Authors.Where(node => !nodes.IsMember(node) || entry.Forgetful.Contains(node))]
                : [],
            Heirs = entry?.Heirs ?? [],
            PrefersLongestLog = role.Spec.Capabilities.MarksBranch && catalog.Activity.ProtocolVersion >= ProtocolFeatures.LongestLog,
            CanStoreRecord = entry is not null && quorum is not null && RecordDurability.CanStore(nodes, quorum, entry.Record.Voters),
        };
    }

    /// <summary>Returns the copies of a primary role, in table order. A removed copy counts only if the role is removed too.</summary>
    public static IEnumerable<InstanceEntry> ListCopies(InstanceCatalog catalog, InstanceEntry role) =>
        role.Instance.RequiredClones.Where(clone => clone.Name == role.Name)
            .SelectMany(static clone => clone.Copies)
            .Select(copy => catalog[copy])
            .Where(copy => copy.Activity.IsRemoved == role.Activity.IsRemoved);

    /// <summary>Returns true for a copy that has failed lately, and for whose data no in-sync set vouches.</summary>
    public static bool MayHaveLostData(InstanceEntry copy) =>
        (copy.Record.Failures.Count > 0 || copy.AwaitsStopAfterFailure)
        && copy.Spec is { Replication: not null, Capabilities.KeepsInSyncSet: false };

    /// <summary>Applies an operation on a resource with roles. Returns false if it is of another kind or the resource is unknown.</summary>
    public static bool Apply(InstanceCatalog catalog, NodeId sender, Operation operation)
    {
        var table = catalog.CopyTable;
        switch (operation)
        {
            case Operation.CopiesReported copies: table.Reports[sender] = copies.Reports; break;
            case Operation.ReplayReported replay: table.Positions[sender] = replay.Positions; break;
            case Operation.WitnessHistory history: table.OnWitnessHistory(sender, history.LastGrantWithoutSender); break;
            case Operation.RecordProposed proposal when Describe(catalog, catalog.Find(proposal.Name)) is { } set:
                if (!MayReplaceRecord(set, sender, proposal.Record)) break;
                table.SetRecord(proposal.Name, proposal.Record, catalog.Activity.Position);
                catalog.Activity.Disks.Await(catalog.Activity.Position);
                break;
            case Operation.Promote { StayedDown.Count: > 0 } stated when Describe(catalog, catalog.Find(stated.Name)) is { } set:
                if (BranchRule.CheckStatement(set, stated.Node, stated.StayedDown) is null)
                    table.Requests[stated.Name] = BranchRule.CreateContinuation(set, stated.Node, CreateSalt(catalog.Activity, sender));
                break;
            case Operation.Promote promote when Describe(catalog, catalog.Find(promote.Name)) is { } set:
                if (BranchRule.CheckPromotion(set, promote.Node, promote.MayLoseWrites) is null)
                    table.Requests[promote.Name] =
                        BranchRule.CreateRequest(set, promote.Node, promote.MayLoseWrites, CreateSalt(catalog.Activity, sender));
                break;
            case Operation.ClaimFailed failed when table.Requests.GetValueOrDefault(failed.Name)?.Branch == failed.Branch:
                table.Requests.Remove(failed.Name);
                break;
            case Operation.Notified notified: RoleTransitions.OnNotified(table, sender, notified); break;
            default: return false;
        }

        return true;
    }

    /// <summary>Drops the promotions that cannot complete, so that none takes effect long after the operator has given up.</summary>
    public static void DropStaleRequests(InstanceCatalog catalog)
    {
        if (catalog.CopyTable.Requests.Count == 0) return;
        foreach (var (name, request) in catalog.CopyTable.Requests.ToList())
        {
            var isAlive = Describe(catalog, catalog.Find(name)) is { } set && !(set.Record?.Branch >= request.Branch)
                && request.Claimants.All(node =>
                    catalog.Activity.Nodes.IsMember(node)
                        && (set.FindCopy(node)?.Report is not null || !set.Spec.Capabilities.KeepsInSyncSet));
            if (!isAlive) catalog.CopyTable.Requests.Remove(name);
        }
    }

    private static bool MayReplaceRecord(CopySet set, NodeId sender, InSyncRecord next)
    {
        if (set.Request is { } request) return sender == request.Node && next.Branch == request.Branch;
        if (set.Record is not { } record) return !set.Spec.Capabilities.KeepsInSyncSet && set.Copies.All(static copy => copy.IsReachable);
        if (!set.IsCurrent || (next.Branch, next.Version) != (record.Branch, record.Version)) return false;
        if (!set.Spec.Capabilities.KeepsInSyncSet) return record.Authors.Contains(sender) || next.Authors.Contains(sender);
        return set.Primary is { } primary && (primary.Node, primary.StartNumber) == (sender, next.RoleStart)
            && next.InSync.Any(copy => copy.Node == sender && record.InSync.Contains(copy));
    }

    private static DataCopy DescribeCopy(InstanceCatalog catalog, InstanceEntry copy)
    {
        var (node, nodes) = (copy.Spec.Only[0], catalog.Activity.Nodes);
        var grant = copy.Activity.FindGrant(node);
        var report = catalog.CopyTable.Reports.GetValueOrDefault(node)
            ?.FirstOrDefault(each => each.Name == copy.Spec.CopyOf && each.StartNumber == grant?.Number);
        return new DataCopy(node, nodes.IsMember(node) || nodes.IsRestarting(node), grant is { IsStopping: true }, report)
        {
            IsStarted = grant is not null,
            MayHaveLostData = MayHaveLostData(copy),
            IsGoingDown = grant is { IsStopping: true } || copy.Record.Trouble is { Trouble: Trouble.Stopping or Trouble.Stuck },
        };
    }

    /// <summary>Incarnations are random, so two partitions get different values even at the same log position.</summary>
    private static ulong CreateSalt(ActivityTable activity, NodeId sender)
    {
        const ulong GoldenRatio = 0x9E3779B97F4A7C15;
        return (activity.Nodes.Keepers[sender].Incarnation + (activity.Position.Era << 32) + activity.Position.Step) * GoldenRatio;
    }
}
