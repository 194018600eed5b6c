using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.Failover.Lifecycle;
using Membership.Failover.Placement;
using Membership.Failover.Table;
using Membership.Links;

namespace Membership.Failover.Legacy;

/// <summary>Converts between the table of protocol versions 0 to 3 and its successor. The conversion starts and stops nothing.</summary>
internal static class LegacyConversion
{
    /// <summary>Returns the equivalent table of protocol version 4. It is a pure function, so all members get the same result.</summary>
    /// <param name="old">The old table, which is not changed.</param>
    /// <param name="isLive">
    /// The old table is in a primary view. Otherwise only its serialized state is used, because a member that adopted it has no other.
    /// </param>
    public static ResourceTable Convert(LegacyResourceTable old, bool isLive)
    {
        var activity = new ActivityTable(ConvertNodes(old)) { Position = old.Now };
        var state = new TableState(new InstanceCatalog(activity), new FencingState(old.Power.Copy())) { Digest = old.Digest };
        state.Standby.UnionWith(old.Standby);
        if (isLive) ConvertView(old, state);
        foreach (var entry in old.Entries) activity.Add(ConvertActivity(old, entry, activity, isLive));
        state.Catalog.Load([.. old.Entries.Select(static entry => (entry.Spec, ConvertRecord(entry)))]);

        // The old table recorded the beginning of an orderly stop, whether or not everything then stopped.
        foreach (var (node, record) in state.Fencing.Records.Nodes)
            record.HasLeftCleanly &= !state.Nodes.IsMember(node)
                && !old.Entries.Any(entry => entry.Holder == node || entry.LostWith.Contains(node));

        var table = new ResourceTable(state, []) { Quorum = old.Verdict };
        if (!isLive) return table;
        foreach (var entry in old.Entries) ConvertViewState(old, entry, state);
        table.Plan();
        return table;
    }

    /// <summary>
    /// Returns an old table with the operator's settings, in which everything that may be running somewhere counts as lost.
    /// </summary>
    public static LegacyTableAdapter Revert(TableState state)
    {
        List<LegacyResourceEntry> entries = [];
        foreach (var entry in state.Catalog.Entries)
        {
            var (activity, record) = (entry.Activity, entry.Record);
            var old = new LegacyResourceEntry(entry.Spec)
            {
                IsRemoved = activity.IsRemoved,
                IsNew = activity.IsNew && activity.Traits.IsExclusive,
                IsHandsOff = activity.IsHeld,
                IsStopped = record.IsStopped,
                MovedTo = record.MovedTo,
            };
            var doubts = activity.Traits.IsExclusive ? activity.Doubts.Where(static doubt => doubt.Cause != DoubtCause.NotProbed) : [];
            old.LostWith.UnionWith(ActivityCodec.GetDurableGrants(state.Nodes, activity).Concat(doubts).Select(static doubt => doubt.Node));
            entries.Add(old);
        }

        var records = state.Fencing.Records.Copy();
        foreach (var (_, record) in records.Nodes) record.LastResult = default;
        var adapter = new LegacyTableAdapter();
        adapter.Table.Restore(state.Digest, state.Standby, state.Nodes, records, entries);
        return adapter;
    }

    private static NodeEvidence ConvertNodes(LegacyResourceTable old)
    {
        var nodes = new NodeEvidence { Absences = old.Absences.Copy() };
        nodes.ConfirmedDown.UnionWith(old.ConfirmedDown);
        nodes.PermanentlyDown.UnionWith(old.GoneForGood);
        foreach (var (node, lease) in old.WhoIsAway) nodes.RestartLeases.Add(node, lease);
        nodes.HaveHadGrants.UnionWith(old.Entries.SelectMany(static entry => entry.LostWith));
        nodes.HaveHadGrants.UnionWith(old.Entries.Select(static entry => entry.Holder).OfType<NodeId>());
        return nodes;
    }

