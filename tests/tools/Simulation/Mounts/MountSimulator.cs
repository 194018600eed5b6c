using System.Diagnostics;
using Membership.Failover;
using Membership.Links;
using Membership.Simulation.Maintenance;
using Membership.Tests.Edits;
using Membership.Virtual;

namespace Membership.Simulation.Mounts;

/// <summary>
/// Simulates an operator who starts and stops the mounts and services of one group by hand, and then leaves them to the cluster. The
/// cluster must keep their order (I89), and bring the whole group up again.
/// </summary>
internal sealed class MountSimulator
{
    private const long Second = 1_000_000_000;
    private const long Timeout = 150 * Second;
    private const int RoundCount = 4;

    private readonly NodeId[] _nodes = [new(1), new(2), new(3)];
    private readonly SeededRandom _random;
    private readonly SimulatedCluster _world;
    private readonly MountOrderChecker _checker;
    private readonly ResourceSpec[] _chain;

    private MountSimulator(ulong seed, Action<string>? trace)
    {
        _random = new SeededRandom(seed);
        _chain = DrawChain();
        var options = new SimulatedClusterOptions
        {
            NodeCount = _nodes.Length,
            Quorum = CopySimulator.Majority(_nodes.Length),
            Resources = [.. _chain.OrderBy(_ => _random.Next(1000))],
            Grace = _random.Chance(0.5) ? TimeSpan.FromSeconds(4) : null,
            KeeperTiming = new KeeperDelays { MaxResponseTime = Second / 4, MaxStartTime = Second / 4, MaxStopTime = Second },
            Fencing = MaintainedCluster.CreateFencingOptions(_nodes.Length) with { ForLocks = false },
        };
        _world = new SimulatedCluster(options, seed, new KeyedHashCipherSuite()) { TraceSink = trace };
        _world.Network.Options = new NetworkOptions { Latency = 5_000_000 };
        _world.Services = _checker = new MountOrderChecker(_chain);
    }

    private ResourceSpec Head => _chain[0];

    private SimulatedHost Owner => _world.Hosts.First(host => host.HoldsResource(Head.Name));

    public static SimulationRunResult Run(ulong seed, Action<string>? trace)
    {
        var began = Stopwatch.GetTimestamp();
        var simulator = new MountSimulator(seed, trace);
        return SimulationRunResult.Capture(seed, simulator._world, began, simulator.RunRounds);
    }

    private ResourceSpec[] DrawChain()
    {
        List<Service> file = [new("data", "data", "mount") { Disk = "a" }, new("db", "db", "script"), new("web", "web", "script")];
        if (_random.Chance(0.5)) file.Insert(1 + _random.Next(2), new("logs", "logs", "mount") { Disk = "b" });
        file.Insert(_random.Next(file.Count + 1), new("address", "address", "ip"));
        return Service.Expand(
            [.. file.Select((each, i) => each with { Needs = i > 0 ? file[i - 1].Thing : null, IsExclusive = _random.Chance(0.7) })],
            _nodes);
    }

    private void RunRounds()
    {
        foreach (var host in _world.Hosts) host.Start(hasDisk: true);
        AwaitGroup();
        Action[] rounds = [StartOverUnmanagedCopies, AdoptWholeGroup, FailOverToUnmanagedCopies, UnmountDuringHold, HangProbesOfStandby];
        for (var round = 0; round < RoundCount; round++)
        {
            var play = rounds[_random.Next(rounds.Length)];
            _world.TraceSink?.Invoke($"---- {play.Method.Name}");
            play();
            AwaitGroup();
            foreach (var spec in _chain) Command(Owner, ResourceAction.Clear, spec);
        }

        ResourceStatusChecker.Check(_world);
    }

    private void StartOverUnmanagedCopies()
    {
        var host = StopGroup();
        StartSomeByHand(host, _chain.Where(static spec => spec.Type != "ip"));
        var held = _chain.Where(spec => host.RunsService(spec.Name) && _random.Chance(0.2)).ToList();
        foreach (var spec in held) Command(host, ResourceAction.Hold, spec);
        Pause();

        // The table may still list a copy that has ended.
        if (_random.Chance(0.3)) host.StopServiceByHand("web");
        Command(host, ResourceAction.Start, Head);
        Disturb(host);
        foreach (var spec in held) Command(host, ResourceAction.Release, spec);
    }

    private void AdoptWholeGroup()
    {
        var host = StopGroup();
        foreach (var spec in _chain) host.StartServiceByHand(spec.Name);
        Pause();
        RequireNoStop("a group that was running with its mounts", () => Command(host, ResourceAction.Start, Head));
    }

