using Membership.Daemon.Witness;
using Membership.Daemon.Witness.Client;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.Witness;
using View = Membership.Totem.View;
using ViewMember = Membership.Totem.ViewMember;
using WireAnswer = Membership.V1.WitnessAnswer;

namespace Membership.Daemon.Tests.Witness;

/// <summary>
/// Simulates nodes with real witness leases, a real witness core and the network between them, in simulated time. All faults are generated
/// from a seed.
/// </summary>
/// <remarks>
/// The ring is modelled only by its guarantees: view sequence numbers increase, and a member leaves a view at most one failure detection
/// time after another member did. A member's grant counts for the rest of its view for one more failure detection time, because the others
/// may rely on it until they notice the change. Rings that hold the votes agree on voting configurations as the quorum layer does; see
/// WitnessSimulation.Voting.cs.
/// </remarks>
internal sealed partial class WitnessSimulation
{
    private const double StepSeconds = 0.02;
    private const double RunSeconds = 90;
    private const double FaultFreeSeconds = 40;
    private const double SettleSeconds = 2;
    private const double LeaseSeconds = 6;
    private const double LongLeaseSeconds = 9;
    private const int TickSteps = 5;

    /// <summary>The maximum rate at which chrony slews a clock, in either direction.</summary>
    private const double MaxClockSlewRate = 1.0 / 12;

    private readonly Random _random;
    private readonly bool _losesDisk;
    private readonly SimulatedNode[] _nodes;
    private readonly WitnessAlgorithm _algorithm;
    private readonly List<GrantPeriod> _grantPeriods = [];
    private readonly List<(double At, Action Deliver)> _inFlight = [];
    private PersistedWitnessGrant? _disk;
    private WitnessClusterState? _witness;
    private double _witnessStarted;
    private double _witnessRate = 1;
    private ulong _sequence = 1;
    private ulong _lastIncarnation = 100;
    private ulong _sessions;
    private ulong _lastEpoch;
    private double _now;
    private bool _faultsStopped;

    /// <param name="seed">The random seed, which determines the whole run.</param>
    /// <param name="losesDisk">Whether the witness may restart without its saved state.</param>
    public WitnessSimulation(int seed, bool losesDisk = true)
    {
        _losesDisk = losesDisk;
        _random = new Random(seed);
        _nodes = [.. Enumerable.Range(1, _random.Next(2, 6)).Select(id => new SimulatedNode((ushort)id))];
        _algorithm = _random.Next(2) == 0 ? WitnessAlgorithm.FiftyFiftySplit : WitnessAlgorithm.LastManStanding;
        foreach (var node in _nodes) StartNode(node);
        StartWitness();
    }

    public string? Violation { get; private set; }

    public string? EpochViolation { get; private set; }

    public int GrantCount { get; private set; }

    public bool AnyNodeHasGrant => _nodes.Any(node => node.Lease?.CurrentResponse is { IsGranted: true });

    public void Run()
    {
        while (_now < RunSeconds && Violation is null) Step();
    }

    /// <summary>
    /// Stops all faults, starts every node and the witness, merges the nodes into one view and lets the simulation run on.
    /// </summary>
    public void RunWithoutFaults()
    {
        _faultsStopped = true;
        if (_witness is null) StartWitness();
        foreach (var node in _nodes)
        {
            if (!node.IsUp) StartNode(node);
            node.ReachesWitness = true;
        }

        FormPartitions([_nodes]);
        var end = _now + FaultFreeSeconds;
        while (_now < end) Step();
    }

    private void Step()
    {
        _now += StepSeconds;
        if (!_faultsStopped) InjectFaults();
        foreach (var node in _nodes) InstallViewIfDue(node);
        Deliver();
        if (_witness is { } witness && witness.NextDeadline <= WitnessNow) Evaluate(witness);
        if ((int)(_now / StepSeconds) % TickSteps == 0)
        {
            foreach (var node in _nodes) Tick(node);
        }

        AdvanceVotingChanges();
        CheckGrantOverlap();
    }

    private Instant WitnessNow => new((long)((_now - _witnessStarted) * _witnessRate * 1e9));

