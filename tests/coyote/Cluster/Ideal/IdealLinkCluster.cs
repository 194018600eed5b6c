using Membership.Exploration.Cluster.Copying;
using Membership.Explorer;
using Membership.Invariants;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Totem;
using Membership.Virtual;

namespace Membership.Exploration.Cluster.Ideal;

/// <summary>The faults and traffic that may occur in one iteration. Keep the numbers small, because the search is exhaustive.</summary>
internal sealed record FaultBudget
{
    /// <summary>The number of nodes that may crash, each at any step.</summary>
    public int CrashCount { get; init; }

    /// <summary>How many times the lowest node may be partitioned from the others. A partition can begin and heal at any step.</summary>
    public int PartitionCount { get; init; }

    /// <summary>The kind of message that may be lost. Any message of this kind is eligible.</summary>
    public DatagramKind LostMessageKind { get; init; }

    /// <summary>The number of messages that may be lost.</summary>
    public int LostMessageCount { get; init; }

    /// <summary>The number of timers that may fire while messages are still in flight.</summary>
    public int EarlyTimerCount { get; init; }

    /// <summary>The number of messages that the lowest and the highest node each send.</summary>
    public int MessagesPerSender { get; init; }

    /// <summary>The fault budget as text, for the suite's description.</summary>
    public string Description =>
        $"{CrashCount} crashes, {PartitionCount} partitions, "
        + $"{(LostMessageCount == 0 ? "nothing" : $"{LostMessageCount} {NodeEventFormatter.FormatEnumName(LostMessageKind)} messages")} "
        + $"lost, {EarlyTimerCount} timers that fire early, {2 * MessagesPerSender} messages";
}

/// <summary>
/// A model of two or three nodes over ideal links. Each pair of nodes has a FIFO channel, and every change in reachability is reported at
/// some later step.
/// </summary>
/// <remarks>
/// The model is small enough for a bounded exhaustive search. In one step, the first message of a channel arrives, a node learns that a
/// peer is reachable or unreachable, time advances to the earliest timer, or a fault occurs. Time advances only when nothing is in flight,
/// except for <see cref="FaultBudget.EarlyTimerCount"/>.
/// </remarks>
internal sealed class IdealLinkCluster
{
    /// <summary>The maximum packet size in bytes.</summary>
    public const int FrameBytes = 1200;

    /// <summary>The step limit, which is higher than the length of any run that converges.</summary>
    private const int StepsMax = 600;

    /// <summary>The number of idle token rotations after which time may advance although the token is still in flight.</summary>
    private const int IdleRotationsMax = 5;

    /// <summary>The offset of the ring's packet kinds within the numbering of datagram kinds.</summary>
    private const int RingPacketKindOffset = 100;

    private const int EndId = 1, TimeId = 2, CrashId = 10, PartitionId = 20, HealId = 21, DeliverId = 100, LoseId = 200, NotifyId = 300;
    private const int IdsMax = 64;

    private readonly Queue<Packet>[] _channels;
    private readonly Queue<ReachabilityChange>[] _notifications;
    private readonly bool[,] _isPathBlocked;
    private readonly IdealLinkNode[] _nodes;
    private readonly TotemOptions _totem;
    private readonly QuorumOptions _quorum;
    private readonly List<(IdealLinkNode Node, ulong UpTo)> _reservations = [];
    private int _steps;
    private int _consecutiveTokenHops;

    public IdealLinkCluster(int nodes)
    {
        Nodes = new NodeTable(Enumerable.Range(1, nodes).Select(number => new NodeId((ushort)number)));
        _totem = new TotemOptions
        {
            Nodes = Nodes,
            Self = Nodes[0],
            FramesInFlightMax = 64,
            FlowControlWindowBytes = 8000,
            BytesPerTokenVisitMax = 4000,
            SendQueueBytesMax = 2000,
            MessageBytesMax = 1000,
        };
        _quorum = new QuorumOptions { Self = Nodes[0], Voters = [.. Nodes.ToNodeIds(Nodes.All).Select(node => new Voter(node, 1))] };
        (_channels, _notifications, _isPathBlocked) =
            (new Queue<Packet>[nodes * nodes], new Queue<ReachabilityChange>[nodes * nodes], new bool[nodes, nodes]);
        for (var channel = 0; channel < _channels.Length; channel++) (_channels[channel], _notifications[channel]) = (new(), new());
        _nodes = [.. Enumerable.Range(0, nodes).Select(position => new IdealLinkNode(this, position))];
    }

