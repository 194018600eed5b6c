using Membership.Failover.Fencing;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Legacy;

/// <summary>Presents the table of protocol versions 0 to 3 through the interfaces that <see cref="FailoverNode"/> uses.</summary>
internal sealed class LegacyTableAdapter : IResourceTable, IFencingTable
{
    public LegacyResourceTable Table { get; } = new();

    public LogPosition Position { get => Table.Now; set => Table.Now = value; }

    public QuorumState? Quorum { get => Table.Verdict; set => Table.Verdict = value; }

    public bool IsUnused => Table.IsUnused;

    public IReadOnlyCollection<NodeId> Members => Table.Members.Keys;

    public IReadOnlyCollection<NodeId> AccountedFor => Table.ConfirmedDown;

    public IReadOnlyCollection<NodeId> PermanentlyDown => Table.GoneForGood;

    public IFencingTable Fencing => this;

    public LogPosition LastAwaitedPosition => Table.LastAwaited;

    public bool CanAbsentNodesAct => Table.CanAbsentAct;

    public IReadOnlyDictionary<NodeId, RestartLease> RestartLeases => Table.WhoIsAway;

    public uint? PendingConnectivityReports => Table.HasProbeNews ? Table.ProbeNews : null;

    public FencingRecords Records => Table.Power;

    public bool IsMember(NodeId node) => Table.Members.ContainsKey(node);

    public ulong GetAbsenceId(NodeId node) => Table.MissingSince(node);

    public void AddConfiguration(ulong digest, IReadOnlyList<ResourceSpec> resources) => Table.Know(digest, resources);

    public void BeginView(LogPosition position, IReadOnlyList<ReportingMember> members, bool earlierLeasesExpired)
    {
        SortedDictionary<NodeId, MemberFacts> facts = [];
        foreach (var member in members) facts[member.Node] = ToFacts(member, members);
        Table.BeginView(position, facts, [.. members.SelectMany(static member => member.Report.Held)], earlierLeasesExpired);
        if (members.Any(static member => member.Report.IsAwaited)) Table.AwaitDisks();
    }

    public void OnEarlierLeasesExpired() => Table.Cleared();

    public void OnIndefinitePartition() => Table.Parted();

    public void Apply(NodeId sender, Operation operation) => Table.Apply(sender, operation);

    public IEnumerable<InstanceView> GetInstances(NodeId node) => Table.Entries.Select(entry => ToView(entry, node));

    public InstanceView? FindInstance(string name, NodeId node) => Table.Find(name) is { } entry ? ToView(entry, node) : null;

    public bool IsDurable(NodeId node, LogPosition position) => Table.IsKept(node, position);

    public bool IsRestartAcknowledged(NodeId node) => Table.IsAwayKnown(node);

    public ulong? FindRestartLeaseToEnd(NodeId node) => Table.OwesReturn(node);

    public IReadOnlyList<string> GetExclusiveResourcesOn(NodeId node) => Table.MayHave(node);

    public TableMemory GetMemory() => TableMemory.None;

    public FailoverState Describe(bool isLive) => Table.Describe(isLive, Table.Now) with
    {
        LeftCleanly = [.. Records.Nodes.Where(pair => pair.Value.HasLeftCleanly && !IsMember(pair.Key)).Select(static pair => pair.Key)],
    };

    public Forecast? CreateForecast() => Table.Entries.Count > 0 ? new Forecast(LegacyConversion.Convert(Table, isLive: true)) : null;

    public void Write(StateWriter writer) => Table.Write(writer);

    public void WriteDurable(StateWriter writer) => Table.WriteDurable(writer);

    public FencingNeed GetNeed(NodeId node) => Table.NeedOf(node);

    public IEnumerable<(NodeId Member, FenceCapability Capability)> GetExecutors(NodeId node) => Table.MeansFor(node);

    public bool IsAwaited(NodeId node) => Table.IsAwaited(node);

    public bool CanFence(NodeId node) => Table.CanBeShot(node);

    public bool IsStillNeeded(FenceOperation operation) => Table.IsNeeded(operation);

    public int GetTurnOfPair(NodeId self, NodeId other) => Table.TurnOfPair(self, other);

    public TimeSpan? GetWatchdogWait(NodeId node) => Table.ResetAfter(node);

    private static MemberFacts ToFacts(ReportingMember member, IReadOnlyList<ReportingMember> members)
    {
        var report = member.Report;
        return new MemberFacts(member.Incarnation, report.Keeper, report.IsLeaving, report.Digest)
        {
            FailedProbes = report.FailedProbes,
            Unmanaged = report.Unmanaged,
            Capabilities = [.. report.Capabilities.Select(capability => WithoutFencingOfMembers(capability, members))],
            Watchdog = report.Watchdog,
            LocksWait = report.LocksWait,
            MayHave = report.MayHave,
        };
    }

    /// <summary>Whether a member may be fenced depends on the votes of the new view, so the permission must be reported again.</summary>
    private static FenceCapability WithoutFencingOfMembers(FenceCapability capability, IReadOnlyList<ReportingMember> members) =>
        capability with { MayFence = capability.MayFence && members.All(member => member.Node != capability.Node) };

    private InstanceView ToView(LegacyResourceEntry entry, NodeId node)
    {
        var placement = Table.Placements.GetValueOrDefault(entry.Spec.Name);
        var isRunning = entry.LegacyPhase == LegacyPhase.Running;
        return new InstanceView(entry.Spec.Name, entry.Spec, entry.StartNumber)
        {
            Grant = entry.Owner == node ? ToGrant(entry) : null,
            IsHeld = entry.IsHandsOff,
            IsRemoved = entry.IsRemoved,
            IsRunning = isRunning,
            HasFailures = entry.Failures.Count > 0,
            HasFailedHere = entry.IsFailedOn(node),
            HasFailedEverywhere = placement is { HasFailed: true },
            MayFailBack = isRunning && entry.Owner == node && placement is not null && Table.MayGoBack(entry),
        };
    }

    private LocalGrant ToGrant(LegacyResourceEntry entry)
    {
        var phase = entry.LegacyPhase switch
        {
            LegacyPhase.Starting => GrantPhase.Starting,
            LegacyPhase.Stopping => GrantPhase.Stopping,
            _ => GrantPhase.Running,
        };
        return new LocalGrant(entry.StartNumber, phase, Table.AwaitedDisks(entry).Count > 0, IsExclusiveInKeeper: null);
    }
}