    private Instant NodeNow(SimulatedNode node) => new((long)(((_now * node.ClockRate) + node.ClockOffset) * 1e9));

    private bool OccursRandomly(double perSecond) => _random.NextDouble() < perSecond * StepSeconds;

    private double RandomClockRate() => 1 + (((_random.NextDouble() * 2) - 1) * MaxClockSlewRate);

    private void InjectFaults()
    {
        if (OccursRandomly(0.2)) FormPartitions(RandomPartitions());
        foreach (var node in _nodes)
        {
            if (node.IsUp && OccursRandomly(0.02)) Crash(node);
            else if (!node.IsUp && OccursRandomly(0.5)) StartNode(node);
            if (OccursRandomly(0.05)) node.ReachesWitness = !node.ReachesWitness;
            if (node.Session is { } session && !node.ReachesWitness && OccursRandomly(0.5)) DropSession(node, session);
            if (node.IsUp && OccursRandomly(0.03)) ChangeLease(node);
        }

        if (_witness is not null && OccursRandomly(0.03)) _witness = null;
        else if (_witness is null && OccursRandomly(0.4)) StartWitness();
    }

    private void StartWitness()
    {
        if (_random.Next(3) == 0 && _losesDisk) _disk = null;
        _witnessStarted = _now;
        _witnessRate = RandomClockRate();
        _witness = new WitnessClusterState(new Instant(0), _disk);
        // The Where clause excludes null.
        foreach (var node in _nodes.Where(node => node.Session is not null)) DropSession(node, node.Session!.Value);
    }

    private void StartNode(SimulatedNode node)
    {
        node.Incarnation = ++_lastIncarnation;
        node.IsUp = true;
        node.ClockRate = RandomClockRate();
        node.ClockOffset = _random.Next(1, 1000);
        node.ReachesWitness = true;
        node.Hello = RandomHello(node);
        node.Lease = new WitnessLease(node.Hello, Votes);
        node.Session = null;
        node.PendingView = null;
        node.Ring = null;
        ScheduleView(node, CreateRing([node]), 0);
    }

    private Dictionary<ushort, ulong> Votes => _nodes.ToDictionary(node => node.Id.Value, _ => 1UL);

    private WitnessSessionHello RandomHello(SimulatedNode node)
    {
        var lease = TimeSpan.FromSeconds(_random.Next(4) == 0 ? LongLeaseSeconds : LeaseSeconds);
        return new WitnessSessionHello(
            node.Id, node.Incarnation, $"{lease}", _algorithm, 1, WitnessTieBreaker.Lowest, lease,
            TimeSpan.FromSeconds(SettleSeconds))
        { LinkDownTimeout = TimeSpan.FromSeconds(SettleSeconds) * 3 / 11 };
    }

    /// <summary>Changes the lease setting of a running node. The node keeps its current grant and starts a new session.</summary>
    private void ChangeLease(SimulatedNode node)
    {
        if (node.Session is { } session) DropSession(node, session);
        node.Hello = RandomHello(node);
        node.Lease!.UpdateSettings(node.Hello, Votes); // a running node has a lease
    }

    private void Crash(SimulatedNode node)
    {
        foreach (var period in _grantPeriods.Where(period => period.Node == node && period.End is null)) EndGrantPeriod(period);
        node.IsUp = false;
        node.Lease = null;
        if (node.Session is { } session) DropSession(node, session);

        // The other members notice the crash within the failure detection time.
        if (node.Ring is { } ring)
        {
            SimulatedNode[] left = [.. _nodes.Where(other => other.IsUp && other.Ring == ring)];
            if (left.Length > 0) FormPartitions([left]);
        }

        node.Ring = null;
        node.PendingView = null;
    }

    private SimulatedNode[][] RandomPartitions() =>
        [.. _nodes.Where(node => node.IsUp).GroupBy(_ => _random.Next(_random.Next(1, 4))).Select(part => part.ToArray())];