    /// <summary>
    /// A message in a channel: either a ring packet (Bytes) or a connectivity report (Row), which lists the nodes that the sender can
    /// reach.
    /// </summary>
    private readonly record struct Packet(byte[] Bytes, IncarnationId Incarnation, NodeSet? ReportedReachableNodes)
    {
        public PacketKind Kind => ReportedReachableNodes is null ? (PacketKind)Bytes[0] : default;
    }

    private readonly record struct ReachabilityChange(IncarnationId Incarnation, bool IsReachable);

    public NodeTable Nodes { get; }

    public Instant Now { get; private set; } = new(1_000_000_000);

    public HistoryChecker History { get; } = new();

    public Dictionary<RingId, NodeSet> ProposedMembers { get; } = [];

    private static FaultBudget NoFaults { get; } = new();

    /// <summary>Starts all nodes and queues a notification for each that all its peers are reachable.</summary>
    public void StartAll()
    {
        foreach (var node in _nodes) node.Start(_totem with { Self = Nodes[node.Position] }, _quorum with { Self = Nodes[node.Position] });
        FinishReservations();
        foreach (var node in _nodes)
        {
            foreach (var other in _nodes) QueueNotification(node, other, isReachable: true);
        }
    }

    /// <summary>Runs the default schedule until all nodes are in one view.</summary>
    public void FormRing()
    {
        StartAll();
        while (!HasConverged(Nodes.All)) RunDefaultStep();
        for (var rotations = 0; rotations < 20; rotations++) RunDefaultStep();
    }

    public void Send(IdealLinkNode from, int to, ReadOnlySpan<byte> packet)
    {
        if (!_isPathBlocked[from.Position, to] && _nodes[to].IsUp)
            _channels[GetChannelIndex(from.Position, to)].Enqueue(new Packet(packet.ToArray(), from.CurrentIncarnationId, null));
    }

    /// <summary>Sends a node's connectivity report to the peers that it can reach.</summary>
    public void SendConnectivityReport(IdealLinkNode from, NodeSet reached)
    {
        foreach (var to in reached.Without(from.Position))
        {
            if (!_isPathBlocked[from.Position, to] && _nodes[to].IsUp)
                _channels[GetChannelIndex(from.Position, to)].Enqueue(new Packet([], from.CurrentIncarnationId, reached));
        }
    }

    public void QueueReservation(IdealLinkNode node, ulong upTo) => _reservations.Add((node, upTo));

    public void Trace(IdealLinkNode node, object what)
    {
        if (_traceSink is not { } sink) return;
        sink($"{Now.Nanoseconds / 1e6,10:F3} {Nodes[node.Position]} "
            + $"{(what is TotemLogEvent fact ? NodeEventFormatter.Format(fact, Nodes) : what is QuorumState state ? NodeEventFormatter.Format(state) : what)}");
    }

    private Action<string>? _traceSink;

