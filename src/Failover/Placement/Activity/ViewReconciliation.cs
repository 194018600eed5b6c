using Membership.Links;

namespace Membership.Failover.Activity;

/// <summary>
/// Brings the newest table in line with a new view. A member's keeper decides about that member; the table decides about absent nodes.
/// </summary>
/// <remarks>Call <see cref="Install"/>, then apply any new configuration, then call <see cref="ApplyReports"/>.</remarks>
internal sealed class ViewReconciliation
{
    private readonly ActivityTable _table;
    private readonly ViewStart _view;
    private readonly List<ReportingMember> _fromOtherPartitions;
    private readonly NodeId[] _previousMembers;

    private ViewReconciliation(ActivityTable table, ViewStart view)
    {
        (_table, _view, _fromOtherPartitions) = (table, view, [.. view.Members.Where(table.Nodes.WasPrimaryApart)]);
        _previousMembers = [.. table.Nodes.Absences.LastMembers];
    }

    private NodeEvidence Nodes => _table.Nodes;

    private bool IsMerge => _fromOtherPartitions.Count > 0;

    /// <summary>Installs the members of the view.</summary>
    public static ViewReconciliation Install(ActivityTable table, ViewStart view)
    {
        var reconciliation = new ViewReconciliation(table, view);
        (table.Position, table.GrantsInView) = (view.Position, 0);
        reconciliation.OutdateGrantsOfOtherPartitions();
        table.Nodes.InstallView(view, reconciliation.IsMerge);
        table.Disks.Reset();
        reconciliation.UniteRestartLeases();
        foreach (var member in view.Members)
        {
            if (member.Report.IsAwaited) table.Disks.Await(view.Position);

            // A daemon that has announced its restart and is still here needs the disks of this view too.
            if (table.Nodes.RestartLeases.TryGetValue(member.Node, out var lease) && lease.Incarnation == member.Incarnation)
                table.Disks.AwaitRestartLease(member.Node, view.Position);
        }

        return reconciliation;
    }

    /// <summary>Applies the members' reports, and raises the doubts about everything that they do not cover.</summary>
    public void ApplyReports()
    {
        var complete = _view.Members.Where(HasKeeperAnswered).Select(static member => member.Node).ToHashSet();
        var started = _view.Members
            .Where(member => KeeperEvidence.RecordIdentity(_table, member.Node, new(member.Incarnation, member.Report.KeeperSession)))
            .Select(static member => member.Node)
            .ToList();
        var keepsReleases = started.Count == 0 && FollowsOnlyDepartures();
        var held = _view.Members.SelectMany(static member => member.Report.Held).ToLookup(static resource => resource.Name);
        UniteClaims();
        UniteExtendedGrants();
        foreach (var instance in _table.Instances)
        {
            instance.IsReleasedInView &= keepsReleases;
            instance.ProbedInView = [];
            ReconcileGrants(instance, [.. held[instance.Name]], complete, started);
            DoubtNodesThatMayHaveActed(instance);
            RequireProbes(instance, started);
            if (IsMerge) DistrustTerms(instance);
        }

        foreach (var member in _view.Members)
        {
            foreach (var instance in Find(member.Report.Unmanaged)) ProbeEvidence.RecordUnmanaged(_table, instance, member.Node);
        }

        foreach (var instance in _table.Instances)
        {
            ProbeEvidence.DropNeedlessDoubts(_table, instance);
            AbsenceEvidence.ExpireLeases(_table, instance);
        }
    }

    /// <summary>
    /// Returns true if the view is the previous one without members that have departed. Those start nothing, and no other view came in
    /// between, so an instance that was released there still has no lease anywhere.
    /// </summary>
    private bool FollowsOnlyDepartures() =>
        !IsMerge && Nodes.PossiblyActive.Count == 0
        && Nodes.Members.Count < _previousMembers.Length && !Nodes.Members.Keys.Except(_previousMembers).Any()
        && _previousMembers.All(node => Nodes.IsMember(node) || Nodes.Departures.ContainsKey(node));

    /// <summary>
    /// A report lists everything on its node only if a keeper has answered that daemon run. Otherwise a frozen keeper's silence would be
    /// read as "nothing runs".
    /// </summary>
    private static bool HasKeeperAnswered(ReportingMember member) =>
        member.Report.KeeperSession > 0 || member.Report.Keeper == KeeperState.Answering;

    /// <summary>
    /// If this table has redefined an instance since the partitions separated, the other partition's grant may be for the earlier
    /// definition although its number is higher.
    /// </summary>
    private void OutdateGrantsOfOtherPartitions()
    {
        foreach (var held in _fromOtherPartitions.SelectMany(static member => member.Report.Held))
        {
            var sharedEra = Nodes.LastSharedEras.GetValueOrDefault(held.Node);
            if (_table.Find(held.Name) is not { } instance || instance.OutdatedThrough >> 32 <= sharedEra) continue;
            instance.OutdatedThrough = Math.Max(instance.OutdatedThrough, held.StartNumber);
            if (instance.Earlier is { } earlier) instance.Earlier = earlier with { OutdatedThrough = null };
        }
    }

    /// <summary>
    /// Adds what the members' own tables knew and the adopted table may not. A member always knows best about itself. Its claims about
    /// other nodes count only after a merge, or a node that was off for a week would bring old grants back.
    /// </summary>
    private void UniteClaims()
    {
        foreach (var member in _view.Members.Where(static member => !HasKeeperAnswered(member)))
        {
            foreach (var instance in Find(member.Report.MayHave)) AddClaimedGrant(instance, member.Node);
        }

        foreach (var claim in _fromOtherPartitions.SelectMany(static member => member.Report.Memory.Claims))
        {
            foreach (var instance in Find(claim.Granted)) AddClaimedGrant(instance, claim.Node);
            foreach (var instance in Find(claim.Unmanaged)) ProbeEvidence.RecordUnmanaged(_table, instance, claim.Node);
        }
    }