    private void FormPartitions(SimulatedNode[][] parts)
    {
        foreach (var part in parts)
        {
            if (part.Length > 0
                && part.All(
                    node => node.Ring is { } ring && ring == part[0].Ring && ring.Members.Count == part.Length && node.PendingView is null))
                continue;
            var ring = CreateRing(part);
            foreach (var node in part) ScheduleView(node, ring, _random.NextDouble() * SettleSeconds * 0.9);
        }
    }

    private RingView CreateRing(SimulatedNode[] members)
    {
        ViewMember[] ordered = [.. members.OrderBy(node => node.Id).Select(node => new ViewMember(node.Id, node.Incarnation))];
        return new RingView(new RingId(ordered[0].Node, _sequence += 4, ordered[0].Incarnation), ordered);
    }

    /// <summary>
    /// Schedules the installation of a view on a node. If another view was already scheduled, the earlier of the two times applies.
    /// </summary>
    private void ScheduleView(SimulatedNode node, RingView ring, double delay)
    {
        var at = _now + delay;
        node.PendingView = (ring, node.PendingView is { } before && before.At < at ? before.At : at);
    }

    private void InstallViewIfDue(SimulatedNode node)
    {
        if (!node.IsUp || node.PendingView is not { } pending || pending.At > _now) return;
        node.PendingView = null;
        foreach (var period in _grantPeriods.Where(period => period.Node == node && period.End is null)) EndGrantPeriod(period);
        var old = node.Ring;
        node.Ring = pending.Ring;
        if (old is not null)
        {
            foreach (var peer in _nodes.Where(peer => peer.IsUp && peer != node && peer.Ring == old && peer.PendingView is null))
                ScheduleView(peer, CreateRing([peer]), _random.NextDouble() * SettleSeconds * 0.9);
        }

        var view = new View(ViewId.Regular(pending.Ring.Id), pending.Ring.Members, null, [], []);
        node.Observation = new ViewObservation(view, _random.Next(2) == 0, null) { VotingConfigurationNumber = node.VotingNumber };
        node.Lease!.RecordObservation(node.Observation); // a running node has a lease
        Tick(node);
    }

    private void Tick(SimulatedNode node)
    {
        if (node.Lease is not { } lease) return;
        var now = NodeNow(node);
        lease.DropGrantIfExpired(now + WitnessClient.TickInterval);
        if (node.Session is { } silent && lease.IsWitnessUnresponsive(now)) DropSession(node, silent);
        if (node.Session is null && node.ReachesWitness && _witness is not null) Connect(node, lease, now);
        if (node.Session is not { } session || lease.TakeDueReport(now) is not { } report) return;
        Send(node, () =>
        {
            // A node that sends reports has a hello message.
            if (_witness is not { } witness || WitnessCodec.FromProto(report, node.Hello!, out _) is not { } read) return;
            if (witness.RecordNodeReport(WitnessNow, session, report.Number, read, report.GrantEpoch) is not null)
                witness.CloseSession(session);
            Evaluate(witness);
        });
    }

    private void Connect(SimulatedNode node, WitnessLease lease, Instant now)
    {
        var session = ++_sessions;
        var hello = node.Hello!; // set by StartNode
        node.Session = session;
        lease.BeginSession(now);
        Send(node, () => _witness?.OpenSession(WitnessNow, session, hello));
    }

    private void DropSession(SimulatedNode node, ulong session)
    {
        node.Session = null;
        node.Lease?.EndSession();
        var at = _now + (_random.NextDouble() * 5);
        _inFlight.Add((at, () => _witness?.CloseSession(session)));
    }

    private void Send(SimulatedNode node, Action deliver)
    {
        if (!node.ReachesWitness) return;
        node.LastDeliveryAt = Math.Max(node.LastDeliveryAt, _now + (_random.NextDouble() * 0.4)); // preserves the order of messages
        _inFlight.Add((node.LastDeliveryAt, deliver));
    }

    private void Deliver()
    {
        while (true)
        {
            var next = -1;
            for (var i = 0; i < _inFlight.Count; i++)
            {
                if (_inFlight[i].At <= _now && (next < 0 || _inFlight[i].At < _inFlight[next].At)) next = i;
            }

            if (next < 0) return;
            var deliver = _inFlight[next].Deliver;
            _inFlight.RemoveAt(next);
            deliver();
        }
    }

