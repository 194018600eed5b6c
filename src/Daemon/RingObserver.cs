using Membership.Cpg;
using Membership.Daemon.Counting;
using Membership.Daemon.Locks;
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
    NodeId self, ulong boot, RingRecords kept, Action<RingEvent> logLine, WitnessFeed? witness = null, ResourceFeed? resources = null, LockFeed? locks = null, ConfigurationFeed? configuration = null,
    ProblemBook? problems = null) : IRingObserver
{
    /// <summary>The ring metrics that this observer collects for telemetry.</summary>
    public RingMetrics Metrics { get; } = new(self, () => resources?.KeeperAnswers);

    private readonly List<ulong> _done = [];   // completed operations whose callers have not been notified yet
    private readonly TurnWakes _wakes = new();
    private Instant _now;
    private long _time;   // _now expressed as CLOCK_MONOTONIC nanoseconds
    private bool _viewInstalled;
    private bool _verdictChanged;
    private bool _configurationChanged;
    private FailoverState? _resources;   // the latest resource state, if it has not been published yet

    public void SetTime(Instant now, long time) => (_now, _time) = (now, time);

    public void Deliver(in Delivery delivery, ReadOnlySpan<byte> payload)
    {
        kept.Deliveries.Append(delivery, payload, _time);
        var isOwn = delivery.Sender == self && delivery.SenderBoot == boot;
        if (isOwn) kept.Receipts.Delivered(delivery, _time);
        Metrics.Delivered(delivery, isOwn, _now);
    }

    public void Accepted(ulong counter) => Metrics.Accepted(counter, _now);

    public void TokenVisited(TimeSpan duration, TotemCounters counters) => Metrics.TokenVisit(duration, counters.Rotations, counters.RotationNanoseconds);

    public void InputTook(string input, TimeSpan processor, Instant now) => Metrics.Inputs.Add(input, processor, now);

    public void InstallView(View view)
    {
        var installed = kept.Views.Add(view, kept.Deliveries.NextPosition, _time);
        kept.Deliveries.AppendView(installed.Revision, _time);
        if (!view.Transitional) kept.States.ViewInstalled(view, _now);
        witness?.InstallView(view);
        if (!view.Transitional) resources?.Words?.Forget([.. view.Members.Select(static member => member.Node)]);
        if (!view.Transitional) problems?.MembersAre([.. view.Members.Select(static member => member.Node)]);
        configuration?.Changed();
        _viewInstalled = true;
        Metrics.ViewInstalled(view, _now);
        logLine(new RingEvent.View(view, _now));
    }

    public void QuorumChanged(QuorumState state)
    {
        kept.Verdicts.Add(state, _time, _time - _now.Nanoseconds);
        _verdictChanged = true;
        witness?.QuorumChanged(state);
        problems?.Changed();
        logLine(new RingEvent.Quorum(state, _now));
    }

    public void QuorumPersisted(QuorumRecord record) => witness?.QuorumPersisted(record);

    public void ConfigurationChanged(ClusterConfigurationState state)
    {
        kept.Configurations.Add(state);
        _configurationChanged = true;
        configuration?.Changed();
    }

    public void ReadFile() => configuration?.AskToRead();

    public void QuorumChangeDone(ulong tag, string? error) => kept.Changes.Done(tag, error);

    public void GroupChanged(GroupChange change)
    {
        kept.Groups.Changed(change, _time);
        Metrics.GroupChanged(change);
    }

    public void GroupMessage(in GroupDelivery message, ReadOnlySpan<byte> payload)
    {
        kept.Groups.Message(message, payload, _time);
        var isOwn = message.Order.Sender == self && message.Order.SenderBoot == boot;
        if (isOwn) kept.Receipts.Delivered(message.Order, _time);
        Metrics.Delivered(message.Order, isOwn, _now);
    }

    public void GroupDropped(ulong counter) => kept.Receipts.DroppedHere(counter, _time);

    public void Failed(ulong counter) => kept.Receipts.Failed(counter, _time);

    public void EraBegan(ulong era) => witness?.EraBegan(era);

    public void ResourcesChanged(FailoverState state)
    {
        _resources = state;
        problems?.Changed();
        if (state.IsPrimary) resources?.Words?.Keep(state.Confirmed);
        resources?.Know(state);
        Metrics.Resources.Changed(state, _now);
    }

    public void StartResource(ResourceSpec spec, ulong hold) => resources?.Start(spec, hold);

    public void StopResource(string name, ulong hold, TimeSpan? within) => resources?.Stop(name, hold, within);

    public void Power(PowerOrder order) => resources?.Switch(order);

    public void KeeperKnown() => resources?.Extend();

    public void LeaseRenewed(Instant until) => resources?.LeaseRenewed(until.Nanoseconds + _time - _now.Nanoseconds);

    public void LockNews(in LockNews news) => locks?.Tell(news, _wakes);

    public void Reported(NodeId from, ReadOnlySpan<byte> report) => problems?.Told(from, report.ToArray());

    public void OperationDone(ulong number) => _done.Add(number);

    public void Fact(NodeFact fact)
    {
        if (fact is NodeFact.Peer peer) kept.States.PeerChanged(peer.Node, peer.State, peer.Reason, _now);
        else if (fact is NodeFact.Incompatible other) kept.States.Refused(other.Node);
        if (fact is NodeFact.Peer or NodeFact.Link or NodeFact.Incompatible) problems?.Changed();
        Metrics.Fact(fact, _now);
        logLine(new RingEvent.OfNode(fact, _now));
    }

    public void HostFact(RingHostFact fact) => logLine(new RingEvent.OfHost(fact, _now));

    public void BatchEnd()
    {
        kept.Receipts.Now = _time;
        kept.Groups.BatchEnd(_wakes);     // before the receipts, so that a session woken for a receipt also sees its events
        kept.Receipts.BatchEnd(_wakes);
        kept.Deliveries.Publish();
        if (_viewInstalled) kept.Views.Publish();
        if (_verdictChanged) kept.Verdicts.Publish();
        if (_configurationChanged) kept.Configurations.Publish();
        (_viewInstalled, _verdictChanged, _configurationChanged) = (false, false, false);
        TellResources();
        _wakes.Run();
    }

    /// <summary>Publishes the resource state, then completes the finished operations. In this order, a caller whose operation has completed always sees its effect.</summary>
    private void TellResources()
    {
        if (resources is null) return;
        if (_resources is { } state)
        {
            resources.States.Add(state, _time);
            resources.States.Publish();
            _resources = null;
        }

        foreach (var number in _done) resources.Operations.Done(number, null);
        _done.Clear();
    }

    public TimeSpan StandBack(TimeSpan max)
    {
        var time = max * Math.Max(kept.Groups.Pressure(_now), kept.Deliveries.Pace.Pressure(_now));
        Metrics.StoodBack(time);
        return time;
    }

    public void Left()
    {
        kept.Receipts.Left(_time);
        BatchEnd();
        kept.Deliveries.End();
        kept.Groups.End();
    }
}
