using Membership.Failover.Activity;
using Membership.Failover.Copies;
using Membership.Failover.Explanation;
using Membership.Failover.Fencing;
using Membership.Failover.Lifecycle;
using Membership.Failover.Outlooks;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Table;

/// <summary>
/// The replicated resource table. It passes each view and operation to the part that it concerns, and then lets placement and the
/// lifecycle take whatever steps have become possible.
/// </summary>
/// <param name="state">The initial state.</param>
/// <param name="configurations">The resources that this node's file has had, by digest.</param>
internal sealed class ResourceTable(TableState state, Dictionary<ulong, IReadOnlyList<ResourceSpec>> configurations)
{
    public ResourceTable()
        : this(new TableState(), [])
    {
    }

    public TableState State => state;

    /// <summary>The number of steps that the last placement took. All members wait for it while the token is held.</summary>
    public long PlacementSteps { get; private set; }

    /// <summary>The current log position. Set before each operation and event.</summary>
    public LogPosition Position
    {
        get => Activity.Position;
        set => Activity.Position = value;
    }

    /// <summary>
    /// The quorum state. A change within a view reaches the members at different positions, so no decision may read it then.
    /// </summary>
    public QuorumState? Quorum { get; set; }

    /// <summary>True if the table has neither resources nor standby nodes.</summary>
    public bool IsUnused => Catalog.Entries.Count == 0 && state.Standby.Count == 0;

    /// <summary>The members of the last primary view, in ascending order.</summary>
    public IReadOnlyCollection<NodeId> Members => state.Members.Keys;

    /// <summary>The absent nodes that are known not to act: confirmed down, fenced or cleanly departed.</summary>
    public IReadOnlyCollection<NodeId> AccountedFor => Nodes.Departures.Count == 0
        ? Nodes.ConfirmedDown
        : [.. Nodes.ConfirmedDown.Union(Nodes.Departures.Keys.Where(Nodes.IsAccountedFor))];

    /// <summary>The absent nodes that must stay off until they can reach the others.</summary>
    public IReadOnlyCollection<NodeId> PermanentlyDown => Nodes.PermanentlyDown;

    /// <summary>The fencing decisions.</summary>
    public FencingPolicy Fencing => state.CreateFencingPolicy(Quorum);

    /// <summary>The position of the last change that waits for disks in this view; the default value if there is none.</summary>
    public LogPosition LastAwaitedPosition => Activity.Disks.LastAwaited;

    /// <summary>True if absent nodes could be quorate without any member.</summary>
    public bool CanAbsentNodesAct => DiskAcknowledgements.CanAbsentNodesAct(Nodes, Quorum);

    /// <summary>True if absent nodes could start the resources of a member during its restart lease.</summary>
    public bool CouldRestartBeIgnored => CanAbsentNodesAct && !DiskAcknowledgements.DoesPeerNeedProof(Quorum) && !DoesRestartNeedWitness;

    /// <inheritdoc cref="DiskAcknowledgements.DoOthersNeedWitness"/>
    public bool DoesRestartNeedWitness => DiskAcknowledgements.DoOthersNeedWitness(Nodes, Quorum);

    /// <summary>The nodes whose resources keep running without a daemon.</summary>
    public IReadOnlyDictionary<NodeId, RestartLease> RestartLeases => Nodes.RestartLeases;

    /// <summary>The number of connectivity reports in this view, if the latest has not been applied yet; otherwise null.</summary>
    public uint? PendingConnectivityReports => state.HasPendingConnectivity ? state.ConnectivityReports : null;

    private InstanceCatalog Catalog => state.Catalog;

    private ActivityTable Activity => state.Activity;

    private NodeEvidence Nodes => state.Nodes;

    private FencingSteps FencingSteps => new(state.Fencing, Activity, state);

    private bool AreAllFilesActive => state.Members.Values.All(member => member.Digest == state.Digest);

    public bool IsMember(NodeId node) => Nodes.IsMember(node);

    /// <summary>Returns the id of a node's current absence.</summary>
    public ulong GetAbsenceId(NodeId node) => Nodes.Absences.Of(node);

    /// <summary>Makes the resources of this node's file known. They become active once all members report the same digest.</summary>
    public void AddConfiguration(ulong digest, IReadOnlyList<ResourceSpec> resources)
    {
        configurations[digest] = resources;

        // The claims are derived now, because all members wait for the activation.
        foreach (var spec in resources) spec.ListClaims();
    }

    public bool HasConfiguration(ulong digest) => configurations.ContainsKey(digest);

