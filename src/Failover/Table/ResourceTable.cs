using Membership.Failover.Activity;
using Membership.Failover.Explanation;
using Membership.Failover.Fencing;
using Membership.Failover.Lifecycle;
using Membership.Failover.Replicas;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Table;

/// <summary>
/// The resource table of protocol version 4. It passes each view and operation to the part that it concerns, and then lets placement and
/// the lifecycle take whatever steps have become possible.
/// </summary>
/// <param name="state">The initial state.</param>
/// <param name="configurations">The resources that this node's file has had, by digest.</param>
internal sealed class ResourceTable(TableState state, Dictionary<ulong, IReadOnlyList<ResourceSpec>> configurations) : IResourceTable
{
    public ResourceTable()
        : this(new TableState(), [])
    {
    }

    public TableState State => state;

    /// <summary>The number of steps that the last placement took. All members wait for it while the token is held.</summary>
    public long PlacementSteps { get; private set; }

    public LogPosition Position
    {
        get => Activity.Position;
        set => Activity.Position = value;
    }

    public QuorumState? Quorum { get; set; }

    public bool IsUnused => Catalog.Entries.Count == 0 && state.Standby.Count == 0;

    public IReadOnlyCollection<NodeId> Members => state.Members.Keys;

    public IReadOnlyCollection<NodeId> AccountedFor => Nodes.Departures.Count == 0
        ? Nodes.ConfirmedDown
        : [.. Nodes.ConfirmedDown.Union(Nodes.Departures.Keys.Where(Nodes.IsAccountedFor))];

    public IReadOnlyCollection<NodeId> PermanentlyDown => Nodes.PermanentlyDown;

    public IFencingTable Fencing => state.CreateFencingPolicy(Quorum);

    public LogPosition LastAwaitedPosition => Activity.Disks.LastAwaited;

    public bool CanAbsentNodesAct => DiskAcknowledgements.CanAbsentNodesAct(Nodes, Quorum);

    public IReadOnlyDictionary<NodeId, RestartLease> RestartLeases => Nodes.RestartLeases;

    public uint? PendingConnectivityReports => state.HasPendingConnectivity ? state.ConnectivityReports : null;

    private InstanceCatalog Catalog => state.Catalog;

    private ActivityTable Activity => state.Activity;

    private NodeEvidence Nodes => state.Nodes;

    private FencingSteps FencingSteps => new(state.Fencing, Activity, state);

    public bool IsMember(NodeId node) => Nodes.IsMember(node);

    public ulong GetAbsenceId(NodeId node) => Nodes.Absences.Of(node);

    public void AddConfiguration(ulong digest, IReadOnlyList<ResourceSpec> resources) => configurations[digest] = resources;

    public bool HasConfiguration(ulong digest) => configurations.ContainsKey(digest);