    /// <summary>
    /// Runs one iteration. It ends when the cluster is idle and the explorer injects no further fault, or when the explorer reaches a state
    /// that it has already seen.
    /// </summary>
    public void Explore(IExploration exploration, FaultBudget faults, StateHasher hasher)
    {
        if (exploration.IsLogging) _traceSink = exploration.Log;
        var remaining = new RemainingFaults
        {
            Crashes = faults.CrashCount,
            Partitions = faults.PartitionCount,
            Losses = faults.LostMessageCount,
            EarlyTimers = faults.EarlyTimerCount,
        };
        Span<byte> payload = stackalloc byte[4];
        for (var i = 0; i < faults.MessagesPerSender; i++)
        {
            payload[0] = (byte)(i + 1);
            _nodes[0].Submit(payload, DeliveryLevel.Safe);
            payload[0] = (byte)(i + 101);
            _nodes[^1].Submit(payload, DeliveryLevel.Agreed);
        }
        Span<int> ids = stackalloc int[IdsMax];
        Span<int> positions = stackalloc int[IdsMax];
        for (_steps = 0; ; _steps++)
        {
            exploration.Assert(
                _steps < StepsMax, $"I14: the nodes that can reach each other have not formed one view after {StepsMax} steps");
            var count = CollectEnabledSteps(faults, remaining, ids, positions);
            exploration.Assert(count > 0, "the model is deadlocked: no step is enabled, but the cluster has not converged");
            var chosen = count == 1 ? ids[0] : ids[exploration.PickNext(ids[..count], positions[..count])];
            if (chosen == EndId) break;
            try
            {
                RunStep(chosen, remaining);
            }
            catch (Exception broken) when (broken is InvariantBrokenException or InvariantViolationException)
            {
                exploration.Assert(false, broken.Message);
            }
            if (History.Violations.Count > 0) exploration.Assert(false, $"{History.Violations[0].Id}: {History.Violations[0].Description}");
            exploration.Observe(HashClusterState(remaining, hasher));
        }
        CheckFinalHistory(exploration);
    }

    /// <summary>
    /// Runs the checks on the complete history, which require that no delivery is outstanding. Only converged iterations get here, because
    /// the explorer aborts those that hit a bound or a known state.
    /// </summary>
    private void CheckFinalHistory(IExploration exploration)
    {
        List<int> up = [];
        foreach (var node in _nodes)
        {
            if (!node.IsUp) continue;
            History.RecordEndOfObservation(node.IncarnationIndex, Now.Nanoseconds);
            up.Add(node.IncarnationIndex);
        }
        History.RunFinalChecks(new HistoryEnding { IsQuiesced = true, ConnectedPartitions = [up] });
        if (History.Violations.Count > 0) exploration.Assert(false, $"{History.Violations[0].Id}: {History.Violations[0].Description}");
    }

    /// <summary>The unused part of the fault budget.</summary>
    private sealed class RemainingFaults
    {
        public int Crashes { get; set; }

        public int Partitions { get; set; }

        public int Losses { get; set; }

        public int EarlyTimers { get; set; }

        public bool IsPartitioned { get; set; }
    }

    /// <summary>
    /// Lists the enabled steps and returns their count. Messages and notifications come first, in node order, then time, then faults. The
    /// first entry is the default, fault-free choice.
    /// </summary>
    private int CollectEnabledSteps(FaultBudget faults, RemainingFaults remaining, Span<int> ids, Span<int> positions)
    {
        var count = 0;
        var size = _nodes.Length;
        var isQuiet = IsQuiet();
        for (var to = 0; to < size && !isQuiet; to++)
        {
            for (var from = 0; from < size; from++)
            {
                if (_notifications[GetChannelIndex(from, to)].Count > 0)
                    (ids[count], positions[count++]) = (NotifyId + (from * size) + to, to);
                if (_channels[GetChannelIndex(from, to)].Count > 0) (ids[count], positions[count++]) = (DeliverId + (from * size) + to, to);
            }
        }
        var hasConverged = isQuiet
            && (remaining.IsPartitioned
                ? HasConverged(NodeSet.FromPosition(0)) && HasConverged(Nodes.All.Without(0))
                : HasConverged(Nodes.All));
        if (hasConverged) (ids[count], positions[count++]) = (remaining.IsPartitioned ? HealId : EndId, size);
        if ((isQuiet && !hasConverged) || (!isQuiet && remaining.EarlyTimers > 0)) (ids[count], positions[count++]) = (TimeId, size);
        if (remaining.Crashes > 0)
        {
            foreach (var node in _nodes) if (node.IsUp) (ids[count], positions[count++]) = (CrashId + node.Position, node.Position);
        }
        if (remaining.Partitions > 0 && !remaining.IsPartitioned) (ids[count], positions[count++]) = (PartitionId, size);
        if (remaining.IsPartitioned && !hasConverged) (ids[count], positions[count++]) = (HealId, size);
        if (remaining.Losses == 0) return count;
        for (var channel = 0; channel < size * size; channel++)
        {
            if (_channels[channel].TryPeek(out var packet) && packet.Kind == ToPacketKind(faults.LostMessageKind))
                (ids[count], positions[count++]) = (LoseId + channel, channel % size);
        }
        return count;
    }

