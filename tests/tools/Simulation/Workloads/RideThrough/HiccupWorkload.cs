using Membership.Failover;
using Membership.KeeperContract;
using Membership.Quorum;
using Membership.Simulation.Maintenance;
using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>
/// Checks I81: a disturbance that ends two seconds before the grace fences no node, promotes no copy, and restarts nothing that has not
/// failed over. The check counts the keepers' starts and the power cuts, so it does not depend on what the daemons report.
/// </summary>
internal sealed class HiccupWorkload(SimulationRun run) : Workload(run)
{
    private const int GraceSeconds = 8;
    private const string Held = "held";

    public override SimulatedClusterOptions Configure(SimulatedClusterOptions options)
    {
        var (isTwoNode, grace) = (Run.Quorum.Mode == QuorumMode.TwoNode, TimeSpan.FromSeconds(GraceSeconds));
        ResourceSpec[] services =
        [
            new("exclusive-address", "ip", "{}") { Prefer = [Settings.Pick("exclusive.prefer", Run.Nodes)] },
            new("disk", "script", "{}") { With = "exclusive-address" },
            new("exclusive", "script", "{}") { With = "disk", Exclusive = true, FencesOnStopFailure = true },
            new("timed-address", "ip", "{}"),
            new("timed", "script", "{}") { With = "timed-address", Grace = grace },
            new("held-address", "ip", "{}"),
            new(Held, "script", "{}") { With = "held-address" },
            .. Run.Nodes.Select(static node => new ResourceSpec($"on-{node}", "process", "{}") { Only = [node] }),
        ];
        return AddResources(options, services.Select(spec => spec with { Exclusive = spec.Exclusive || isTwoNode })) with
        {
            // A scenario switches the grace off, to show that the check detects the harm.
            Grace = Settings.Flag("hiccups.without-grace", 0) ? TimeSpan.Zero : grace,
            Fencing = MaintainedCluster.CreateFencingOptions(options.NodeCount) with
            {
                PowerSupplyCounts = [.. Run.Nodes.Select(_ => Settings.Flag("hiccups.no-devices", 0.2) ? 0 : 1)],
                WatchdogTimeouts = [.. Run.Nodes.Select(_ => Settings.Flag("hiccups.watchdogs", 0.5) ? 10 * Second : 0)],
                StatusAfterPowerLoss = PowerStatus.Off,
                MaxSwitchTime = Second / 10,
                ForLocks = false,
            },
        };
    }

    public override void PlayEpisodes()
    {
        Recover();
        Command(Hosts[0], ResourceAction.Hold, Held);
        Run.Advance(5 * Second);
        Schedule.Episodes("hiccup", 3, Disturb);
        Command(Hosts[0], ResourceAction.Release, Held);
        Run.Advance(Second);
    }

    public override void Recover() => AwaitCalm(
        "I81",
        () => World.InitialResources.FirstOrDefault(spec =>
            spec.Replication is null && spec.With != "db" && !Hosts.Any(host => host.ServesResource(spec.Name)))
            is { } stopped ? $"{stopped.Name} has not recovered"
            : Hosts.All(Run.IsSettled) ? null : "the cluster has not recovered");

    private void Disturb(Step step)
    {
        var (starts, duration) = (CountStarts(), step.Time("for", 0.3, GraceSeconds - 2));
        var kind = step.Pick("kind", ["silence", "isolate", "deaf", "mute", "partition", "pause-host", "pause-host"]);
        foreach (var victim in kind == "pause-host" ? step.Hosts("nodes") : [step.Host()]) Faults.Inject(kind, step, victim, duration);
        Run.Advance(duration + (GraceSeconds * Second));
        Recover();

        // Frequent lease expiries rightly move the resources of a node.
        Run.Advance(30 * Second);
        if (World.FencingStatistics is not { FencedHostCount: 0, WatchdogResetCount: 0 })
            throw new InvariantViolationException("I81", $"a node was fenced or reset after \"{step.Executed}\"");
        if (CountStarts().Except(starts).Select(static each => each.Name).ToList() is [_, ..] restarted)
            throw new InvariantViolationException("I81", $"{string.Join(", ", restarted)} restarted after \"{step.Executed}\"");
    }

    private List<(string Name, int Count)> CountStarts() =>
        [.. World.InitialResources.Select(spec => (spec.Name, Hosts.Sum(host => host.CountStarts(spec.Name))))];
}
