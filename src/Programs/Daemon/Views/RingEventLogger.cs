using System.Threading.Channels;
using Membership.Daemon.Ring;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Totem;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Views;

/// <summary>Logs ring events on a separate task, so that the ring thread never blocks on a terminal or disk.</summary>
/// <remarks>
/// A packet flood cannot flood the log: repeated lines are collapsed, and lines that peers or unknown senders can trigger are rate-limited
/// (<see cref="LogRateLimiter"/>).
/// </remarks>
internal sealed class RingEventLogger(ILogger logger, string self, CurrentConfiguration configuration, TimeProvider time)
{
    /// <summary>The maximum number of events queued for logging. Further events are dropped and counted.</summary>
    public const int QueuedEventsMax = 4096;

    private static readonly TimeSpan FlushInterval = TimeSpan.FromSeconds(1);

    private readonly LogRateLimiter _rateLimiter = new(time);
    private readonly Channel<(RingEvent Event, NodeTable Nodes)> _events = Channel.CreateBounded<(RingEvent Event, NodeTable Nodes)>(
        new BoundedChannelOptions(QueuedEventsMax)
        {
            SingleReader = true,
            AllowSynchronousContinuations = false,
            FullMode = BoundedChannelFullMode.Wait,   // Makes TryWrite fail when the queue is full, so that the drop is counted.
        });
    private readonly Dictionary<(NodeId, LinkId), (NodeLogEvent Fact, NodeTable Nodes, long Since)> _pendingOneWayLinks = [];
    private long _droppedEvents;
    private bool? _isQuorate;
    private IReadOnlyCollection<NodeId> _refusedMembers = [];

    /// <summary>
    /// Queues an event together with the node table to which its positions refer. Called on the ring thread and never blocks.
    /// </summary>
    public void Enqueue(RingEvent ringEvent)
    {
        if (!_events.Writer.TryWrite((ringEvent, configuration.Value.NodeTable))) Interlocked.Increment(ref _droppedEvents);
    }

    /// <summary>Signals that no more events will be added. <see cref="RunAsync"/> completes after logging the queued ones.</summary>
    public void Complete() => _events.Writer.TryComplete();

    /// <summary>Logs queued events until <see cref="Complete"/> is called.</summary>
    public async Task RunAsync()
    {
        var timer = new HousekeepingTimer(FlushInterval, time);
        var tick = timer.WaitForNextTickAsync();
        var more = _events.Reader.WaitToReadAsync().AsTask();
        while (true)
        {
            await Task.WhenAny(tick, more);
            if (more.IsCompleted)
            {
                while (_events.Reader.TryRead(out var ringEvent)) Write(ringEvent.Event, ringEvent.Nodes);
                if (!await more) break;
                more = _events.Reader.WaitToReadAsync().AsTask();
            }
            if (!tick.IsCompleted) continue;
            WritePersistentOneWayLinks();
            WriteCollapsedLines(_rateLimiter.TakeDueSummaries());
            tick = timer.WaitForNextTickAsync();
        }
        WriteCollapsedLines(_rateLimiter.TakeAllSummaries());
    }

    private void WriteCollapsedLines(IEnumerable<LogRateLimiter.RepeatSummary> lines)
    {
        foreach (var line in lines) Log.LineRepeated(logger, self, line.What, line.Count, line.Seconds);
        var lost = _rateLimiter.TakeDroppedCount() + Interlocked.Exchange(ref _droppedEvents, 0);
        if (lost > 0) Log.LinesSuppressed(logger, self, lost, LogRateLimiter.LinesPerSecondMax);
    }

    private void Write(RingEvent ringEvent, NodeTable nodes)
    {
        switch (ringEvent)
        {
            case RingEvent.View view: Log.ViewInstalled(logger, self, NodeEventFormatter.Format(view.Value)); break;
            case RingEvent.Quorum quorum: Write(quorum.State); break;
            case RingEvent.FromNode node: Write(node.Fact, nodes); break;
            case RingEvent.FromHost host: Write(host.Fact); break;
        }
    }

    private void Write(QuorumState state)
    {
        if (state.RefusedMembers.Except(_refusedMembers).Any()) Log.OlderDaemonRefused(logger, self, state.Reason);
        _refusedMembers = state.RefusedMembers;
        if (state.IsQuorate == _isQuorate) return;   // Other changes appear in the view's log line and in the status output.
        _isQuorate = state.IsQuorate;
        if (state.IsQuorate) Log.Quorate(logger, self, state.Reason);
        else Log.NotQuorate(logger, self, state.Reason);
    }

    // Every handshake makes a link one-way for a moment, so a one-way link is logged only if it stays that way for a second.
    private void WritePersistentOneWayLinks()
    {
        foreach (var (link, (fact, nodes, since)) in _pendingOneWayLinks.ToArray())
        {
            if (time.GetElapsedTime(since) < FlushInterval) continue;
            _pendingOneWayLinks.Remove(link);
            WriteNow(fact, nodes);
        }
    }

