using Membership.Failover;
using Membership.Quorum;
using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>
/// Slow keepers run resources of which some are exclusive, while operators give commands. No resource may get two owners (I41, I51),
/// every acknowledged command must last (I43), and all must run again in time (I52).
/// </summary>
internal sealed class ResourceWorkload(SimulationRun run) : Workload(run)
{
    /// <summary>The exclusive resource at whose owner the faults aim.</summary>
    public const string Database = "database";

    private SimulatedHost? _lastConsole;

    private IEnumerable<ResourceSpec> Own => Run.Options.Resources.Where(static spec => spec.Replication is null && spec.With != "db");

    public static SimulatedHost? FindOwner(SimulationRun run) => run.Hosts.FirstOrDefault(static host => host.HoldsResource(Database));

    /// <summary>Lets an operator confirm that hosts are down which really have been off. Some confirmations arrive much later.</summary>
    public static void ScheduleConfirmations(SimulationRun run) => run.Schedule.Every("confirm-down", 0.3, 1.9, share: 0.7, step =>
    {
        var (host, timeout) = (step.Console(), step.Time("timeout", 0.1, 30));
        foreach (var node in host.GetConfirmableDownNodes())
        {
            if (step.Flag("late", 0.3) && host.ReportedResources?.Awaited.Where(each => each.Node == node).ToList() is [var seen])
                ConfirmDuringNextAbsence(run, seen);
            else host.SubmitOperatorCommand(new Operation.ConfirmDown(node), timeout);
        }
    });

    public override SimulatedClusterOptions Configure(SimulatedClusterOptions options)
    {
        var isWebProtected = Run.Quorum.Mode != QuorumMode.TwoNode && Settings.Flag("web.protected", 0.25);
        List<ResourceSpec> resources =
        [
            new("vip", "ip", "{}") { Prefer = Prefer("vip"), Failback = ChooseFailback("vip") },
            new("web", "process", "{}") { With = "vip", Exclusive = isWebProtected, IsProtectedByDefault = isWebProtected },
            new(Database, "process", "{}") { Exclusive = true, Prefer = Prefer(Database), Failback = ChooseFailback(Database) },
            new("backup", "process", "{}") { Exclusive = true, With = Database },
        ];
        if (Settings.Flag("resources.more", 0.4))
        {
            var isApart = options.NodeCount > 2 && Settings.Flag("job.apart", 0.4);
            resources.AddRange(
                new ResourceSpec("job", "process", "{}")
                { Prefer = Prefer("job"), Failback = ChooseFailback("job"), ApartFrom = isApart ? [Database] : [] },
                new ResourceSpec("report", "process", "{}") { After = ["job"] },
                new ResourceSpec("both", "ip", "{}") { ServesBothPartitions = true, Prefer = Prefer("both") });
        }

        return AddResources(
            options, resources.Select(spec => spec with { FailbackAfter = TimeSpan.FromSeconds(2), Grace = ChooseOwnGrace(spec) })) with
        {
            Grace = ChooseGrace(),
            BatchesKeeperEvents = Settings.Flag("keeper.batches", 0.3),
            KeeperTiming = new KeeperDelays
            {
                MaxResponseTime = Settings.Flag("keeper.answers-late", 0.2) ? 5 * Second : 2 * Second / 5,
                MaxStartTime = Settings.Time("keeper.start-time", 0.01, 2, plain: 0.1),
                MaxStopTime = Settings.Time("keeper.stop-time", 0.1, 5, plain: 0.1),
            },
        };

        Links.NodeId[] Prefer(string name) => [Settings.Pick($"{name}.prefer", Run.Nodes)];

        Failback ChooseFailback(string name) => Settings.Pick($"{name}.failback", [Failback.Never, Failback.Always, Failback.After]);

        TimeSpan? ChooseOwnGrace(ResourceSpec spec) =>
            Settings.Time($"{spec.Name}.grace", 0.2, 4, plain: 0, share: 0.2) is > 0 and var grace
            ? TimeSpan.FromMilliseconds(grace / 1_000_000)
            : null;
    }

    public override void Prepare()
    {
        Faults.AimAt("owner", () => FindOwner(Run));
        Faults.Favour(
            "power-loss", "cut-and-frozen", "cut-and-frozen", "cut-and-frozen", "isolate-fully", "partition", "power-cut", "crash");
        Faults.Favour("quick-restart", "restart", "announced-restart", "clean-stop", "pause-host", "keeper-freeze", "keeper-death");
        Faults.Favour("restart-and-cut", "witness-cut", "witness-hang", "witness-restart");
    }

    public override void BeginFaults()
    {
        ScheduleConfirmations(Run);
        Schedule.Every("command", 1, 10, share: 0.5, GiveCommand);
        Schedule.Every("forecast", 15, 40, share: 0.3, step => ForecastQueries.Ask(Run, step));
    }

    public override void Recover()
    {
        var check = new AvailabilityCheck(Run, [.. Own.Select(static spec => spec.Name)]);
        check.AwaitQuorum();
        foreach (var host in Hosts) Hosts[0].SubmitOperatorCommand(new Operation.Standby(host.Id, false));

        // A resource that has failed on a node avoids that node for a while, unless its failures are cleared.
        ResourceAction[] actions = [ResourceAction.Release, ResourceAction.Start, ResourceAction.Clear];
        foreach (var spec in Hosts[0].ResourceFile)
            foreach (var action in actions) Command(Hosts[0], action, spec.Name);
        check.AwaitAllRunning("all nodes joined");
        Schedule.Episodes("lose-owner", 1, check.VerifyFailoverAfterPowerLoss);
    }

    /// <summary>The operator has checked one absence, but answers the prompt only during the node's next absence.</summary>
    private static void ConfirmDuringNextAbsence(SimulationRun run, Absence seen)
    {
        var console = run.Hosts.FirstOrDefault(host => host.ReportedResources is { IsPrimary: true } state
            && state.Awaited.Any(each => each.Node == seen.Node && each.Id != seen.Id));
        if (console is not null) console.SubmitOperatorCommand(new Operation.ConfirmAbsence(seen.Node, seen.Id, IsPermanent: false));
        else if (run.Schedule.AreFaultsActive) run.Schedule.After(Second, () => ConfirmDuringNextAbsence(run, seen));
    }

    private void GiveCommand(Step step)
    {
        if (_lastConsole is null) Faults.AimAt("console", () => _lastConsole);
        var console = _lastConsole = step.Console();
        var what = step.Pick(
            "what", ["stop", "start", "start", "hold", "release", "release", "standby", "online", "online", "move", "restart", "clear"]);
        if (what is "standby" or "online") console.SubmitOperatorCommand(new Operation.Standby(step.Host().Id, what == "standby"));
        else
        {
            var name = step.Pick("resource", [Database, "vip", .. Own.Select(static spec => spec.Name)]);
            Command(console, Enum.Parse<ResourceAction>(what, ignoreCase: true), name, what == "move" ? step.Host().Id : default);
        }
    }
}