    private void FailOverToUnmanagedCopies()
    {
        var (owner, standby) = (Owner, DrawOther(Owner));
        var third = _world.Hosts.Single(host => host != owner && host != standby);
        standby.SubmitOperatorCommand(new Operation.Standby(third.Id, true));
        StartSomeByHand(standby, _chain.Where(static spec => spec.Type == "script"));
        Pause();
        owner.LosePower();
        Await("the failover", () => Array.TrueForAll(_chain, spec => standby.HoldsResource(spec.Name)));
        standby.SubmitOperatorCommand(new Operation.Standby(third.Id, false));
        if (!owner.IsRunning) owner.Start(hasDisk: true);
    }

    private void UnmountDuringHold()
    {
        var (host, stopped) = (Owner, Array.FindAll(_chain, static spec => spec.Type != "ip"));
        foreach (var spec in stopped) Command(host, ResourceAction.Hold, spec);
        Advance(Second);
        foreach (var spec in stopped) host.StopServiceByHand(spec.Name);
        Await("the checks", () => host.Node?.Resources.Resources.Count(each => each.State == ResourceState.Stopped) == stopped.Length);
        foreach (var spec in stopped.OrderBy(_ => _random.Next(1000)))
        {
            Command(host, ResourceAction.Release, spec);
            Disturb(host);
        }
    }

    private void HangProbesOfStandby() => RequireNoStop("a group whose probes hang on a standby", () =>
    {
        DrawOther(Owner).HangProbes(25 * Second);
        Advance(40 * Second);
    });

    private void RequireNoStop(string subject, Action act)
    {
        var before = _checker.StopCount;
        act();
        AwaitGroup();
        if (_checker.StopCount != before) throw new InvariantViolationException("I83", $"the cluster has stopped part of {subject}");
    }

    /// <summary>Stops the group, and returns the host on which it is to start again.</summary>
    private SimulatedHost StopGroup()
    {
        var host = _world.Hosts[_random.Next(_nodes.Length)];
        Command(host, ResourceAction.Stop, Head);
        Command(host, ResourceAction.Move, Head, host.Id);
        Await("the stop", () => _world.Hosts.All(static each => !each.ListProcesses().Any()));
        return host;
    }

    private void StartSomeByHand(SimulatedHost host, IEnumerable<ResourceSpec> specs)
    {
        foreach (var spec in specs.Where(_ => _random.Chance(0.6))) host.StartServiceByHand(spec.Name);
    }

    /// <summary>Lets some time pass, often with a view change or a new keeper, after which the observations are reported again.</summary>
    private void Disturb(SimulatedHost host)
    {
        Pause();
        if (_random.Chance(0.2)) host.KillKeeper(Second / 4, withProcesses: false);
        if (_random.Chance(0.6)) return;
        var other = DrawOther(host);
        other.Crash();
        other.Start(hasDisk: true);
        Await("the new view", () => _world.Hosts.All(IsMember));
    }

    private SimulatedHost DrawOther(SimulatedHost host) => _world.Hosts[(host.NodeIndex + 1 + _random.Next(2)) % _nodes.Length];

    private static void Command(SimulatedHost console, ResourceAction action, ResourceSpec spec, NodeId node = default) =>
        console.SubmitOperatorCommand(new Operation.ResourceCommand(spec.Name, action, node));

    private bool IsMember(SimulatedHost host) =>
        host.Node?.Resources is { IsPrimary: true, WithoutKeeper.Count: 0 } && host.LastRegularView?.Members.Count == _nodes.Length;

    private void AwaitGroup() => Await("the start of the group", () => _world.Hosts.All(host => IsMember(host)
        && host.Node?.Resources.Resources.All(static each => each is { State: ResourceState.Running, IsHeld: false }) == true)
        && _world.Hosts.Any(host => Array.TrueForAll(_chain, spec => host.HoldsResource(spec.Name))));

    private void Await(string subject, Func<bool> isDone)
    {
        var deadline = _world.Now + Timeout;
        for (var calm = 0; calm < 3; calm = isDone() ? calm + 1 : 0)
        {
            Advance(Second / 4);
            if (_world.Now < deadline) continue;
            var states = _world.Hosts.First(static host => host.IsRunning).Node?.Resources.Resources
                .Select(static each => $"{each.Spec.Name} is {each.State}: {each.Reason}");
            throw new InvariantViolationException("I89", $"the wait for {subject} does not end: {string.Join("; ", states ?? [])}");
        }
    }

    private void Pause() => Advance((long)_random.NextLogUniform(0.05 * Second, 15 * Second));

    private void Advance(long duration)
    {
        _world.RunTo(_world.Now + duration);
        if (_world.History.Violations is [var first, ..]) throw new InvariantViolationException(first.Id, first.Description);
    }
}
