using Membership.Cpg;
using Membership.Daemon.Locks;
using Membership.Daemon.Metrics;
using Membership.Daemon.Problems;
using Membership.Daemon.Reconfiguration;
using Membership.Daemon.Resources;
using Membership.Daemon.Ring;
using Membership.Daemon.Witness.Client;
using Membership.Dlm;
using Membership.Failover;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Daemon;

/// <summary>Routes the node's events to the components that store or act on them: the delivery log, view history, receipts, node states, log and feeds. Called on the ring thread.</summary>
internal sealed class RingObserver(
    NodeId self, ulong incarnation, RingRecords records, Action<RingEvent> logLine, WitnessFeed? witness = null, ResourceFeed? resources = null, LockEventRouter? locks = null, ConfigurationSignals? configuration = null,
    ProblemRegistry? problems = null) : IRingObserver
{
    /// <summary>The ring metrics that this observer collects for telemetry.</summary>
    public RingMetrics Metrics { get; } = new(self, () => resources?.IsKeeperResponding);

    private readonly List<ulong> _completedOperations = [];   // completed operations whose callers have not been notified yet
    private readonly WakeupBatch _wakeups = new();
    private Instant _now;
    private long _time;   // _now expressed as CLOCK_MONOTONIC nanoseconds
    private bool _viewInstalled;
    private bool _quorumChanged;
    private bool _configurationChanged;
    private FailoverState? _unpublishedResources;   // the latest resource state, if it has not been published yet

    public void SetTime(Instant now, long time) => (_now, _time) = (now, time);

    public void Deliver(in Delivery delivery, ReadOnlySpan<byte> payload)
    {
        records.Deliveries.Append(delivery, payload, _time);
        var isOwn = delivery.Sender == self && delivery.SenderIncarnation == incarnation;
        if (isOwn) records.Receipts.OnDelivered(delivery, _time);
        Metrics.RecordDelivered(delivery, isOwn, _now);
    }

    public void OnMessageAccepted(ulong counter) => Metrics.RecordAccepted(counter, _now);

    public void OnTokenVisited(TimeSpan duration, TotemCounters counters) => Metrics.RecordTokenVisit(duration, counters.Rotations, counters.RotationNanoseconds);

    public void OnInputMeasured(string input, TimeSpan cpuTime, Instant now) => Metrics.Inputs.Add(input, cpuTime, now);

    public void InstallView(View view)
    {
        var installed = records.Views.Add(view, records.Deliveries.NextPosition, _time);
        records.Deliveries.AppendView(installed.Revision, _time);
        if (!view.Transitional) records.States.OnViewInstalled(view, _now);
        witness?.InstallView(view);
        if (!view.Transitional) resources?.ConfirmedDown?.Remove([.. view.Members.Select(static member => member.Node)]);
        if (!view.Transitional) problems?.SetMembers([.. view.Members.Select(static member => member.Node)]);
        configuration?.NotifyChanged();
        _viewInstalled = true;
        Metrics.RecordViewInstalled(view, _now);
        logLine(new RingEvent.View(view, _now));
    }

    public void QuorumChanged(QuorumState state)
    {
        records.QuorumStates.Add(state, _time, _time - _now.Nanoseconds);
        _quorumChanged = true;
        witness?.QuorumChanged(state);
        problems?.NotifyChanged();
        logLine(new RingEvent.Quorum(state, _now));
    }

    public void QuorumPersisted(QuorumRecord record) => witness?.QuorumPersisted(record);

    public void ConfigurationChanged(ClusterConfigurationState state)
    {
        records.Configurations.Add(state);
        _configurationChanged = true;
        configuration?.NotifyChanged();
    }

    public void ReloadRequested() => configuration?.RequestReload();

    public void QuorumChangeDone(ulong tag, NodeText? error) => records.Changes.Complete(tag, error);

    public void GroupChanged(GroupChange change)
    {
        records.Groups.OnMembershipChanged(change, _time);
        Metrics.RecordGroupChange(change);
    }

    public void GroupMessage(in GroupDelivery message, ReadOnlySpan<byte> payload)
    {
        records.Groups.OnMessage(message, payload, _time);
        var isOwn = message.Order.Sender == self && message.Order.SenderIncarnation == incarnation;
        if (isOwn) records.Receipts.OnDelivered(message.Order, _time);
        Metrics.RecordDelivered(message.Order, isOwn, _now);
    }

    public void GroupDropped(ulong counter) => records.Receipts.OnDropped(counter, _time);

    public void MessageFailed(ulong counter) => records.Receipts.OnNeverOrdered(counter, _time);

    public void EraBegan(ulong era) => witness?.OnEraStarted(era);

    public void ResourcesChanged(FailoverState state)
    {
        _unpublishedResources = state;
        problems?.NotifyChanged();
        if (state.IsPrimary) resources?.ConfirmedDown?.Save(state.Confirmed);
        resources?.AnnounceAddressesIfNewEra(state);
        Metrics.Resources.OnStateChanged(state, _now);
    }

    public void StartResource(ResourceSpec spec, ulong hold) => resources?.Start(spec, hold);

    public void StopResource(string name, ulong hold, TimeSpan? within) => resources?.Stop(name, hold, within);

    public void RunFencingAction(PowerOrder order) => resources?.EnqueueFenceTask(order);

    public void KeeperKnown() => resources?.StartExtendingLease();

    public void LeaseRenewed(Instant until) => resources?.LeaseRenewed(until.Nanoseconds + _time - _now.Nanoseconds);

    public void OnLockEvent(in LockEvent lockEvent) => locks?.Notify(lockEvent, _wakeups);

    public void ReportReceived(NodeId from, ReadOnlySpan<byte> report) => problems?.ReceiveReport(from, report.ToArray());

    public void OperationDone(ulong number) => _completedOperations.Add(number);

    public void LogEvent(NodeLogEvent nodeEvent)
    {
        if (nodeEvent is NodeLogEvent.Peer peer) records.States.OnPeerChanged(peer.Node, peer.State, peer.Reason, _now);
        else if (nodeEvent is NodeLogEvent.Incompatible other) records.States.OnIncompatible(other.Node);
        if (nodeEvent is NodeLogEvent.Peer or NodeLogEvent.Link or NodeLogEvent.Incompatible) problems?.NotifyChanged();
        Metrics.RecordNodeEvent(nodeEvent, _now);
        logLine(new RingEvent.FromNode(nodeEvent, _now));
    }

    public void OnHostEvent(RingHostEvent hostEvent) => logLine(new RingEvent.FromHost(hostEvent, _now));

    public void OnBatchEnd()
    {
        records.Receipts.Now = _time;
        records.Groups.OnBatchEnd(_wakeups);     // before the receipts, so that a session woken for a receipt also sees its events
        records.Receipts.OnBatchEnd(_wakeups);
        records.Deliveries.Publish();
        if (_viewInstalled) records.Views.Publish();
        if (_quorumChanged) records.QuorumStates.Publish();
        if (_configurationChanged) records.Configurations.Publish();
        (_viewInstalled, _quorumChanged, _configurationChanged) = (false, false, false);
        PublishResources();
        _wakeups.Flush();
    }

    /// <summary>Publishes the resource state, then completes the finished operations. In this order, a caller whose operation has completed always sees its effect.</summary>
    private void PublishResources()
    {
        if (resources is null) return;
        if (_unpublishedResources is { } state)
        {
            resources.States.Add(state, _time);
            resources.States.Publish();
            _unpublishedResources = null;
        }

        foreach (var number in _completedOperations) resources.Operations.Complete(number, null);
        _completedOperations.Clear();
    }

    public TimeSpan GetBackpressurePause(TimeSpan max)
    {
        var time = max * Math.Max(records.Groups.ComputeBackpressure(_now), records.Deliveries.Backpressure.ComputePressure(_now));
        Metrics.RecordBackpressurePause(time);
        return time;
    }

    public void Left()
    {
        records.Receipts.OnNodeLeft(_time);
        OnBatchEnd();
        records.Deliveries.End();
        records.Groups.End();
    }
}