    private static PacketKind ToPacketKind(DatagramKind kind) => (PacketKind)((int)kind - RingPacketKindOffset);

    private void RunStep(int id, RemainingFaults remaining)
    {
        var size = _nodes.Length;
        switch (id)
        {
            case TimeId:
                if (!IsQuiet()) remaining.EarlyTimers--;
                AdvanceToNextTimer();
                break;
            case PartitionId: remaining.Partitions--; remaining.IsPartitioned = true; SetPartitioned(true); break;
            case HealId: remaining.IsPartitioned = false; SetPartitioned(false); break;
            case >= NotifyId: DeliverNotification((id - NotifyId) / size, (id - NotifyId) % size); break;
            case >= LoseId: remaining.Losses--; _channels[id - LoseId].Dequeue(); break;
            case >= DeliverId: DeliverPacket((id - DeliverId) / size, (id - DeliverId) % size); break;
            default: remaining.Crashes--; Crash(_nodes[id - CrashId]); break;
        }
        FinishReservations();
    }

    private void RunDefaultStep()
    {
        Span<int> ids = stackalloc int[IdsMax];
        Span<int> positions = stackalloc int[IdsMax];
        var remaining = new RemainingFaults();
        if (CollectEnabledSteps(NoFaults, remaining, ids, positions) > 0 && ids[0] != EndId) RunStep(ids[0], remaining);
        else AdvanceToNextTimer();
    }

    private void DeliverPacket(int from, int to)
    {
        var packet = _channels[GetChannelIndex(from, to)].Dequeue();
        _consecutiveTokenHops = packet.Kind == PacketKind.Token ? _consecutiveTokenHops + 1 : 0;
        if (!_nodes[to].IsUp) return;
        if (packet.ReportedReachableNodes is { } row) _nodes[to].OnConnectivityReport(from, packet.Incarnation, row);
        else _nodes[to].Receive(from, packet.Incarnation, packet.Bytes);
    }

    private void DeliverNotification(int peer, int observer)
    {
        var change = _notifications[GetChannelIndex(peer, observer)].Dequeue();
        if (_nodes[observer].IsUp) _nodes[observer].OnReachabilityChanged(peer, change.Incarnation, change.IsReachable);
    }

    private void AdvanceToNextTimer()
    {
        var earliest = Instant.Never;
        foreach (var node in _nodes)
        {
            if (node.Ring is not { } ring) continue;
            if (ring.NextDeadline < earliest) earliest = ring.NextDeadline;
            if (node.Quorum!.NextDeadline < earliest) earliest = node.Quorum.NextDeadline; // Ring and Quorum are null together.
        }
        if (earliest == Instant.Never) return;
        _consecutiveTokenHops = 0;
        if (earliest > Now) Now = earliest;
        foreach (var node in _nodes)
        {
            // Ring and Quorum are null together.
            if (node.Ring is not { } ring || (ring.NextDeadline > Now && node.Quorum!.NextDeadline > Now)) continue;
            node.Tick();
            return;
        }
    }

    private void Crash(IdealLinkNode crashed)
    {
        crashed.Crash();
        for (var other = 0; other < _nodes.Length; other++)
        {
            _channels[GetChannelIndex(other, crashed.Position)].Clear();
            if (!_isPathBlocked[crashed.Position, other]) QueueNotification(_nodes[other], crashed, isReachable: false);
        }
    }

