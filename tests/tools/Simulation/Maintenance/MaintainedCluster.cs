using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Membership.Virtual;
using Membership.Virtual.Witness;
using static Membership.Simulation.Runs.QuorumModes;

namespace Membership.Simulation.Maintenance;

/// <summary>A simulated cluster without faults, on which an operator works step by step. Checks I60 and I61 after each step.</summary>
internal sealed class MaintainedCluster
{
    public const long Second = 1_000_000_000;

    /// <summary>The time in which a step must settle. It includes the probe interval of an exclusive script.</summary>
    private const long SettleTimeout = 75 * Second;

    private const long PollInterval = Second / 4;

    private static readonly ResourceSpec[] Resources =
    [
        new("address", "ip", "{}"),
        new("web", "systemd", "{}") { With = "address" },
        new("database", "systemd", "{}") { Exclusive = true, FencesOnStopFailure = true },
        new("backup", "process", "{}") { Exclusive = true, With = "database" },
        new("mail", "script", "{}") { Exclusive = true },
    ];

    private readonly SimulatedCluster _world;

    public MaintainedCluster(
        QuorumSetup setup, bool hasFenceDevices, Action<string>? trace,
        Func<SimulatedClusterOptions, SimulatedClusterOptions>? configure = null)
    {
        var quorum = CreateQuorumOptions(setup);
        var options = new SimulatedClusterOptions
        {
            NodeCount = quorum.Voters.Count,
            Quorum = quorum,
            Resources = Resources,
            KeeperTiming = new KeeperDelays { MaxResponseTime = Second / 2, MaxStartTime = Second / 2, MaxStopTime = Second },
            Fencing = hasFenceDevices ? CreateFencingOptions(quorum.Voters.Count) : null,
            RecallsConfirmations = true,
        };
        options = configure?.Invoke(options) ?? options;
        _world = new SimulatedCluster(options, (ulong)setup + 1, new KeyedHashCipherSuite()) { IsFaultFree = true, TraceSink = trace };
        _world.Exemptions.EnableAllChecks();
        if (options.Quorum is { Witness: not WitnessAlgorithm.None and var algorithm, WitnessVotes: var votes })
            Witness = new VirtualWitness(_world, algorithm, votes);
    }

    public IReadOnlyList<SimulatedHost> Hosts => _world.Hosts;

    public SimulatedCluster World => _world;

    public VirtualWitness? Witness { get; }

    /// <summary>The number of resource starts on all hosts, including adoptions.</summary>
    public int StartCount => Hosts.Sum(static host => host.ResourceStartCount);

    public SimulatedHost GetOwner(string name) => Hosts.Single(host => host.RunsService(name));

    public SimulatedHost GetOther(SimulatedHost host) => Hosts[(host.NodeIndex + 1) % Hosts.Count];

    public void StartAll()
    {
        foreach (var host in Hosts) host.Start(hasDisk: true);
        Settle("all nodes started");
    }

    public void Submit(Operation operation) => Hosts.First(static host => host.IsRunning).SubmitOperatorCommand(operation);

    public void Submit(string name, ResourceAction action, NodeId node = default) =>
        Submit(new Operation.ResourceCommand(name, action, node));

    /// <summary>Edits the resources in all files and reloads them.</summary>
    public void Reload(Func<IEnumerable<ResourceSpec>, IEnumerable<ResourceSpec>> edit)
    {
        ResourceSpec[] file = [.. edit(Hosts[0].ResourceFile)];
        foreach (var host in Hosts) host.ReloadResources(file);
    }

    public void Isolate(SimulatedHost host)
    {
        foreach (var other in Hosts.Where(each => each != host))
        {
            _world.Network.ChangeLinkBlockCount(host.NodeIndex, other.NodeIndex, 0, 1);
            _world.Network.ChangeLinkBlockCount(other.NodeIndex, host.NodeIndex, 0, 1);
        }
    }

    public void StopDaemon(SimulatedHost host)
    {
        host.StopCleanly();
        Await($"node {host.Id} was asked to stop", () => host.IsRunning ? "its daemon still runs" : null);
    }

    public void RestartDaemon(SimulatedHost host)
    {
        host.LeaveForRestart(30 * Second);
        Await($"node {host.Id} was asked to restart", () => host.IsRunning ? "its daemon still runs" : null);
        host.Start(hasDisk: true);
    }

