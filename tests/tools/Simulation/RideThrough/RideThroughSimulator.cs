using System.Diagnostics;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Virtual;
using Membership.Virtual.Witness;
using static Membership.Simulation.CopySimulator;

namespace Membership.Simulation.RideThrough;

/// <summary>
/// Simulates a cluster with a service on every node. First only the nodes outside a healthy quorum are disturbed, and the healthy nodes
/// must keep their leases (I78). Then any node is disturbed while votes change, and no resource or lock may get two holders (I41, I44).
/// </summary>
internal sealed class RideThroughSimulator
{
    private const long Second = 1_000_000_000;
    private const long PhaseDuration = 15 * Second;

    /// <summary>Covers the longest hold-down and a decision of the witness.</summary>
    private const long RecoveryTimeout = 150 * Second;

    /// <summary>Two clocks with this drift in opposite directions differ by almost the 20 % that leases tolerate.</summary>
    private const long HeavyDriftPpm = 90_000;

    public static readonly QuorumOptions[] QuorumModes =
    [
        .. Quorums,
        Majority(7),
        Majority(4) with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 },
        Majority(5) with { Mode = QuorumMode.LastManStanding, LastManStandingWindow = TimeSpan.FromMilliseconds(300) },
        Majority(3) with { Voters = [new Voter(new NodeId(1), 3), new Voter(new NodeId(2), 1), new Voter(new NodeId(3), 1)] },
    ];

    private readonly SeededRandom _random;
    private readonly SimulatedCluster _world;
    private readonly VirtualWitness? _witness;
    private readonly Disturbances _disturbances;

    private RideThroughSimulator(ulong seed, Action<string>? trace)
    {
        _random = new SeededRandom(seed);
        var quorum = QuorumModes[_random.Next(QuorumModes.Length)];
        var options = new SimulatedClusterOptions
        {
            NodeCount = quorum.Voters.Count,
            LinkCount = 1 + _random.Next(2),
            Quorum = quorum,
            Grace = RandomizedRunSettings.ChooseGrace(seed, isRequested: null),
            Resources =
            [
                .. quorum.Voters.Select(static voter => new ResourceSpec(ServiceOn(voter.Node), "process", "{}") { Only = [voter.Node] }),
                .. quorum.Voters.Select(static voter => new ResourceSpec($"address-{voter.Node}", "ip", "{}") { Prefer = [voter.Node] }),
                .. quorum.Voters.Select(static voter => new ResourceSpec($"script-{voter.Node}", "script", "{}")
                {
                    Prefer = [voter.Node],
                    Grace = TimeSpan.FromSeconds(voter.Node.Value),
                }),
            ],
        };
        _world = new SimulatedCluster(options, seed, new KeyedHashCipherSuite()) { TraceSink = trace };
        _world.Network.Options = new NetworkOptions { Latency = (long)_random.NextLogUniform(1e6, 1e7) };
        _world.History.RequiresSingleQuoratePartition = _world.History.RequiresPrimaryViewOverlap = false;
        _world.ChecksStartsBeforeFencing = false;
        if (quorum.Witness != WitnessAlgorithm.None) _witness = new VirtualWitness(_world, quorum.Witness, quorum.WitnessVotes);
        _disturbances = new Disturbances(_world, options.LinkCount, _witness, _random.Fork(1));
        var hasHeavyDrift = _random.Chance(0.5);
        foreach (var host in _world.Hosts)
        {
            host.DiskLatency = (long)_random.NextLogUniform(1e6, 1e8);
            if (hasHeavyDrift) host.ClockDriftPpm = _random.Chance(0.5) ? HeavyDriftPpm : -HeavyDriftPpm;
        }
    }

    public static SimulationRunResult Run(ulong seed, Action<string>? trace)
    {
        var began = Stopwatch.GetTimestamp();
        var simulator = new RideThroughSimulator(seed, trace);
        return SimulationRunResult.Capture(seed, simulator._world, began, simulator.RunPhases);
    }

    /// <summary>Returns the name of the resource that can run only on the given node.</summary>
    public static string ServiceOn(NodeId node) => $"on-{node}";

    private void RunPhases()
    {
        foreach (var host in _world.Hosts) host.Start(hasDisk: true);
        AwaitAllServices();
        DisturbAllButHealthyQuorum();
        foreach (var host in _world.Hosts) host.StartLockClients(1, migrate: false);
        if (_random.Chance(0.5)) RepairAndAwaitAllServices();
        DisturbAnyNode();
        foreach (var host in _world.Hosts) host.StopLockClients();
        RepairAndAwaitAllServices();
    }

    private void DisturbAllButHealthyQuorum()
    {
        var healthy = ChooseHealthyQuorum();
        var check = new LeaseContinuityCheck(_world, healthy, _witness);
        _world.WriteTraceLine(healthy[0], $"is healthy, with all of {string.Join(',', healthy.Select(static host => host.Id))}");
        _disturbances.ScheduleLinkFaults(PhaseDuration);
        _disturbances.ScheduleNodeFaults([.. _world.Hosts.Except(healthy)], PhaseDuration);
        Advance(PhaseDuration, () =>
        {
            check.Verify();
            return false;
        });
    }

    private void DisturbAnyNode()
    {
        _disturbances.ScheduleNodeFaults([.. _world.Hosts.Where(_ => _random.Chance(0.6))], PhaseDuration);
        _disturbances.ScheduleWitnessFaults(PhaseDuration);
        if (_witness is null) _disturbances.ScheduleVoteChanges(PhaseDuration);
        Advance(PhaseDuration, static () => false);
    }

    /// <summary>Adds random nodes until they are quorate. In two-node mode, promises need both nodes.</summary>
    private List<SimulatedHost> ChooseHealthyQuorum()
    {
        if (_world.Hosts[0].ConfigurationFile.Mode == QuorumMode.TwoNode) return [.. _world.Hosts];
        var input = _world.Hosts[0].Node!.LastQuorumDecisionInput;   // not null: all nodes are running
        List<SimulatedHost> healthy = [], others = [.. _world.Hosts];
        do
        {
            healthy.Add(others[_random.Next(others.Count)]);
            others.Remove(healthy[^1]);
        }
        while (!QuorumRule.Decide(input.WithoutMembers([.. others.Select(static host => host.Id)])).IsQuorate);
        return healthy;
    }

    private void RepairAndAwaitAllServices()
    {
        _disturbances.RepairAll();
        AwaitAllServices();
    }

    private void AwaitAllServices()
    {
        for (var end = _world.Now + RecoveryTimeout; _world.Now < end; Advance(Second / 2, static () => false))
        {
            if (_world.Hosts.All(IsSettled)) return;
        }

        throw new InvariantViolationException("I52", $"node {_world.Hosts.First(host => !IsSettled(host)).Id} does not run its service");
    }

    private bool IsSettled(SimulatedHost host) =>
        host.ServesResource(ServiceOn(host.Id)) && host.LastRegularView?.Members.Count == _world.Hosts.Count
        && host.Node is { Resources.IsClear: true, Quorum: var quorum } && quorum.ProtocolVersion == host.SupportedProtocolVersion
        && (_witness is null || quorum.WitnessGrantHolders.Contains(host.Id));

    private void Advance(long duration, Func<bool> until)
    {
        _world.RunTo(_world.Now + duration, until);
        if (_world.History.Violations is [var first, ..]) throw new InvariantViolationException(first.Id, first.Description);
    }
}
