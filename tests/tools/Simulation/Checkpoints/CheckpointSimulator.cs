using System.Diagnostics;
using Membership.Checkpoints;
using Membership.Quorum;
using Membership.Virtual;

namespace Membership.Simulation.Checkpoints;

/// <summary>Reads and writes a checkpoint under the faults of one seed, and expects writes to resume afterwards (I103).</summary>
internal sealed class CheckpointSimulator
{
    private const int FaultCount = 30;
    private const long Second = CheckpointCluster.Second;

    private static readonly long[] Pauses = [0, Second / 100, Second / 3, 2 * Second, 4 * Second, 4 * Second, 8 * Second];

    private readonly SeededRandom _random;
    private readonly CheckpointCluster _cluster;
    private readonly CursorClients _clients;
    private readonly bool _forcesQuorum;
    private bool _hasLostDisk;

    private CheckpointSimulator(ulong seed)
    {
        _random = new SeededRandom(seed);
        var quorum = Choose(CopySimulator.Quorums);
        _cluster = new CheckpointCluster(
            new SimulatedClusterOptions { NodeCount = quorum.Voters.Count, Quorum = quorum, RecallsConfirmations = true }, seed);
        (_clients, _forcesQuorum) = (new CursorClients(World, _random), _random.Chance(0.4));
        foreach (var host in Hosts) host.DiskLatency = (long)_random.NextLogUniform(1e6, 2e8);
    }

    private SimulatedCluster World => _cluster.World;

    private IReadOnlyList<SimulatedHost> Hosts => _cluster.Hosts;

    public static SimulationRunResult Run(ulong seed, Action<string>? trace)
    {
        var run = new CheckpointSimulator(seed);
        run.World.TraceSink = trace;
        var result = SimulationRunResult.Capture(seed, run.World, Stopwatch.GetTimestamp(), run.Play);
        return result with { Sends = run._clients.AcknowledgedCount };
    }

    private void Play()
    {
        _cluster.StartAll();
        _cluster.Advance(5 * Second);
        for (var i = 0; i < FaultCount; i++)
        {
            Work(Choose(Pauses), writes: _random.Chance(0.6));
            var faults = ListFaults(Choose(Hosts));
            var index = _random.Next(faults.Length);
            World.WriteTraceLine(Hosts[0], $"fault {index}");
            faults[index]();
        }

        Recover();
    }

    private Action[] ListFaults(SimulatedHost host) =>
    [
        Repair,
        Repair,
        Repair,
        () => Isolate(host),
        host.LosePower,
        host.Crash,
        host.StopCleanly,
        () => host.Start(hasDisk: true),
        () => host.PauseDaemon(Choose(Pauses)),
        () => host.CheckpointFileHangsUntil = World.Now + Choose(Pauses),
        () => RestartWithout(host),
        () => RestartWithout(null),
        () => StoreOnlyOn(host),
        () => ChangeVotes(host),
        () => LoseDisk(host),
        () => _cluster.Witness?.SetReachable(host.NodeIndex, canReach: false),
        () => _cluster.Witness?.Restart(),
    ];

    /// <summary>Lets time pass while the clients send requests, and an operator sometimes helps a partition.</summary>
    private void Work(long duration, bool writes)
    {
        for (var end = World.Now + duration; World.Now < end;)
        {
            var host = Choose(Hosts);
            if (writes && _random.Chance(0.6)) _clients.Write(host);
            else _clients.Read(host);
            if (_random.Chance(0.1)) CheckpointCluster.ConfirmDown(host);
            if (_forcesQuorum && _random.Chance(0.05)) _cluster.ForceQuorum(host);
            _cluster.Advance(Math.Min(end - World.Now, (long)_random.NextLogUniform(1e6, 1e9)));
        }
    }

    private void Isolate(SimulatedHost host)
    {
        foreach (var other in Hosts.Where(other => other != host))
        {
            World.Network.ChangeLinkBlockCount(host.NodeIndex, other.NodeIndex, 0, 1);
            World.Network.ChangeLinkBlockCount(other.NodeIndex, host.NodeIndex, 0, 1);
        }
    }

    private void RestartWithout(SimulatedHost? missing)
    {
        _cluster.CutPower();
        _clients.PowerCuts++;
        foreach (var host in Hosts) host.CheckpointFileHangsUntil = 0;
        foreach (var host in Hosts.Where(host => host != missing)) host.Start(hasDisk: true);
    }

    /// <summary>Changes reach one disk only, which is missing after a power cut.</summary>
    private void StoreOnlyOn(SimulatedHost host)
    {
        foreach (var other in Hosts.Where(other => other != host)) other.CheckpointFileHangsUntil = World.Now + (10 * Second);
        if (_random.Chance(0.3)) ChangeVotes(host);
        Work(Second, writes: true);
        RestartWithout(host);
    }

    private void ChangeVotes(SimulatedHost host) => host.ChangeQuorum(new QuorumChange.SetVotes(host.Id, Choose<ulong>([0, 1, 1, 5])));

    /// <summary>Loses at most one disk, and never the only sign that a table has existed.</summary>
    private void LoseDisk(SimulatedHost host)
    {
        if (_hasLostDisk || _random.Chance(0.7) || !Hosts.All(static each => each.CheckpointsOnDisk?.Table.Entries.Count > 0)) return;
        _hasLostDisk = true;
        if (_cluster.Witness is { } witness && _random.Chance(0.5)) witness.Restart(hasDisk: false);
        else _cluster.ReplaceDisk(host);
    }

    private void Repair()
    {
        World.Network.HealAll();
        _cluster.Witness?.RestoreAllConnectivity();
        _cluster.StartAll();
    }

    private void Recover()
    {
        var (deadline, wanted) = (World.Now + (150 * Second), _clients.AcknowledgedCount + 10);
        while (_clients.AcknowledgedCount < wanted && World.Now < deadline)
        {
            Repair();
            _clients.Write(Choose(Hosts));
            _cluster.Advance(Second);
        }

        if (_clients.AcknowledgedCount >= wanted) return;
        if (_hasLostDisk && _cluster.Ask(Hosts[0], new CheckpointRequest(CheckpointAction.AcceptLoss, "")).IsLossAccepted) return;
        var wait = _cluster.Ask(Hosts[0], new CheckpointRequest(CheckpointAction.List, "")).Wait;
        throw new InvariantViolationException("I103", $"writes do not resume: {wait?.Reason}; {Hosts[0].Node?.Quorum.Reason}");
    }

    private T Choose<T>(IReadOnlyList<T> choices) => choices[_random.Next(choices.Count)];
}