    /// <summary>Starts a primary view. The members are in ascending order.</summary>
    public void BeginView(
        LogPosition position, IReadOnlyList<ReportingMember> members, bool earlierLeasesExpired,
        uint protocolVersion = ProtocolVersions.Newest)
    {
        List<RecordedCommand> otherCommands = [.. members.Where(MayHaveAcknowledgedAlone).SelectMany(static each => each.Report.Commands)];
        var reconciliation = ViewReconciliation.Install(Activity, new ViewStart(position, members, earlierLeasesExpired)
        {
            ConfiguredNodes = [.. Quorum?.Members.Select(static member => member.Node) ?? []],
            NodesQuorateAlone = Quorum?.NodesQuorateAlone ?? [],
            PossiblyActiveAbsentNodes = Quorum?.PossiblyActiveAbsentNodes ?? [],
        });
        SetProtocolVersion(protocolVersion);
        state.Members.Clear();
        foreach (var (node, _, report) in members)
            state.Members[node] = new MemberStatus(report.Digest, report.IsLeaving, report.FailedProbes) { Attributes = report.Attributes }
                .WithReportsApplied()
                .WithNotReady(report.NotReady);
        state.EndingQuorum.Clear();
        state.EndingQuorum.UnionWith(from member in members where member.Report.EndsQuorum select member.Node);
        (state.ConnectivityReports, state.HasPendingConnectivity) = (0, false);
        state.History.BeginView(Nodes);
        state.TableHolders = [.. Nodes.AllNodes.Union(Quorum?.NodesQuorateAlone ?? []).Union(state.History.UnknownFrom)];
        foreach (var command in state.History.Merge(otherCommands)) new OperationDispatcher(state).ApplyMerged(command);
        ActivateAgreedConfiguration();
        reconciliation.ApplyReports();
        Catalog.CopyTable.BeginView(position, members);
        if (Catalog.CopyTable.Records.Count > 0 || state.History.Commands.Count > 0) Activity.Disks.Await(position);
        FencingSteps.BeginView(members);
        foreach (var entry in Catalog.Entries) InstanceEvents.OnViewBegan(Catalog, entry);
        Advance();
    }

    /// <summary>All members call this at the same position, which may be within a view.</summary>
    public void SetProtocolVersion(uint protocolVersion) => Activity.ProtocolVersion = protocolVersion;

    public void OnEarlierLeasesExpired()
    {
        AbsenceEvidence.OnClear(Activity);
        FencingSteps.OnLeasesExpired();
        Advance();
    }

    public void OnIndefinitePartition()
    {
        AbsenceEvidence.OnParted(Activity);
        Advance();
    }

    public void Apply(NodeId sender, Operation operation)
    {
        if (!Nodes.IsMember(sender) || operation is Operation.TimeLeft or Operation.Failing or Operation.Resumed) return;
        foreach (var part in operation.ListParts()) new OperationDispatcher(state).Apply(sender, part);
        if (operation is Operation.ServerReport or Operation.ReplayReported) return;
        if (operation is Operation.ConfigurationRead) ActivateAgreedConfiguration();
        if (operation is Operation.Stored or Operation.ConfigurationRead) ForgetStoredCommands();
        Advance();
    }

    /// <summary>Takes every step that is possible now.</summary>
    public void Advance()
    {
        UpdateEvacuation();
        PlacementSteps = Transitions.Advance(Catalog, state.GetCandidates());

        // A member's file may still have a resource that the adopted table has never had.
        if (AreAllFilesActive) Catalog.CopyTable.RemoveUnknown(name => Catalog.Find(name) is { Spec.IsPrimaryRole: true });
    }

    /// <summary>Activates the configuration that all members have in their files. Until they agree, the active one stays.</summary>
    public void ActivateAgreedConfiguration()
    {
        var digest = state.Members.Values.First().Digest;
        if (digest == state.Digest || state.Members.Values.Any(member => member.Digest != digest)) return;
        if (digest == MemberReport.WithheldDigest) return;
        state.Digest = digest;
        var waiting = state.History.ListUnconfigured(Catalog);
        Catalog.Configure(configurations[digest]);   // this node has reported that digest too

        // The commands for an instance end with it, so that a later one with the same name does not get them.
        state.History.Forget(state.History.ListUnconfigured(Catalog).Except(waiting));
        foreach (var command in waiting) new OperationDispatcher(state).ApplyMerged(command);
        state.History.Forget(waiting.Where(static each => each.Command is Operation.ResourceCommand { Action: ResourceAction.Move }));
    }

