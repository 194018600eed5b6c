using Membership.Exploration.Cluster.Suites;
using Membership.Failover;
using static Membership.Exploration.Cluster.Services.QuorumSetups;
using static Membership.Exploration.Cluster.Services.ServiceScenario;

namespace Membership.Exploration.Cluster.Services;

/// <summary>Suites in which the watchdog of a lost node is the only evidence that its exclusive service has ended.</summary>
internal static class WatchdogSuites
{
    private const string Safety = "I51: an exclusive service starts elsewhere only after its owner has stopped it or has been reset";
    private const long RestartLease = 4 * Second;

    private static readonly ServiceSetup Setup = new(Majority) { HasFenceDevices = false, HasWatchdogs = true };

    public static IEnumerable<ClusterSuite> All =>
    [
        Setup.CreateSuite("watchdog-lost-owner", Safety + "; this also holds when its keeper is frozen or dead", LoseOwner),
        (Setup with { Quorums = [Majority, PairWithWitness, Pair] }).CreateSuite(
            "watchdog-and-views", Safety + "; this also holds when views change during the wait", ChangeViewsDuringWait),
        Setup.CreateSuite(
            "watchdog-and-restart", Safety + "; the wait begins after the restart lease, and a timely restart resets no node (I60)",
            RestartDaemon),
        Setup.CreateSuite(
            "watchdog-and-power-cut", Safety + "; a stored timeout is that of the start, also if it has just changed", CutPowerOfOthers),
    ];

    private static void LoseOwner(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        var outage = (1 + run.Choose(10)) * Second;
        Action[] keeperFaults = [() => { }, () => owner.FreezeKeeper(outage), () => owner.KillKeeper(outage, withProcesses: false)];
        scenario.Interleave(owner, keeperFaults[run.Choose(keeperFaults.Length)]);
        scenario.Interleave(owner, () => run.Isolate(owner));
        scenario.ExpectTakeoverFrom(owner, "I52");
        foreach (var host in run.Hosts.Where(host => host != owner)) scenario.AssertNeverFenced(host, "it was healthy");
    }

    private static void ChangeViewsDuringWait(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        if (run.Choose()) scenario.Interleave(owner, () => owner.FreezeKeeper(10 * Second));
        scenario.Lose(owner);
        for (var remaining = 1 + run.Choose(2); remaining > 0; remaining--)
        {
            run.AdvanceTime(run.Choose(4) * ServiceSetup.WatchdogTimeout);
            run.AdvanceByChosenTime();
            scenario.Disturb();
        }

        run.AdvanceTime(run.Choose(4) * ServiceSetup.WatchdogTimeout);
    }

    private static void CutPowerOfOthers(ServiceScenario scenario)
    {
        var run = scenario.Run;
        scenario.Boot();
        scenario.Command(ResourceAction.Stop);
        scenario.Expect("I60: the service does not stop", () => !run.Hosts.Any(static host => host.RunsService(Database)));
        scenario.Command(ResourceAction.Start);
        foreach (var host in run.Hosts) scenario.Interleave(host, () => host.ReplaceWatchdog(4 * ServiceSetup.WatchdogTimeout));
        scenario.Expect("I60: the service does not start", () => run.Hosts.Any(static host => host.RunsService(Database)));
        var owner = run.Hosts.Single(static host => host.RunsService(Database));
        run.RunNow(() => owner.FreezeKeeper(20 * Second));
        run.RunNow(() => run.Isolate(owner));
        foreach (var host in run.Hosts.Where(host => host != owner)) run.RunNow(host.LosePower);
        foreach (var host in run.Hosts.Where(host => host != owner)) scenario.Interleave(host, () => host.Start(hasDisk: true));
        scenario.ExpectTakeoverFrom(owner, "I113");
    }

    private static void RestartDaemon(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        var returnsInTime = !run.Choose();
        run.World.IsFaultFree = returnsInTime;
        scenario.Interleave(owner, () => owner.LeaveForRestart(RestartLease));
        scenario.Expect("I60: the daemon does not leave", () => !owner.IsRunning);
        run.AdvanceByChosenTime();
        if (returnsInTime)
        {
            scenario.Interleave(owner, () => owner.Start(hasDisk: true));
            var isInterrupted = scenario.TryAwait(RestartLease, () => !owner.ServesResource(Database));
            run.Assert(!isInterrupted, $"I60: the restart of its daemon interrupted the service on node {owner.Id}");
            return;
        }

        // If the keeper freezes during the restart lease, only the watchdog ends the service.
        run.RunNow(() => run.Isolate(owner));
        run.AdvanceTime(Second);
        if (run.Choose()) scenario.Interleave(owner, () => owner.FreezeKeeper(20 * Second));
        scenario.ExpectTakeoverFrom(owner, "I52");
    }
}
