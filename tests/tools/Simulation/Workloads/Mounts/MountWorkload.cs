using Membership.Failover;
using Membership.Simulation.Maintenance;
using Membership.Simulation.Runs;
using Membership.Tests.Edits;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>
/// An operator starts and stops the mounts and services of one group by hand, and then leaves them to the cluster. The
/// cluster must keep their order (I89), and bring the whole group up again.
/// </summary>
internal sealed class MountWorkload(SimulationRun run) : Workload(run)
{
    private SeededRandom _random = run.Settings.Stream("mounts");

    private ResourceSpec[] Chain => field ??= ChooseChain();

    private MountOrderChecker Checker => field ??= new MountOrderChecker(Chain);

    private ResourceSpec Head => Chain[0];

    private SimulatedHost Owner => Hosts.First(host => host.HoldsResource(Head.Name));

    public override SimulatedClusterOptions Configure(SimulatedClusterOptions options) => options with
    {
        Resources = [.. Chain.OrderBy(_ => _random.Next(1000))],
        Grace = Settings.Flag("no-grace", 0.5) ? null : TimeSpan.FromSeconds(4),
        KeeperTiming = QuickKeepers,
        Fencing = MaintainedCluster.CreateFencingOptions(options.NodeCount) with { ForLocks = false },
    };

    public override void Prepare()
    {
        (World.Services, Faults.KillsProcesses) = (Checker, false);
        Faults.AimAt("owner", () => Hosts.FirstOrDefault(host => host.HoldsResource(Head.Name)));
        Faults.Favour("power-loss", "cut-and-frozen", "isolate-fully", "crash", "restart", "keeper-freeze", "keeper-death", "pause-host");
    }

    public override void AwaitStart() => AwaitGroup();

    public override void PlayEpisodes() => Schedule.Episodes("change-by-hand", 4, step =>
    {
        Action[] rounds = [StartOverUnmanagedCopies, AdoptWholeGroup, FailOverToUnmanagedCopies, UnmountDuringHold, HangProbesOfStandby];
        _random = step.Random;
        step.Pick("what", [rounds[0], .. rounds], static round => round.Method.Name)();
        AwaitGroup();
        foreach (var spec in Chain) Command(Owner, ResourceAction.Clear, spec.Name);
    });

    public override void Recover() => AwaitGroup();

    private ResourceSpec[] ChooseChain()
    {
        List<Service> file = [new("data", "data", "mount") { Disk = "a" }, new("db", "db", "script"), new("web", "web", "script")];
        if (_random.Chance(0.5)) file.Insert(1 + _random.Next(2), new("logs", "logs", "mount") { Disk = "b" });
        file.Insert(_random.Next(file.Count + 1), new("address", "address", "ip"));
        return Service.Expand(
            [.. file.Select((each, i) => each with { Needs = i > 0 ? file[i - 1].Thing : null, IsExclusive = _random.Chance(0.7) })],
            Run.Nodes);
    }

    private void StartOverUnmanagedCopies()
    {
        var host = StopGroup();
        StartSomeByHand(host, Chain.Where(static spec => spec.Type != "ip"));
        var held = Chain.Where(spec => host.RunsService(spec.Name) && _random.Chance(0.2)).ToList();
        foreach (var spec in held) Command(host, ResourceAction.Hold, spec.Name);
        Pause();

        // The table may still list a copy that has ended.
        if (_random.Chance(0.6)) host.StopServiceByHand("web");
        Command(host, ResourceAction.Start, Head.Name);
        Disturb(host);
        foreach (var spec in held) Command(host, ResourceAction.Release, spec.Name);
    }

    private void AdoptWholeGroup()
    {
        var host = StopGroup();
        foreach (var spec in Chain) host.StartServiceByHand(spec.Name);
        Pause();
        RequireNoStop("a group that was running with its mounts", () => Command(host, ResourceAction.Start, Head.Name));
    }

    private void FailOverToUnmanagedCopies()
    {
        var (owner, standby) = (Owner, DrawOther(Owner));
        var others = Hosts.Except([owner, standby]).ToList();
        foreach (var other in others) standby.SubmitOperatorCommand(new Operation.Standby(other.Id, true));
        StartSomeByHand(standby, Chain.Where(static spec => spec.Type == "script"));
        Pause();
        owner.LosePower();
        Await("the failover", () => Array.TrueForAll(Chain, spec => standby.HoldsResource(spec.Name)));
        foreach (var other in others) standby.SubmitOperatorCommand(new Operation.Standby(other.Id, false));
        if (!owner.IsRunning) owner.Start(hasDisk: true);
    }

    private void UnmountDuringHold()
    {
        var (host, stopped) = (Owner, Array.FindAll(Chain, static spec => spec.Type != "ip"));
        foreach (var spec in stopped) Command(host, ResourceAction.Hold, spec.Name);
        Run.Advance(Second);
        foreach (var spec in stopped) host.StopServiceByHand(spec.Name);
        Await("the checks", () => host.Node?.Resources.Resources.Count(each => each.State == ResourceState.Stopped) == stopped.Length);
        foreach (var spec in stopped.OrderBy(_ => _random.Next(1000)))
        {
            Command(host, ResourceAction.Release, spec.Name);
            Disturb(host);
        }
    }

    private void HangProbesOfStandby() => RequireNoStop("a group whose probes hang on a standby", () =>
    {
        DrawOther(Owner).HangProbes(25 * Second);
        Run.Advance(40 * Second);
    });

    private void RequireNoStop(string subject, Action act)
    {
        var before = Checker.StopCount;
        act();
        AwaitGroup();
        if (Checker.StopCount != before) throw new InvariantViolationException("I83", $"the cluster has stopped part of {subject}");
    }

    /// <summary>Stops the group, and returns the host on which it is to start again.</summary>
    private SimulatedHost StopGroup()
    {
        var host = Hosts[_random.Next(Hosts.Count)];
        Command(host, ResourceAction.Stop, Head.Name);
        Command(host, ResourceAction.Move, Head.Name, host.Id);
        Await("the stop", () => Hosts.All(static each => !each.ListProcesses().Any()));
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
        Await("the new view", () => Hosts.All(IsMember));
    }

    private SimulatedHost DrawOther(SimulatedHost host) => Hosts[(host.NodeIndex + 1 + _random.Next(Hosts.Count - 1)) % Hosts.Count];

    private bool IsMember(SimulatedHost host) => Run.IsSettled(host) && host.Node?.Resources.WithoutKeeper.Count == 0;

    private void AwaitGroup() => Await("the start of the group", () => Hosts.All(host => IsMember(host)
        && host.Node?.Resources.Resources.All(static each => each is { State: ResourceState.Running, IsHeld: false }) == true)
        && Hosts.Any(host => Array.TrueForAll(Chain, spec => host.HoldsResource(spec.Name))));

    private void Await(string subject, Func<bool> isDone) =>
        AwaitCalm("I89", () => isDone() ? null : $"the wait for {subject} does not end: "
        + string.Join("; ", Hosts.FirstOrDefault(static host => host.IsRunning)?.Node?.Resources.Resources
            .Select(static each => $"{each.Spec.Name} is {each.State}: {each.Reason}") ?? []));

    private void Pause() => Run.Advance((long)_random.NextLogUniform(0.05 * Second, 15 * Second));
}