    /// <summary>Returns all instances in table order, as they concern one node.</summary>
    public IEnumerable<InstanceView> GetInstances(NodeId node) => Catalog.Entries.Select(entry => CreateView(entry, node));

    /// <summary>Returns an instance as it concerns one node, or null if the table does not have it.</summary>
    public InstanceView? FindInstance(string name, NodeId node) => Catalog.Find(name) is { } entry ? CreateView(entry, node) : null;

    /// <summary>Returns the instances that a node leaves running when it stops: those on hold, and those on which they stand.</summary>
    public HashSet<string> ListKeptForHolds(NodeId node)
    {
        var graph = new DependencyGraph(Catalog);
        var held = Catalog.Entries.Where(static entry => entry.Activity is { IsHeld: true, IsBeingAbandoned: false }).ToList();

        // Until a restarted daemon is in a primary view, its table has only lost grants, which pin nothing.
        var supports = held.Where(entry => entry.Activity.HasDoubt(node, DoubtCause.LostGrant))
            .SelectMany(entry => graph.CollectSupports(entry, node, EdgeKind.Follows));
        return [.. held.Concat(graph.FindPins().Keys).Concat(supports).Select(static entry => entry.Name)];
    }

    /// <summary>Returns the instances that stand directly on an instance if they run on the node.</summary>
    public IEnumerable<string> ListDependents(string name, NodeId node) =>
        Catalog.Find(name) is { } entry
            ? new DependencyGraph(Catalog).ListDependents(entry, node).Select(static edge => edge.Other.Name)
            : [];

    /// <summary>Returns the instances that must be killed on a node, because they or their storage have been taken over.</summary>
    /// <remarks>The others have nothing to kill, or have data of their own and step down by their own rules.</remarks>
    public IEnumerable<string> ListSuperseded(NodeId node) =>
        from entry in Catalog.Entries
        where entry.Activity.FindGrant(node) is { IsSuperseded: true }
        from each in entry.Spec is { Exclusive: true, MayBeMount: true }
            ? new DependencyGraph(Catalog).CollectDependents(entry, node, EdgeKind.Uses)
            : [entry]
        where each.Spec is { ServesBothPartitions: false, Replication: null } and ({ Capabilities.IsService: true } or { MayBeMount: true })
        select each.Name;

    /// <summary>Returns the members of an instance's set that precede it.</summary>
    public IEnumerable<ResourceSpec> ListEarlierMembersOfSet(string name) =>
        Catalog.Find(name)?.Instance.Leader?.Set.TakeWhile(member => member.Name != name).Select(static member => member.Spec) ?? [];

    /// <inheritdoc cref="InstanceEntry.IsCurrentHolder"/>
    public bool IsCurrentHolder(string name, NodeId node, ulong number) => Catalog.Find(name)?.IsCurrentHolder(node, number) == true;

    /// <inheritdoc cref="MountOrder.ListMounts"/>
    public IEnumerable<ResourceSpec> ListMounts(string name, NodeId node) =>
        Catalog.Find(name) is { } entry ? new MountOrder(Catalog).ListMounts(entry, node).Select(static mount => mount.Spec) : [];

    /// <summary>Returns true if the instance has to stop on the node so that a mount can start.</summary>
    public bool BlocksMount(string name, NodeId node) =>
        Catalog.Find(name) is { } entry && new MountOrder(Catalog).FindUsersToStop().Contains((entry, node));

    /// <inheritdoc cref="MountOrder.ListUsers"/>
    public IEnumerable<ResourceSpec> ListUsers(string name, NodeId node) =>
        Catalog.Find(name) is { } entry ? new MountOrder(Catalog).ListUsers(entry, node).Select(static user => user.Spec) : [];

    /// <summary>Returns true if every quorum that can form without this node includes a disk that has the given position.</summary>
    public bool IsDurable(NodeId node, LogPosition position) => Activity.Disks.GetAwaitedDisks(Nodes, Quorum, node, position).Count == 0;

    /// <summary>Returns true if every node that could start the instance knows of the terms that were set at this position.</summary>
    /// <remarks>A partition that does not know an exclusive grant waits for its node anyway, as does the other node of a pair.</remarks>
    public bool AreTermsDurable(NodeId node, ResourceSpec spec, LogPosition position) =>
        IsDurable(node, position) && (spec.Exclusive || Quorum?.IsTwoNode == true || !CanAbsentNodesAct);