    /// <summary>
    /// A claim carries neither the grant's terms nor its exclusivity in the keeper, so the watchdog does not cover it. If this table has
    /// the instance as not exclusive, unlimited terms keep the doubt from ending with the lease. Before terms existed, the flag did that.
    /// </summary>
    private void AddClaimedGrant(InstanceActivity instance, NodeId node)
    {
        if (instance.Traits.IsExclusive)
        {
            if (instance.FindGrant(node) is null) LoseGrant(instance, node, isExclusiveInKeeper: false);
        }
        else if (!TableMemories.ListHolders(_table, instance).Contains(node))
        {
            instance.SetDoubt(new Doubt(node, DoubtCause.LostGrant, _view.Position) { Terms = LeaseExpiryTerms.Unlimited });
        }
    }

    private void UniteRestartLeases()
    {
        foreach (var member in _fromOtherPartitions)
        {
            if (member.Report.Extensions.Restart is { } lease) Nodes.RestartLeases[member.Node] = lease;
        }
    }

    /// <summary>A clear view does not show that these grants have ended, because they last longer than their node's lease.</summary>
    private void UniteExtendedGrants()
    {
        foreach (var member in _fromOtherPartitions.Where(static member => !HasKeeperAnswered(member)))
        {
            foreach (var (name, terms) in member.Report.Extensions.Grants)
            {
                if (_table.Find(name) is not { } instance) continue;
                var lost = instance.FindDoubt(member.Node, DoubtCause.LostGrant) ?? new(member.Node, DoubtCause.LostGrant, _view.Position);
                instance.SetDoubt(lost with { Terms = lost.Terms.Union(terms) });
            }
        }
    }

    private void ReconcileGrants(InstanceActivity instance, List<HeldResource> held, HashSet<NodeId> complete, List<NodeId> started)
    {
        foreach (var grant in instance.Grants.ToList())
        {
            if (held.Exists(resource => resource.Node == grant.Node && resource.StartNumber == grant.Number))
            {
                // Each view hears again whether a stop has failed.
                var phase = grant.IsStopping ? GrantPhase.Stopping : GrantPhase.Starting;
                var hasRun = grant.HasRun && !started.Contains(grant.Node);
                instance.SetGrant(
                    grant with { Phase = phase, GrantedAt = null, HasRun = hasRun, RequestsFencing = false, ContinuedNumber = 0 });
                continue;
            }

            instance.RemoveGrant(grant.Node);
            LoseGrant(instance, grant.Node, grant.IsExclusiveInKeeper, grant.Terms);
        }

        var expected = instance.GetNodesInDoubt(DoubtCause.LostGrant);
        if (instance.Doubts.Count > 0) KeeperEvidence.EndDoubtsOfSilence(instance, complete.Contains);
        foreach (var resource in held.OrderByDescending(static resource => resource.StartNumber))
            KeeperEvidence.Restore(_table, instance, resource, wasExpected: expected.Contains(resource.Node));
    }

    private void LoseGrant(InstanceActivity instance, NodeId node, bool isExclusiveInKeeper, LeaseExpiryTerms terms = default)
    {
        if (instance.HasDoubt(node, DoubtCause.LostGrant)) return;
        instance.SetDoubt(
            new Doubt(node, DoubtCause.LostGrant, _view.Position) { IsExclusiveInKeeper = isExclusiveInKeeper, Terms = terms });
    }

    /// <summary>In the other partition, a keeper may have been given a longer grace or a hold, and so go on feeding its watchdog.</summary>
    private static void DistrustTerms(InstanceActivity instance)
    {
        foreach (var node in instance.GetNodesInDoubt(DoubtCause.LostGrant))
        {
            if (instance.FindDoubt(node, DoubtCause.LostGrant) is { } doubt && (doubt.IsExclusiveInKeeper || doubt.Terms.IsGuarded))
                instance.SetDoubt(doubt with { Terms = LeaseExpiryTerms.Unlimited });
        }
    }

    /// <summary>An absent node may have been primary without this view, unless a member's keeper has held the instance all along.</summary>
    private void DoubtNodesThatMayHaveActed(InstanceActivity instance)
    {
        if (!instance.Traits.IsExclusive || instance.CurrentGrant is { IsSuperseded: false }) return;
        foreach (var node in _view.NodesQuorateAlone.Concat(Nodes.PossiblyActive))
        {
            if (!Nodes.IsMember(node) && !Nodes.IsAccountedFor(node) && instance.Traits.MayRunOn(node))
                instance.SetDoubt(new Doubt(node, DoubtCause.MayHaveActed, _view.Position));
        }
    }

    private void RequireProbes(InstanceActivity instance, List<NodeId> started)
    {
        foreach (var node in started) ProbeEvidence.RequireProbe(_table, instance, node);
        if (!instance.IsHeld && !IsMerge) return;
        foreach (var node in Nodes.AllNodes)
        {
            if (instance.IsHeld) ProbeEvidence.RequireProbeForHold(_table, instance, node);

            // The other partition may have been waiting for a probe on any node, for example after a hold.
            if (IsMerge) ProbeEvidence.RequireProbe(_table, instance, node);
        }
    }

    private IEnumerable<InstanceActivity> Find(IEnumerable<string> names) => names.Select(_table.Find).OfType<InstanceActivity>();
}