    private static void ConvertView(LegacyResourceTable old, TableState state)
    {
        var (activity, nodes) = (state.Activity, state.Nodes);
        (nodes.ViewBeganAt, activity.GrantsInView, nodes.IsParted) = old.View;
        (nodes.IsClear, state.ConnectivityReports, state.HasPendingConnectivity) = (old.IsClear, old.ProbeNews, old.HasProbeNews);
        foreach (var (node, facts) in old.Members)
        {
            nodes.Members.Add(node, facts.Keeper);
            nodes.AllNodes.Add(node);
            nodes.Keepers.Add(node, new KeeperIdentity(facts.Incarnation, 0));
            nodes.LastSharedEras.Add(node, nodes.ViewBeganAt.Era);
            state.Members.Add(
                node, new MemberStatus(facts.Digest, facts.IsLeaving, [.. old.AppliedFailedProbes[node].Order(StringComparer.Ordinal)])
                {
                    ReportedFailedProbes = facts.FailedProbes,
                    IsKeeperLeaving = facts.IsKeeperLeaving,
                });
            state.Fencing.Capabilities.Add(node, facts.Capabilities);
            if (facts.LocksWait) state.Fencing.LockWaiters.Add(node);
        }

        // A new cluster switches straight from version 0, which tracks no absences and whose confirmations name none.
        if (nodes.Absences.AreUnknown)
        {
            nodes.ConfirmedDown.IntersectWith(nodes.PermanentlyDown);
            nodes.Absences.Begin(nodes.ViewBeganAt.Era, nodes.Members.Keys);
        }

        // The old table did not record past owners, so any member with a keeper may have been one.
        if (old.Entries.Any(static entry => entry.StartNumber > 0))
            nodes.HaveHadGrants.UnionWith(old.Members.Keys.Where(nodes.IsAnswering));
        foreach (var (node, position) in old.StoredPositions) activity.Disks.OnStored(node, position);
        foreach (var (node, position) in old.RestartAnnouncements) activity.Disks.AwaitRestartLease(node, position);
        activity.Disks.Await(old.LastAwaited);
    }

    /// <summary>The owner and a promise become grants, and every node that the resource was lost with gets a lost grant.</summary>
    private static InstanceActivity ConvertActivity(LegacyResourceTable old, LegacyResourceEntry entry, ActivityTable table, bool isLive)
    {
        var isExclusive = entry.Spec.Exclusive;
        var instance = new InstanceActivity(entry.Spec.Name, InstanceCatalog.GetTraits(entry.Spec))
        {
            IsHeld = entry.IsHandsOff,
            IsRemoved = entry.IsRemoved,
            IsNew = entry.IsNew,
            IsReleasedInView = isLive && entry.IsFree,
            LastGrantNumber = entry.StartNumber,
        };
        if (entry.StartedAs.Length > 0 && entry.StartedAs != entry.StartText)
            instance.OutdatedThrough = Math.Max(entry.StartNumber, table.LastNumberInView);
        if (entry.Holder is { } holder)
        {
            instance.SetGrant(new Grant(holder, entry.StartNumber, ConvertPhase(entry), isExclusive)
            {
                // A start that the old table found in a report has reached its keeper, and was given in an earlier view if at all.
                GrantedAt = isLive && !table.Nodes.ViewBeganAt.IsAfter(entry.GivenAt) ? entry.GivenAt : null,
                HasRun = entry.LegacyPhase == LegacyPhase.Running,
            });
        }

        foreach (var node in entry.LostWith)
        {
            // Without a restart lease, the old table kept a lost node only for a resource that was exclusive when it was lost.
            var wasExclusive = isExclusive || !old.WhoIsAway.ContainsKey(node);
            instance.SetDoubt(new Doubt(node, DoubtCause.LostGrant, default) { IsExclusiveInKeeper = wasExclusive });
        }

        return instance;
    }

    private static GrantPhase ConvertPhase(LegacyResourceEntry entry) => entry.LegacyPhase switch
    {
        LegacyPhase.Starting => GrantPhase.Starting,
        LegacyPhase.Running => GrantPhase.Running,
        LegacyPhase.Stopping => GrantPhase.Stopping,
        _ => GrantPhase.Reserved,
    };

    /// <summary>The old table kept the reason for a placement as a sentence, which cannot become a code.</summary>
    private static InstanceRecord ConvertRecord(LegacyResourceEntry entry)
    {
        var record = new InstanceRecord
        {
            IsStopped = entry.IsStopped,
            MovedTo = entry.MovedTo,
            IsFailbackDue = entry.IsFailbackDue,
            PlacedBy = PlacementCause.AlreadyRunning,
        };
        foreach (var (node, failure) in entry.Failures) record.Failures.Add(node, failure);
        return record;
    }

    /// <summary>Carries over troubles and unmanaged copies. The old table did not record what was probed, so all is probed again.</summary>
    private static void ConvertViewState(LegacyResourceTable old, LegacyResourceEntry entry, TableState state)
    {
        var converted = state.Catalog.Find(entry.Spec.Name)!;   // not null: each entry was converted
        if (entry is { Trouble: { } trouble, Owner: { } troubled }) InstanceEvents.OnTroubled(converted, troubled, trouble);
        if (entry is { CannotEnd: true, Owner: { } owner })
            KeeperEvidence.OnStopFailed(converted.Activity, owner, entry.StartNumber, requestsFencing: true);
        foreach (var node in old.Beside(entry)) ProbeEvidence.RecordUnmanaged(state.Activity, converted.Activity, node);
        foreach (var node in old.Members.Keys) ProbeEvidence.RequireProbe(state.Activity, converted.Activity, node);
    }
}
