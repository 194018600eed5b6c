using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Node;

/// <summary>Connects the resource table to the ring, to quorum and to the host.</summary>
internal sealed class ResourceTableAdapter : TableAdapter, IFailoverEffects
{
    private readonly IInlineReplicatedTable _table;
    private readonly DecisionLog? _decisionLog;
    private readonly DisturbanceMeter _disturbances = new();
    private IReadOnlyList<ViewMember> _members = [];
    private Instant _now;

    /// <param name="options">The replication settings.</param>
    /// <param name="incarnation">The short id of this incarnation.</param>
    /// <param name="resources">The resources defined in this node's configuration file.</param>
    /// <param name="record">The record that an earlier incarnation persisted, or null on the first start.</param>
    /// <param name="log">The log that records decisions with their inputs, or null to record nothing.</param>
    public ResourceTableAdapter(
        ReplicationOptions options, ulong incarnation, IReadOnlyList<ResourceSpec> resources, PersistedTableState? record, DecisionLog? log)
    {
        (Failover, _decisionLog) = (new FailoverNode(options.Self, resources), log);
        _decisionLog?.RecordConfiguration(resources);
        _table = log is null ? Failover : new RecordedTable(Failover, log);
        Replication = new ReplicationNode(options with { FirstMessageKind = FirstMessageKind }, incarnation, [_table], record);
    }

    public FailoverNode Failover { get; }

    public override ReplicationNode Replication { get; }

    public override byte FirstMessageKind => QuorumServiceRanges.Resources;

    public override DeliveryKinds DeliveryKind => DeliveryKinds.Resources;

    public override Instant NextDeadline =>
        Replication.NextDeadline < Failover.NextDeadline ? Replication.NextDeadline : Failover.NextDeadline;

    public override void BeginInput(Instant now)
    {
        _now = now;
        Failover.OnLeaseState(isExpired: now >= Replication.LeaseExpiresAt);
        if (_decisionLog is not null) _decisionLog.Now = now;
    }

    /// <summary>Supplies the resources from this node's reloaded configuration file.</summary>
    public void OnConfigurationFileRead(IReadOnlyList<ResourceSpec> resources)
    {
        _decisionLog?.RecordConfiguration(resources);
        Failover.OnConfigurationRead(resources, this);
    }

    /// <summary>Stops the table's timers and reports, whose operations would pile up, and marks its state as outdated.</summary>
    public override void OnWithdrawn() => _table.EndView();

    public override void OnView(Instant now, View view, QuorumState quorum, Instant lastToken)
    {
        _members = view.Members;
        if (!view.IsTransitional) Failover.OnRingView(view.Members.Select(static member => member.Node));
        base.OnView(now, view, quorum, lastToken);
    }

    public override void OnTick(Instant now)
    {
        base.OnTick(now);
        Failover.OnTick(now, this);
    }

    public override void EndInput(Instant now)
    {
        Failover.OnLeaseState(isExpired: now >= Replication.LeaseExpiresAt);
        Failover.Settle(now, this);
        base.EndInput(now);
        if (Replication.IsFullyPersisted) Failover.OnStored(this);
    }

    /// <summary>Submits an operator command and returns its operation number, or 0 if too many operations are in flight.</summary>
    public ulong SubmitOperatorCommand(Operation operation)
    {
        var number = Replication.Submit(0, Failover.BindToAbsence(operation).ToBytes(), this);
        if (number > 0) Failover.OnCommandSubmitted(number);
        return number;
    }

    /// <summary>Cancels a pending operation that its requester has abandoned.</summary>
    public void CancelOperation(ulong number)
    {
        Replication.CancelPendingOperation(number);
        Failover.OnCommandWithdrawn(number);
    }

    public override void Persist(PersistedTableState record) => Router.PersistTables(record);

    public override void OperationDone(ulong number, LogPosition position) => Failover.OnCommandStored(number, position, this);

    public override void LeaseRenewed(Instant until)
    {
        base.LeaseRenewed(until);
        Router.Observer.LeaseRenewed(until);
        Failover.RideThrough.OnLeaseRenewed(_now, until);
        if (_disturbances.OnLeaseRenewed(_now, until, Failover.RideThrough.Grace, _members) is { } ended) Router.Observer.LogEvent(ended);
    }

    IKeeperLink IFailoverEffects.Keeper => Router.Observer.Keeper;

    void IFailoverEffects.EndHoldDown(NodeId node) => Router.EndHoldDown(node);

    void IFailoverEffects.StopRenewingLeases() => Router.StopRenewingLeases();

    void IFailoverEffects.SubmitOperation(ReadOnlySpan<byte> operation) => Replication.Submit(0, operation, this, reportsDone: false);

    void IFailoverEffects.OperationDone(ulong number) => Router.Observer.OperationDone(number);

    void IFailoverEffects.ResourcesChanged(FailoverState state)
    {
        _decisionLog?.RecordOutcome(state);
        Router.Observer.ResourcesChanged(state);
    }
}