    private void Write(NodeLogEvent fact, NodeTable nodes)
    {
        if (fact is NodeLogEvent.Link link)
        {
            if (link.State == LinkState.OneWay)
            {
                _pendingOneWayLinks[(link.Node, link.LinkId)] = (fact, nodes, time.GetTimestamp());
                return;
            }
            _pendingOneWayLinks.Remove((link.Node, link.LinkId));
        }
        WriteNow(fact, nodes);
    }

    private void WriteNow(NodeLogEvent fact, NodeTable nodes)
    {
        var write = SelectLogMethod(fact);
        var description = Printable.Escape(NodeEventFormatter.Format(fact, nodes), 500);
        if (write == (Action<ILogger, string, string>)Log.RingStep || _rateLimiter.ShouldLog(description)) write(logger, self, description);
    }

    private static Action<ILogger, string, string> SelectLogMethod(NodeLogEvent fact) => fact switch
    {
        NodeLogEvent.Ring { Event: TotemLogEvent.Gathering { Reason: GatherReason.TokenLost } } => Log.TokenLost,
        NodeLogEvent.Ring { Event: TotemLogEvent.Gathering } => Log.FormingNewRing,
        NodeLogEvent.Ring { Event: TotemLogEvent.MalformedPacketDropped } => Log.MalformedPacketDropped,
        NodeLogEvent.Ring { Event: TotemLogEvent.FlappingNodeExcluded } => Log.FlappingNodeExcluded,
        NodeLogEvent.Ring { Event: TotemLogEvent.LocalNodeStalled } => Log.ProcessStalled,
        NodeLogEvent.Ring { Event: TotemLogEvent.FailedToReceive } => Log.FailedToReceive,
        NodeLogEvent.Ring { Event: TotemLogEvent.Withdrawn } => Log.WithdrawnFromRing,
        NodeLogEvent.Disturbance => Log.DisturbanceRiddenOut,
        NodeLogEvent.Peer { Reason: PeerChangeReason.Returned } => Log.DuplicateNode,
        NodeLogEvent.Peer { State: PeerState.Reachable }
            or NodeLogEvent.Peer { Reason: PeerChangeReason.Left or PeerChangeReason.Restarted } => Log.PeerUp,
        NodeLogEvent.Peer { State: PeerState.OneWay, Reason: PeerChangeReason.Handshake } => Log.RingStep,
        NodeLogEvent.Peer => Log.PeerDown,
        NodeLogEvent.Link { State: LinkState.Up } => Log.LinkUp,
        NodeLogEvent.Link => Log.LinkDown,
        NodeLogEvent.Incompatible => Log.IncompatiblePeer,
        _ => Log.RingStep,
    };

    private void Write(RingHostEvent fact)
    {
        switch (fact)
        {
            case RingHostEvent.LinkNotBound f: Log.LinkNotBound(logger, self, f.Link.ToString(), f.Address, f.ErrorText, f.Errno); break;
            case RingHostEvent.LinkBound f: Log.LinkBound(logger, self, f.Link.ToString(), f.Address); break;
            case RingHostEvent.SmallSocketBuffer f:
                Log.SmallSocketBuffer(logger, self, f.Link.ToString(), f.GrantedBytes, f.RequestedBytes);
                break;
            case RingHostEvent.SegmentationDisabled f: Log.UdpSegmentationUnavailable(logger, self, f.Link.ToString(), f.Errno); break;
            case RingHostEvent.TripwireListenFailed f: Log.TripwiresUnavailable(logger, self, f.Link.ToString(), f.Address, f.Errno); break;
            case RingHostEvent.Priority { Errno: 0 } f: Log.RingThreadPrioritySet(logger, self, f.Nice); break;
            case RingHostEvent.Priority f: Log.RingThreadPriorityNotSet(logger, self, f.Nice, f.Errno); break;
            case RingHostEvent.FaultsInjected f:
                Log.FaultsInjected(logger, self, f.Rules.Count == 0 ? "none" : string.Join("; ", f.Rules.Select(FormatRule)));
                break;
            case RingHostEvent.SlowInput f: Write(f); break;
            case RingHostEvent.Frozen f: Log.FrozenByFaultInjection(logger, self, (long)f.Duration.TotalMilliseconds); break;
        }
    }

    private void Write(RingHostEvent.SlowInput slow)
    {
        if (!_rateLimiter.ShouldLog($"{slow.Input} kept the ring thread busy for more than a third of link_down")) return;
        Log.RingThreadBusyTooLong(logger, self, slow.Input, (long)slow.CpuTime.TotalMilliseconds, (long)slow.LinkDown.TotalMilliseconds);
    }

    private static string FormatRule(FaultRule rule) =>
        $"{rule.Direction.ToString().ToLowerInvariant()} peer {rule.Peer?.ToString() ?? "all"} link {rule.Link?.ToString() ?? "all"} loss "
        + $"{rule.Loss.ToString(System.Globalization.CultureInfo.InvariantCulture)}";
}