    /// <summary>Returns the longest grace of each node's lost grants that wait for nothing else.</summary>
    public SortedDictionary<NodeId, TimeSpan> GetAwaitedGraces()
    {
        SortedDictionary<NodeId, TimeSpan> graces = [];
        foreach (var doubt in Activity.Instances.SelectMany(static instance => instance.Doubts))
        {
            if (doubt.Terms.Kind == LeaseExpiryKind.Awaited && doubt.Terms.Grace >= graces.GetValueOrDefault(doubt.Node))
                graces[doubt.Node] = doubt.Terms.Grace;
        }

        return graces;
    }

    /// <summary>Returns true if every quorum that could start this node's resources has its restart lease on disk.</summary>
    public bool IsRestartAcknowledged(NodeId node) => Activity.Disks.IsRestartLeaseStored(Nodes, Quorum, node);

    /// <summary>Returns the incarnation whose restart lease this member's current daemon must end, or null if there is none.</summary>
    public ulong? FindRestartLeaseToEnd(NodeId node) =>
        Nodes.RestartLeases.TryGetValue(node, out var lease) && Nodes.IsMember(node) && Nodes.Keepers[node].Incarnation != lease.Incarnation
            ? lease.Incarnation
            : null;

    /// <summary>Returns the value of <see cref="MemberReport.MayHave"/> for a node.</summary>
    public IReadOnlyList<string> ListResourcesOutlastingLease(NodeId node) => TableMemories.GetGrantedTo(Activity, node);

    /// <summary>Returns the value of <see cref="MemberReport.Memory"/>.</summary>
    public TableMemory GetMemory() => TableMemories.Collect(Activity);

    /// <summary>Returns the value of <see cref="MemberReport.Extensions"/> for a node.</summary>
    public LeaseExtensions GetLeaseExtensions(NodeId node) => LeaseExtensions.Collect(Activity, node);

    /// <summary>Returns the value of <see cref="MemberReport.Records"/> for a node.</summary>
    public IReadOnlyList<RememberedRecord> RememberRecords(NodeId node) => Catalog.CopyTable.Remember(node);

    /// <summary>Returns the copies of a resource with roles, or null if the table has no such resource.</summary>
    public CopySet? FindCopySet(string name) =>
        Catalog.Find(name) is { } role && CopySets.Describe(Catalog, role, Quorum) is { } set
            ? set with { AwaitsPreparation = Switchover.AwaitsPreparation(Catalog, role) }
            : null;

    /// <inheritdoc cref="StopRule.IsStuckInClusterStop"/>
    public bool IsStuckInClusterStop(string name) =>
        state.EndingQuorum.Count > 0 && Catalog.Find(name) is { } entry && new StopRule(Catalog).IsStuckInClusterStop(entry);

    /// <summary>True if an absent node may have a newer record of some resource.</summary>
    public bool IsAnyRecordInDoubt => Catalog.CopyTable.Records.Values.Any(static entry => !entry.IsCurrent);

    /// <summary>Returns true if the record of a resource is on the author's disk and on enough others.</summary>
    public bool IsRecordDurable(string name, NodeId author) =>
        Quorum is { } quorum && Catalog.CopyTable.Records.GetValueOrDefault(name) is { } entry
        && RecordDurability.IsDurable(Activity, quorum, entry, author);

    /// <summary>Returns true if the members are enough to make the record durable.</summary>
    public bool CanStoreRecord(InSyncRecord record) => Quorum is { } quorum && RecordDurability.CanStore(Nodes, quorum, record.Voters);

    /// <summary>Describes the table for a forecast, in which every wait has just begun.</summary>
    public FailoverState Describe(bool isLive) => Describe(isLive, new WaitClock());

    public FailoverState Describe(bool isLive, WaitClock clock) => AbsentNodes.AddTo(BuildState(isLive, clock), state, Quorum);

    private FailoverState BuildState(bool isLive, WaitClock clock) => new StatusBuilder(
        Catalog, state.CreateFencingPolicy(Quorum), Quorum, clock)
    {
        IsLive = isLive,
        LeavingKeepers = [.. state.Members.Where(static member => member.Value.IsKeeperLeaving).Select(static member => member.Key)],
        Members = state.GetCandidates(),
    }.Build() with
    {
        ConfigurationDigest = state.Digest,
        ProtocolVersion = Activity.ProtocolVersion,
        Members = [.. state.Members.Keys],
        Standby = [.. state.Standby],
        NodesWithUnknownCommands = [.. state.History.UnknownFrom],
        Attributes = state.Members.Where(static member => member.Value.Attributes.Count > 0)
            .ToDictionary(static member => member.Key, static member => member.Value.Attributes),
        NodesWithOtherConfiguration = [.. state.Members.Keys.Where(node => state.Members[node].Digest != state.Digest)],
    };

