using System.Diagnostics;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Quorum;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Simulation.RideThrough;

/// <summary>
/// Checks I81: a disturbance that ends two seconds before the grace fences no node, promotes no copy, and restarts nothing that has not
/// failed over. The check counts the keepers' starts and the power cuts, so it does not depend on what the daemons report.
/// </summary>
internal sealed class HiccupSimulator
{
    private const long Second = 1_000_000_000;
    private const long Grace = 8 * Second;
    private const long LongestHiccup = Grace - (2 * Second);
    private const long WatchdogTimeout = 10 * Second;
    private const long RecoveryTimeout = 150 * Second;
    private const int HiccupCount = 4;
    private const string Held = "held";

    private readonly SeededRandom _random;
    private readonly SimulatedCluster _world;
    private readonly CopyScenario _database;
    private readonly bool _isTwoNode;

    private HiccupSimulator(ulong seed, bool hasGrace, Action<string>? trace)
    {
        _random = new SeededRandom(seed);
        var quorum = RideThroughSimulator.QuorumModes[_random.Next(RideThroughSimulator.QuorumModes.Length)];
        var nodes = quorum.Voters.Count;
        _isTwoNode = quorum.Mode == QuorumMode.TwoNode;
        var options = CopyScenario.AddDatabase(new SimulatedClusterOptions { NodeCount = nodes, Quorum = quorum }, _random.Next);
        options = options with
        {
            Grace = hasGrace ? TimeSpan.FromTicks(Grace / TimeSpan.NanosecondsPerTick) : TimeSpan.Zero,
            Resources = [.. options.Resources, .. ListServices(quorum)],
            Fencing = new VirtualFencingOptions
            {
                PowerSupplyCounts = [.. Enumerable.Repeat(_random.Chance(0.8) ? 1 : 0, nodes)],
                StatusAfterPowerLoss = PowerStatus.Off,
                PowerOffTimeout = TimeSpan.FromSeconds(2),
                TwoNodeFencingDelay = TimeSpan.FromSeconds(4),
                MaxSwitchTime = Second / 10,
                FalseSuccessRate = 0,
                WatchdogTimeouts = [.. Enumerable.Repeat(_random.Chance(0.5) ? WatchdogTimeout : 0, nodes)],
                MaxBootTime = Second,
                HungStopRate = 0,
            },
        };
        _world = new SimulatedCluster(options, seed, new KeyedHashCipherSuite()) { TraceSink = trace };
        _world.Network.Options = new NetworkOptions { Latency = (long)_random.NextLogUniform(1e6, 1e7) };
        foreach (var host in _world.Hosts) host.DiskLatency = (long)_random.NextLogUniform(1e6, 1e8);
        _database = new CopyScenario(_world, _random.Next, Advance, static action => action());
    }

    public static SimulationRunResult Run(ulong seed, Action<string>? trace, bool hasGrace = true)
    {
        var began = Stopwatch.GetTimestamp();
        var simulator = new HiccupSimulator(seed, hasGrace, trace);
        return SimulationRunResult.Capture(seed, simulator._world, began, simulator.RunHiccups);
    }

    private IEnumerable<ResourceSpec> ListServices(QuorumOptions quorum) =>
    [
        new("exclusive-address", "ip", "{}") { Exclusive = _isTwoNode, Prefer = [quorum.Voters[_random.Next(quorum.Voters.Count)].Node] },
        new("disk", "script", "{}") { With = "exclusive-address", Exclusive = _isTwoNode },
        new("exclusive", "script", "{}") { With = "disk", Exclusive = true, FencesOnStopFailure = true },
        new("timed-address", "ip", "{}") { Exclusive = _isTwoNode },
        new("timed", "script", "{}") { With = "timed-address", Exclusive = _isTwoNode, Grace = TimeSpan.FromSeconds(Grace / Second) },
        new("held-address", "ip", "{}") { Exclusive = _isTwoNode },
        new(Held, "script", "{}") { With = "held-address", Exclusive = _isTwoNode },
        .. quorum.Voters.Select(voter =>
            new ResourceSpec(RideThroughSimulator.ServiceOn(voter.Node), "process", "{}") { Only = [voter.Node], Exclusive = _isTwoNode }),
    ];