    public void Wait(long duration)
    {
        _world.RunTo(_world.Now + duration);
        if (_world.History.Violations is [var first, ..]) throw new InvariantViolationException(first.Id, first.Description);
    }

    /// <summary>Waits until the function returns no problem.</summary>
    public void Await(string step, Func<string?> findProblem)
    {
        _world.TraceSink?.Invoke($"---- {step}");
        for (var deadline = _world.Now + SettleTimeout; _world.Now < deadline && findProblem() is not null;) Wait(PollInterval);
        if (findProblem() is { } problem) throw new InvariantViolationException("I60", $"after {step}, {problem}");
    }

    /// <summary>Waits until every service runs exactly once and all nodes report that, and checks that it stays so.</summary>
    /// <param name="step">Describes the step that the operator has just taken.</param>
    /// <param name="stopped">The services that must not run.</param>
    /// <param name="ignored">The services that may or may not run.</param>
    public void Settle(string step, string[]? stopped = null, string[]? ignored = null)
    {
        Wait(Second);
        Await(step, () => FindProblem() ?? ResourceStatusChecker.FindMismatch(_world));
        Wait(3 * Second);
        if (FindProblem() is { } problem) throw new InvariantViolationException("I60", $"after {step} had settled, {problem}");
        ResourceStatusChecker.Check(_world);

        string? FindProblem() => FindUnsettledNode() ?? FindWrongService(stopped ?? [], ignored ?? []);
    }

    private string? FindUnsettledNode() =>
        Hosts.FirstOrDefault(static host => host.Node is { Resources.IsPrimary: false }) is { } unsettled
            ? $"node {unsettled.Id} is in no primary view"
            : null;

    private string? FindWrongService(string[] stopped, string[] ignored)
    {
        foreach (var name in Hosts[0].ResourceFile.Select(static spec => spec.Name).Union(stopped).Except(ignored))
        {
            var copies = Hosts.Count(host => host.RunsService(name));
            var status = Hosts.Select(static host => host.Node).First(static node => node is not null)?.Resources.Resources
                .FirstOrDefault(resource => resource.Spec.Name == name);
            if (stopped.Contains(name) ? copies > 0 : copies != 1 || status?.State != ResourceState.Running)
                return $"{name} runs on {copies} nodes and is reported as {status?.State} ({status?.Reason})";
        }

        return null;
    }

    private static QuorumOptions CreateQuorumOptions(QuorumSetup setup) => setup switch
    {
        QuorumSetup.Majority => Majority(3),
        QuorumSetup.TwoNode => Majority(2) with { Mode = QuorumMode.TwoNode, WaitForAll = true },
        QuorumSetup.TwoNodeWithStartWait =>
            Majority(2) with { Mode = QuorumMode.TwoNode, WaitForAll = true, WaitForAllTimeout = TimeSpan.FromSeconds(5) },
        QuorumSetup.LastManStanding => Majority(3) with { Mode = QuorumMode.LastManStanding },
        QuorumSetup.TieBreaker => Majority(4) with { TieBreaker = TieBreakerKind.Lowest },
        QuorumSetup.Downscale => Majority(3) with { AllowDownscale = true },
        QuorumSetup.FiftyFiftyWitness =>
            Majority(2) with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1, WitnessName = "witness" },
        QuorumSetup.LastManStandingWitness =>
            Majority(3) with { Witness = WitnessAlgorithm.LastManStanding, WitnessVotes = 2, WitnessName = "witness" },
        _ => throw new ArgumentOutOfRangeException(nameof(setup)),
    };

    public static VirtualFencingOptions CreateFencingOptions(int nodes) => new()
    {
        PowerSupplyCounts = [.. Enumerable.Repeat(1, nodes)],
        StatusAfterPowerLoss = PowerStatus.On,
        PowerOffTimeout = TimeSpan.FromSeconds(2),
        TwoNodeFencingDelay = TimeSpan.FromSeconds(4),
        MaxSwitchTime = Second,
        FalseSuccessRate = 0,
        WatchdogTimeouts = [.. Enumerable.Repeat(5 * Second, nodes)],
        MaxBootTime = Second,
        HungStopRate = 0,
        ForLocks = true,
    };
}

/// <summary>The quorum configurations in which the maintenance procedures are tested.</summary>
public enum QuorumSetup
{
    Majority,
    TwoNode,
    TwoNodeWithStartWait,
    LastManStanding,
    TieBreaker,
    Downscale,
    FiftyFiftyWitness,
    LastManStandingWitness,
}