    private void SetPartitioned(bool isCut)
    {
        for (var other = 1; other < _nodes.Length; other++)
        {
            _isPathBlocked[0, other] = _isPathBlocked[other, 0] = isCut;
            if (isCut)
            {
                _channels[GetChannelIndex(0, other)].Clear();
                _channels[GetChannelIndex(other, 0)].Clear();
            }
            QueueNotification(_nodes[0], _nodes[other], !isCut);
            QueueNotification(_nodes[other], _nodes[0], !isCut);
        }
    }

    private void QueueNotification(IdealLinkNode observer, IdealLinkNode peer, bool isReachable)
    {
        if (observer == peer || !observer.IsUp || (isReachable && !peer.IsUp)) return;
        _notifications[GetChannelIndex(peer.Position, observer.Position)]
            .Enqueue(new ReachabilityChange(peer.CurrentIncarnationId, isReachable));
    }

    private void FinishReservations()
    {
        if (_reservations.Count == 0) return;
        foreach (var (node, upTo) in _reservations.ToArray()) node.OnRingSequenceReserved(upTo);
        _reservations.Clear();
    }

    private int GetChannelIndex(int from, int to) => (from * _nodes.Length) + to;

    /// <summary>
    /// Returns whether time may advance: nothing is in flight, or only a token that has completed several idle rotations.
    /// </summary>
    private bool IsQuiet()
    {
        foreach (var queue in _notifications) if (queue.Count > 0) return false;
        var packets = 0;
        foreach (var channel in _channels)
        {
            packets += channel.Count;
            if (channel.TryPeek(out var packet) && packet.Kind != PacketKind.Token) return false;
        }
        return packets == 0 || (packets == 1 && _consecutiveTokenHops >= IdleRotationsMax * _nodes.Length);
    }

    /// <summary>
    /// Returns whether the running nodes of a partition share a view of exactly those nodes, have delivered equally many messages in it,
    /// and have nothing outstanding. Empty channels alone prove nothing, because the token may have been lost.
    /// </summary>
    private bool HasConverged(NodeSet partition)
    {
        IdealLinkNode? first = null;
        var up = 0;
        foreach (var position in partition)
        {
            var node = _nodes[position];
            if (!node.IsUp) continue;
            up++;
            first ??= node;
            // An idle node has a view.
            if (!IsIdle(node) || node.View!.Id != first.View!.Id || node.DeliveredInViewCount != first.DeliveredInViewCount) return false;
        }
        return first is null || first.View!.Members.Count == up; // An idle node has a view.
    }

    private static bool IsIdle(IdealLinkNode node) =>
        node is
        {
            View: not null, OutstandingMessageCount: 0, Ring: { State: TotemState.Operational, QueuedMessages: 0 },
            Quorum.State.IsSynchronizing: false
        };

    private ulong HashClusterState(RemainingFaults remaining, StateHasher hasher)
    {
        foreach (var node in _nodes) node.RefreshStateHash(hasher);
        hasher.Begin(Now);
        hasher.Add((uint)remaining.Crashes | ((uint)remaining.Partitions << 4) | ((uint)remaining.Losses << 8)
            | ((uint)remaining.EarlyTimers << 12) | (remaining.IsPartitioned ? 1u << 16 : 0) | ((uint)_consecutiveTokenHops << 20));
        foreach (var node in _nodes) hasher.Add((long)node.StateHash);
        foreach (var channel in _channels)
        {
            hasher.Add(channel.Count);
            foreach (var packet in channel)
            {
                hasher.AddBytes(packet.Bytes);
                hasher.Add((long)(packet.ReportedReachableNodes?.Bits ?? ulong.MaxValue));
            }
        }
        foreach (var queue in _notifications)
        {
            hasher.Add(queue.Count);
            foreach (var item in queue) hasher.Add(item.IsReachable ? 1 : 0);
        }
        return hasher.End();
    }
}