    private void Evaluate(WitnessClusterState witness)
    {
        var before = witness.HighestGrantNumber;
        var responses = witness.Evaluate(WitnessNow, out var record);
        if (record is not null)
        {
            if (witness.HighestGrantNumber > before && record.Epoch <= _lastEpoch
                && _nodes.Any(node =>
                    node.Lease is { HighestGrantEpoch: > 0 } lease && lease.HighestGrantEpoch >= record.Epoch && node.Session is not null
                    && lease.IsConnected))
                EpochViolation ??= $"at {_now:0.00}: grant {record.Epoch} after {_lastEpoch}";
            _lastEpoch = Math.Max(_lastEpoch, record.Epoch);
            _disk = record;
        }

        foreach (var response in responses)
        {
            if (_nodes.FirstOrDefault(node => node.Session == response.Session) is not { } node) continue;
            WireAnswer wire = WitnessCodec.ToProto(response);
            Send(node, () =>
            {
                if (node.Session == response.Session && node.Lease is { } lease) lease.OnResponse(NodeNow(node), wire);
            });
        }
    }

    /// <summary>
    /// Tracks the periods in which each node holds a grant, and records a violation if two rings without a common member hold one at the
    /// same time.
    /// </summary>
    private void CheckGrantOverlap()
    {
        foreach (var node in _nodes)
        {
            var current = _grantPeriods.Find(period => period.Node == node && period.End is null);
            var ring = node.Lease?.CurrentResponse is { IsGranted: true } ? node.Ring : null;
            if (current is not null && current.Ring != ring) EndGrantPeriod(current);
            if (ring is null || current?.Ring == ring) continue;
            GrantCount++;
            _grantPeriods.Add(new GrantPeriod(node, ring, _now));
        }

        _grantPeriods.RemoveAll(period => period.End < _now);
        foreach (var one in _grantPeriods)
        {
            foreach (var other in _grantPeriods)
            {
                if (one.Ring == other.Ring || one.Ring.Members.Intersect(other.Ring.Members).Any()) continue;
                Violation ??= $"at {_now:0.00}: {one} and {other}";
            }
        }
    }

    private void EndGrantPeriod(GrantPeriod period) =>
        period.End = period.Ring.Members.Count == 1 ? _now - StepSeconds : _now + SettleSeconds;

    private sealed class SimulatedNode(ushort id)
    {
        public NodeId Id { get; } = new(id);

        public ulong Incarnation { get; set; }

        public bool IsUp { get; set; }

        public double ClockRate { get; set; }

        public double ClockOffset { get; set; }

        public double LastDeliveryAt { get; set; }

        public bool ReachesWitness { get; set; }

        public WitnessSessionHello? Hello { get; set; }

        public WitnessLease? Lease { get; set; }

        public ulong? Session { get; set; }

        public RingView? Ring { get; set; }

        public ViewObservation? Observation { get; set; }

        /// <summary>The highest voting configuration number that this node has persisted.</summary>
        public ulong VotingNumber { get; set; }

        public (RingView Ring, double At)? PendingView { get; set; }
    }

    private sealed record RingView(RingId Id, IReadOnlyList<ViewMember> Members)
    {
        /// <summary>The voting configuration number that the members are persisting, or 0 if no change is pending.</summary>
        public ulong ProposedVotingNumber { get; set; }

        /// <summary>Whether all members have installed the view and exchanged their voting configuration numbers.</summary>
        public bool IsSynchronized { get; set; }

        public bool Equals(RingView? other) => other?.Id == Id;

        public override int GetHashCode() => Id.GetHashCode();
    }

    private sealed record GrantPeriod(SimulatedNode Node, RingView Ring, double Start)
    {
        public double? End { get; set; }

        public override string ToString() =>
            $"node {Node.Id} holds a grant for {Ring.Id} of "
            + $"{string.Join(',', Ring.Members.Select(member => $"{member.Node}/{member.Incarnation}"))} since "
            + $"{Start:0.00}{(End is { } end ? $" (counted to {end:0.00})" : "")}";
    }
}