    /// <summary>Copies the table of a primary view for predictions. Returns null if it has no resources.</summary>
    public Forecast? CreateForecast() => Catalog.Entries.Count > 0 ? new Forecast(this) : null;

    public void Write(StateWriter writer) => TableCodec.Write(writer, state, isDurable: false);

    public void WriteDurable(StateWriter writer) => TableCodec.Write(writer, state, isDurable: true);

    public ResourceTable Copy() => new(state.Copy(), new(configurations)) { Quorum = Quorum };

    /// <summary>Returns a table with another state, and with the configurations, position and quorum state of this one.</summary>
    public ResourceTable WithState(TableState other) => new(other, configurations) { Position = Position, Quorum = Quorum };

    /// <summary>
    /// Returns true if the member may have acknowledged a command that this table lacks. What only another member has was never
    /// acknowledged, and must not take effect when that member returns, perhaps weeks later.
    /// </summary>
    private bool MayHaveAcknowledgedAlone(ReportingMember member) =>
        Nodes.WasPrimaryApart(member) || Quorum?.NodesQuorateAlone.Contains(member.Node) == true;

    /// <summary>No history can lack a command that every node has on its disk, so a complete cluster keeps none.</summary>
    private void ForgetStoredCommands()
    {
        var waiting = AreAllFilesActive ? [] : state.History.ListUnconfigured(Catalog);
        state.History.Forget(state.History.Commands.Except(waiting).Where(
            command => Array.TrueForAll(state.TableHolders, node => Activity.Disks.HasStored(node, command.Position))));
    }

    private void UpdateEvacuation()
    {
        state.Fencing.Evacuating.Clear();
        state.Fencing.Evacuating.UnionWith(state.CreateFencingPolicy(quorum: null).FindMembersToEvacuate());
    }

    /// <summary>Other types are left alone, because the status of a script or an agent may describe a thing that all nodes share.</summary>
    private bool IsSurplusUnit(InstanceEntry entry, NodeId node) =>
        Activity.ProtocolVersion >= ProtocolFeatures.UnitGates
        && entry is { Spec: { Exclusive: true, Capabilities.HasGate: true }, Activity: { IsHeld: false, IsRemoved: false } }
        && entry.Spec.MayRunOn(node) && entry.Holder is { } holder && holder != node && entry.Observe(holder) == Observation.Active;

    private InstanceView CreateView(InstanceEntry entry, NodeId node)
    {
        var (activity, own) = (entry.Activity, entry.Activity.FindGrant(node));
        return new InstanceView(entry.Name, entry.Spec, entry.StartNumber)
        {
            Grant = own is { Phase: not GrantPhase.Reserved } grant
                ? new LocalGrant(grant.Number, grant.Phase, MustNotStartYet(activity, grant), grant.IsExclusiveInKeeper)
                {
                    Terms = grant.Terms,
                    ContinuedNumber = grant.ContinuedNumber,
                    IsAbandoned = entry.Record.AbandonedNumber == grant.Number,
                }
                : null,
            IsUnproven = entry.Record.IsUnproven,
            ProvenSettings = entry.Record.ProvenSettings,
            ResolvedClaims = ClaimEvidence.GetResolved(activity, own),
            IsHeld = activity.IsHeld,
            IsRemoved = activity.IsRemoved,
            IsRunning = entry.IsRunning,
            HasFailures = entry.Record.Failures.Count > 0,
            HasFailuresHere = entry.Record.Failures.ContainsKey(node),
            HasFailedEverywhere = entry.Wish.HasFailed,
            IsUnderRepair = entry.Record.RepairNode is not null,
            MayFailBack = entry.IsRunning && entry.Holder == node && InstanceEvents.MayFailBack(Nodes, entry),
            IsUnmanagedHere = activity.HasDoubt(node, DoubtCause.Unmanaged),
            IsSurplusHere = activity.HasDoubt(node, DoubtCause.Unmanaged) && IsSurplusUnit(entry, node),
            ProbeWantedFrom = ProbeEvidence.GetProbeWantedFrom(Activity, activity, node),
            AwaitsSurplusProbe = DefaultProtection.AwaitsProbe(entry, node),
        };
    }

    /// <summary>A grant is carried out only once enough disks have it, and only for the definition that the safety rule saw.</summary>
    private bool MustNotStartYet(InstanceActivity activity, in Grant grant) =>
        grant.Phase == GrantPhase.Starting
        && ((activity.IsRemoved && grant.ContinuedNumber == 0) || activity.IsOutdated(grant)
            || Activity.Disks.GetAwaitedDisks(Nodes, Quorum, activity, grant).Count > 0);
}