    private void RunHiccups()
    {
        _database.Boot();
        AwaitRest("the start");
        _world.Hosts[0].SubmitOperatorCommand(new Operation.ResourceCommand(Held, ResourceAction.Hold, default));
        Advance(5 * Second, static () => false);
        var starts = CountStarts();
        for (var left = HiccupCount; left > 0; left--)
        {
            var hiccup = Disturb((long)_random.NextLogUniform(0.3 * Second, LongestHiccup));
            AwaitRest(hiccup);
            if (_world.FencingStatistics is not { FencedHostCount: 0, WatchdogResetCount: 0 })
                throw new InvariantViolationException("I81", $"a node was fenced or reset after {hiccup}");
            if (CountStarts().Except(starts).Select(static each => each.Name).ToList() is [_, ..] restarted)
                throw new InvariantViolationException("I81", $"{string.Join(", ", restarted)} restarted after {hiccup}");

            // Frequent lease expiries rightly move the resources of a node.
            Advance(30 * Second, static () => false);
        }
    }

    /// <summary>Injects a disturbance and lets it pass. Returns its description.</summary>
    private string Disturb(long duration)
    {
        var victim = _world.Hosts[_random.Next(_world.Hosts.Count)];
        var all = _world.Hosts.SelectMany(_ => _world.Hosts, static (from, to) => (From: from, To: to)).Where(path => path.From != path.To);
        var side = _world.Hosts.Where(_ => _random.Chance(0.5)).ToList();
        (string Name, IEnumerable<(SimulatedHost From, SimulatedHost To)> Paths, List<SimulatedHost> Paused)[] kinds =
        [
            ("the switch was silent", all, []),
            ($"node {victim.Id} was cut off", all.Where(path => path.From == victim || path.To == victim), []),
            ($"node {victim.Id} received nothing", all.Where(path => path.To == victim), []),
            ($"node {victim.Id} was not heard", all.Where(path => path.From == victim), []),
            ("the network was split", all.Where(path => side.Contains(path.From) != side.Contains(path.To)), []),
            ($"node {victim.Id} was paused", [], [victim]),
            ("several nodes were paused", [], side),
        ];
        var (name, paths, paused) = kinds[_random.Next(kinds.Length)];
        var description = $"{name} for {duration / 1_000_000} ms";
        _world.WriteTraceLine(victim, $"FAULT: {description}");
        foreach (var host in paused) host.PauseHost(duration);
        foreach (var (from, to) in paths) _world.Network.ChangeLinkBlockCount(from.NodeIndex, to.NodeIndex, 0, 1);
        Advance(duration, static () => false);
        foreach (var (from, to) in paths) _world.Network.ChangeLinkBlockCount(from.NodeIndex, to.NodeIndex, 0, -1);
        Advance(Grace, static () => false);
        return description;
    }

    private List<(string Name, int Count)> CountStarts() =>
        [.. _world.InitialResources.Select(spec => (spec.Name, _world.Hosts.Sum(host => host.CountStarts(spec.Name))))];

    private void AwaitRest(string after)
    {
        for (var end = _world.Now + RecoveryTimeout; _world.Now < end; Advance(Second / 2, static () => false))
        {
            if (FindStopped() is null && _world.Hosts.All(IsSettled)) return;
        }

        throw new InvariantViolationException("I81", $"{FindStopped()?.Name ?? "the cluster"} has not recovered after {after}");
    }

    private ResourceSpec? FindStopped() =>
        _world.InitialResources.FirstOrDefault(spec => !_world.Hosts.Any(host => host.ServesResource(spec.Name)));

    private bool IsSettled(SimulatedHost host) =>
        host.LastRegularView?.Members.Count == _world.Hosts.Count
        && host.Node is { Resources.IsClear: true, Quorum: var quorum } && quorum.ProtocolVersion == host.SupportedProtocolVersion
        && (quorum.WitnessVotes == 0 || quorum.WitnessGrantHolders.Contains(host.Id));

    private void Advance(long duration, Func<bool> until)
    {
        _world.RunTo(_world.Now + duration, until);
        if (_world.History.Violations is [var first, ..]) throw new InvariantViolationException(first.Id, first.Description);
    }
}