    public void BeginView(LogPosition position, IReadOnlyList<ReportingMember> members, bool earlierLeasesExpired)
    {
        var reconciliation = ViewReconciliation.Install(Activity, new ViewStart(position, members, earlierLeasesExpired)
        {
            ConfiguredNodes = [.. Quorum?.Members.Select(static member => member.Node) ?? []],
            NodesQuorateAlone = Quorum?.NodesQuorateAlone ?? [],
            PossiblyActiveAbsentNodes = Quorum?.PossiblyActiveAbsentNodes ?? [],
        });
        state.Members.Clear();
        foreach (var (node, _, report) in members)
            state.Members[node] = new MemberStatus(report.Digest, report.IsLeaving, report.FailedProbes) { Attributes = report.Attributes }
                .WithReportsApplied()
                .WithNotReady(report.NotReady);
        (state.ConnectivityReports, state.HasPendingConnectivity) = (0, false);
        ActivateAgreedConfiguration();
        reconciliation.ApplyReports();
        Catalog.Replicas.BeginView(position, members);
        if (Catalog.Replicas.Records.Count > 0) Activity.Disks.Await(position);
        FencingSteps.BeginView(members);
        foreach (var entry in Catalog.Entries) InstanceEvents.OnViewBegan(Nodes, entry);
        Advance();
    }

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
        if (!Nodes.IsMember(sender)) return;
        new OperationDispatcher(state).Apply(sender, operation);
        if (operation is Operation.ServerReport) return;
        if (operation is Operation.ConfigurationRead) ActivateAgreedConfiguration();
        Advance();
    }

    /// <summary>Takes every step that is possible now.</summary>
    public void Advance()
    {
        UpdateEvacuation();
        PlacementSteps = Transitions.Advance(Catalog, state.GetCandidates());

        // A member's file may still have a resource that the adopted table has never had.
        if (state.Members.Values.All(member => member.Digest == state.Digest))
            Catalog.Replicas.RemoveUnknown(name => Catalog.Find(name) is { Spec.IsPrimaryRole: true });
    }

    /// <summary>Computes the wishes without acting on them.</summary>
    public void Plan()
    {
        UpdateEvacuation();
        PlacementSteps = Transitions.Plan(Catalog, state.GetCandidates());
    }

    /// <summary>Activates the configuration that all members have in their files. Until they agree, the active one stays.</summary>
    /// <returns>True if the active configuration has changed.</returns>
    public bool ActivateAgreedConfiguration()
    {
        var digest = state.Members.Values.First().Digest;
        if (digest == state.Digest || state.Members.Values.Any(member => member.Digest != digest)) return false;
        if (digest == MemberReport.WithheldDigest) return false;
        state.Digest = digest;
        Catalog.Configure(configurations[digest]);   // this node has reported that digest too
        return true;
    }

    public IEnumerable<InstanceView> GetInstances(NodeId node) => Catalog.Entries.Select(entry => CreateView(entry, node));

    public InstanceView? FindInstance(string name, NodeId node) => Catalog.Find(name) is { } entry ? CreateView(entry, node) : null;

    public bool IsDurable(NodeId node, LogPosition position) => Activity.Disks.GetAwaitedDisks(Nodes, Quorum, node, position).Count == 0;

    public bool IsRestartAcknowledged(NodeId node) => Activity.Disks.IsRestartLeaseStored(Nodes, Quorum, node);

    public ulong? FindRestartLeaseToEnd(NodeId node) =>
        Nodes.RestartLeases.TryGetValue(node, out var lease) && Nodes.IsMember(node) && Nodes.Keepers[node].Incarnation != lease.Incarnation
            ? lease.Incarnation
            : null;

    public IReadOnlyList<string> GetExclusiveResourcesOn(NodeId node) => TableMemories.GetGrantedTo(Activity, node);

    public TableMemory GetMemory() => TableMemories.Collect(Activity);

    public IReadOnlyList<RememberedRecord> RememberRecords(NodeId node) => Catalog.Replicas.Remember(node);

    public ReplicaSet? FindReplicaSet(string name) => ReplicaSets.Describe(Catalog, Catalog.Find(name), Quorum);

    public bool IsAnyRecordInDoubt => Catalog.Replicas.Records.Values.Any(static entry => !entry.IsCurrent);

    public bool IsRecordDurable(string name, NodeId author) =>
        Quorum is { } quorum && Catalog.Replicas.Records.GetValueOrDefault(name) is { } entry
        && RecordDurability.IsDurable(Activity, quorum, entry, author);

    public bool CanStoreRecord(InSyncRecord record) => Quorum is { } quorum && RecordDurability.CanStore(Nodes, quorum, record.Voters);

    public FailoverState Describe(bool isLive) => new StatusBuilder(Catalog, state.CreateFencingPolicy(Quorum), Quorum)
    {
        IsLive = isLive,
        LeavingKeepers = [.. state.Members.Where(static member => member.Value.IsKeeperLeaving).Select(static member => member.Key)],
        Members = state.GetCandidates(),
    }.Build() with
    {
        ConfigurationDigest = state.Digest,
        Standby = [.. state.Standby],
        Attributes = state.Members.Where(static member => member.Value.Attributes.Count > 0)
            .ToDictionary(static member => member.Key, static member => member.Value.Attributes),
        NodesWithOtherConfiguration = [.. state.Members.Keys.Where(node => state.Members[node].Digest != state.Digest)],
    };

    public Forecast? CreateForecast() => Catalog.Entries.Count > 0 ? new Forecast(this) : null;

    public void Write(StateWriter writer) => TableCodec.Write(writer, state, isDurable: false);

    public void WriteDurable(StateWriter writer) => TableCodec.Write(writer, state, isDurable: true);

    public ResourceTable Copy() => new(state.Copy(), new(configurations)) { Quorum = Quorum };

    private void UpdateEvacuation()
    {
        state.Fencing.Evacuating.Clear();
        state.Fencing.Evacuating.UnionWith(state.CreateFencingPolicy(quorum: null).FindMembersToEvacuate());
    }

    private InstanceView CreateView(InstanceEntry entry, NodeId node)
    {
        var activity = entry.Activity;
        return new InstanceView(entry.Name, entry.Spec, entry.StartNumber)
        {
            Grant = activity.FindGrant(node) is { Phase: not GrantPhase.Reserved } grant
                ? new LocalGrant(grant.Number, grant.Phase, MustNotStartYet(activity, grant), grant.IsExclusiveInKeeper)
                : null,
            IsHeld = activity.IsHeld,
            IsRemoved = activity.IsRemoved,
            IsRunning = entry.IsRunning,
            HasFailures = entry.Record.Failures.Count > 0,
            HasFailuresHere = entry.Record.Failures.ContainsKey(node),
            HasFailedHere = entry.HasFailedOn(node),
            HasFailedEverywhere = entry.Wish.HasFailed,
            MayFailBack = entry.IsRunning && entry.Holder == node && InstanceEvents.MayFailBack(Nodes, entry),
            IsUnmanagedHere = activity.HasDoubt(node, DoubtCause.Unmanaged),
            ProbeWantedFrom = ProbeEvidence.GetProbeWantedFrom(Activity, activity, node),
        };
    }

    /// <summary>A grant is carried out only once enough disks have it, and only for the definition that the safety rule saw.</summary>
    private bool MustNotStartYet(InstanceActivity activity, in Grant grant) =>
        grant.Phase == GrantPhase.Starting
        && (activity.IsRemoved || activity.IsOutdated(grant) || Activity.Disks.GetAwaitedDisks(Nodes, Quorum, activity, grant).Count > 0);
}
