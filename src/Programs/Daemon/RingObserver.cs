using Membership.Cpg;
using Membership.Daemon.Configuration;
using Membership.Daemon.Keeper;
using Membership.Daemon.Locks;
using Membership.Daemon.Metrics;
using Membership.Daemon.Problems;
using Membership.Daemon.Reports;
using Membership.Daemon.Ring;
using Membership.Daemon.Witness.Client;
using Membership.Distribution;
using Membership.Dlm;
using Membership.Failover;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Daemon;

/// <summary>
/// Routes the node's events to the components that store or act on them: the delivery log, view history, receipts, node states, log and
/// feeds. Called on the ring thread.
/// </summary>
internal sealed class RingObserver(
    NodeId self,
    ulong incarnation,
    RingEventStores records,
    Action<RingEvent> logLine,
    WitnessReportSource? witness = null,
    LocalKeeper? keeper = null,
    LockEventRouter? locks = null,
    ConfigurationSignals? configuration = null,
    ProblemRegistry? problems = null,
    MemberReports? reports = null) : IRingObserver
{
    /// <summary>The ring metrics that this observer collects for telemetry.</summary>
    public RingMetrics Metrics { get; } = new(self, () => keeper?.Status.IsResponding);

    /// <summary>Receives every resource state at once. The state history gets only the last one of each batch.</summary>
    public Action<FailoverState>? RecordResources { get; init; }

    /// <summary>Receives the single messages of the other daemons.</summary>
    public MemberMessages? Messages { get; init; }

    /// <summary>Called with the requesting node and its reason when this daemon is expelled.</summary>
    public Action<NodeId, string>? Expelled { get; init; }

    /// <inheritdoc cref="INodeObserver.ObsoleteRivalFound"/>
    public Action<NodeId>? ObsoleteRival { get; init; }

    /// <summary>Called with the requesting node when all daemons are to stop.</summary>
    public Action<NodeId>? StopRequested { get; init; }

    private readonly List<ulong> _completedOperations = [];   // completed operations whose callers have not been notified yet
    private readonly WakeupBatch _wakeups = new();
    private Instant _now;
    private long _nowMonotonicNanoseconds;   // _now expressed as CLOCK_MONOTONIC nanoseconds
    private bool _isDeparting;
    private bool _viewInstalled;
    private bool _quorumChanged;
    private bool _configurationChanged;
    private FailoverState? _unpublishedResources;   // the latest resource state, if it has not been published yet

    public IKeeperLink Keeper => (IKeeperLink?)keeper?.Link ?? NoKeeper.Instance;

    private HostClock Clock => new(_nowMonotonicNanoseconds - _now.Nanoseconds);

    public void SetTime(Instant now, long time) => (_now, _nowMonotonicNanoseconds) = (now, time);

    public void Deliver(in Delivery delivery, ReadOnlySpan<byte> payload)
    {
        records.Deliveries.Append(delivery, payload, _nowMonotonicNanoseconds);
        var isOwn = delivery.Sender == self && delivery.SenderIncarnation == incarnation;
        if (isOwn) records.Receipts.OnDelivered(delivery, _nowMonotonicNanoseconds);
        Metrics.RecordMessageDelivered(delivery, isOwn, _now);
    }

    public void OnMessageAccepted(ulong counter) => Metrics.RecordMessageAccepted(counter, _now);

    public void OnTokenVisited(TimeSpan duration, TotemCounters counters) =>
        Metrics.RecordTokenVisit(duration, counters.MeasuredRotations, counters.LastRotationNanoseconds);

    public void OnInputMeasured(string input, TimeSpan cpuTime, Instant now) => Metrics.Inputs.RecordCpuTime(input, cpuTime, now);

    public void InstallView(View view)
    {
        var installed = records.Views.Add(view, records.Deliveries.NextPosition, _nowMonotonicNanoseconds);
        records.Deliveries.AppendView(installed.Revision, _nowMonotonicNanoseconds);
        if (!view.IsTransitional) records.States.OnViewInstalled(view, _now);
        if (!_isDeparting) witness?.InstallView(view);
        if (!view.IsTransitional) reports?.SetMembers([.. view.Members.Select(static member => member.Node)]);
        configuration?.NotifyChanged();
        _viewInstalled = true;
        Metrics.RecordViewInstalled(view, _now);
        logLine(new RingEvent.View(view, _now));
    }

    public void QuorumChanged(QuorumState state)
    {
        records.QuorumStates.Add(state, _nowMonotonicNanoseconds, _nowMonotonicNanoseconds - _now.Nanoseconds);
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

    public void RunDistributionTask(DistributionTask task) => records.Distribution.Enqueue(task);

    public void ApplyDone(ApplyResult result) => records.Distribution.Complete(result);

    public void QuorumChangeDone(ulong tag, NodeText? error) => records.Changes.Complete(tag, error);

    public void GroupChanged(GroupChange change)
    {
        records.Groups.OnMembershipChanged(change, _nowMonotonicNanoseconds);
        Metrics.RecordGroupChange(change);
    }

    public void GroupsSynchronized(View view) => records.Groups.OnView(view, _nowMonotonicNanoseconds);

    public void GroupMessage(in GroupDelivery message, ReadOnlySpan<byte> payload)
    {
        records.Groups.OnMessage(message, payload, _nowMonotonicNanoseconds);
        var isOwn = message.Order.Sender == self && message.Order.SenderIncarnation == incarnation;
        if (isOwn) records.Receipts.OnDelivered(message.Order, _nowMonotonicNanoseconds);
        Metrics.RecordMessageDelivered(message.Order, isOwn, _now);
    }

    public void GroupMessageDropped(ulong counter) => records.Receipts.OnDropped(counter, _nowMonotonicNanoseconds);

    public void MessageFailed(ulong counter) => records.Receipts.OnNeverOrdered(counter, _nowMonotonicNanoseconds);

    public void EraBegan(ulong era) => witness?.OnEraStarted(era);

    public void ResourcesChanged(FailoverState state)
    {
        RecordResources?.Invoke(state);
        witness?.Rank = state.Rank;
        witness?.KeepsGrant = state.KeepsWitnessGrant;
        _isDeparting = state.IsDeparting;
        _unpublishedResources = _unpublishedResources is { Applied.Count: > 0 } replaced
            ? state with { Applied = [.. replaced.Applied, .. state.Applied] }
            : state;
        problems?.NotifyChanged();
        if (keeper?.Inheritance is { } store) InheritancePage.Write(store.Page, state.Inheritance, _now, Clock);
        keeper?.Link.AnnounceAddressesIfNewEra(state);
        Metrics.Resources.OnStateChanged(state, _now);
    }

    public void LeaseRenewed(Instant until)
    {
        keeper?.Lease.Renew(Clock.ToHostTime(until));
        if (keeper?.Inheritance is { } store) InheritancePage.Stamp(store.Page, _now, Clock);
    }

    public void RequestWitnessPromise(Instant stamp) => witness?.RequestPromise(stamp);

    public void OnLockEvent(in LockEvent lockEvent) => locks?.NotifyClient(lockEvent, _wakeups);

    public void ProblemReportReceived(NodeId from, ReadOnlySpan<byte> report) => reports?.Receive(from, report.ToArray());

    public void HostMessageReceived(NodeId from, ReadOnlySpan<byte> message) => Messages?.Receive(from, message);

    public void ClusterStopRequested(NodeId from) => StopRequested?.Invoke(from);

    public void ExpulsionReceived(NodeId from, Expulsion expulsion)
    {
        if (expulsion.Target == new ViewMember(self, incarnation)) Expelled?.Invoke(from, expulsion.Reason);
    }

    public void ObsoleteRivalFound(NodeId node) => ObsoleteRival?.Invoke(node);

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
        records.Receipts.Now = _nowMonotonicNanoseconds;
        records.Groups.OnBatchEnd(_wakeups);     // before the receipts, so that a session woken for a receipt also sees its events
        records.Receipts.OnBatchEnd(_wakeups);
        records.Deliveries.Publish();
        if (_viewInstalled) records.Views.WakeWaiters();
        if (_quorumChanged) records.QuorumStates.WakeWaiters();
        if (_configurationChanged) records.Configurations.WakeWaiters();
        (_viewInstalled, _quorumChanged, _configurationChanged) = (false, false, false);
        PublishResources();
        _wakeups.WakeDeferred();
    }

    /// <summary>
    /// Publishes the resource state, then completes the finished operations. In this order, a caller whose operation has completed always
    /// sees its effect.
    /// </summary>
    private void PublishResources()
    {
        if (_unpublishedResources is { } state)
        {
            records.Resources.Add(state, _nowMonotonicNanoseconds, _now);
            records.Resources.WakeWaiters();
            _unpublishedResources = null;
        }

        foreach (var number in _completedOperations) records.Operations.Complete(number, null);
        _completedOperations.Clear();
    }

    public TimeSpan GetBackpressurePause(TimeSpan max)
    {
        var time = max * Math.Max(records.Groups.ComputeBackpressure(_now), records.Deliveries.Backpressure.ComputePauseFraction(_now));
        Metrics.RecordBackpressurePause(time);
        return time;
    }

    public void Left()
    {
        records.Receipts.OnNodeLeft(_nowMonotonicNanoseconds);
        OnBatchEnd();
        records.Deliveries.MarkComplete();
        records.Groups.EndLog();
    }
}
