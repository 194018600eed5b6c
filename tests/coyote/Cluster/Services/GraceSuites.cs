using Membership.Exploration.Cluster.Suites;
using Membership.Failover;
using Membership.Virtual;
using static Membership.Exploration.Cluster.Services.QuorumSetups;
using static Membership.Exploration.Cluster.Services.ServiceScenario;

namespace Membership.Exploration.Cluster.Services;

/// <summary>Suites in which a service outlasts the lease of its node, or has to stop before that ends.</summary>
internal static class GraceSuites
{
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(6);
    private static readonly ResourceSpec Script = new("script", "script", "{}") { Grace = TimeSpan.FromSeconds(3) };
    private static readonly ResourceSpec Web = new("web", "process", "{}");

    public static IEnumerable<ClusterSuite> All =>
    [
        new ServiceSetup(WithGrace(Majority, PairWithWitness)).CreateSuite(
            "grace-hiccup", "I81: a disturbance that ends well before the grace fences no node and stops no exclusive service", Hiccup),
        new ServiceSetup(WithGrace(Majority)) { HasFenceDevices = false, HasWatchdogs = true }.CreateSuite(
            "grace-and-watchdog", "I79: the wait for the watchdog covers the grace, and does not end a hold", OutlastGrace),
        new ServiceSetup(WithGrace(Majority, PairWithWitness)) { OtherResources = [Script] }.CreateSuite(
            "resource-grace", "I96: a resource starts elsewhere only after its own grace", OutlastOwnGrace),
        new ServiceSetup(WithGrace(Majority, PairWithWitness)) { OtherResources = [Script with { Grace = null }] }.CreateSuite(
            "orderly-stop", "I97: clean stops of all nodes kill no resource", StopAllNodes),
        new ServiceSetup(WithGrace(Pair, PairWithStartWait)).CreateSuite(
            "last-node-restarts", "I51, I114: the last node of a pair restarts its daemon while its peer boots", RestartLastNode),
        new ServiceSetup(WithGrace(PairWithWitness)) { HasFenceDevices = false, OtherResources = [Web] }.CreateSuite(
            "last-node-restarts-with-a-witness", "I134: the witness keeps the last node's grant through its restart", RestartWithWitness),
    ];

    private static SimulatedClusterOptions[] WithGrace(params SimulatedClusterOptions[] quorums) =>
        [.. quorums.Select(static quorum => quorum with { Grace = Grace })];

    private static void Hiccup(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        var duration = (1 + run.Choose(3)) * Second;
        run.AdvanceTime(Second);
        run.AfterEachStep = () =>
        {
            if (!owner.RunsService(Database)) run.Assert(false, $"I81: node {owner.Id} lost the service within the grace");
        };
        scenario.Interleave(owner, run.Choose() ? () => run.Isolate(owner) : () => owner.PauseDaemon(duration));
        run.AdvanceTime(duration);
        run.RunNow(run.Heal);
        run.Explore(20);
        scenario.Expect("I81: the node does not return", scenario.IsSettled);
        run.AfterEachStep = null;
        foreach (var host in run.Hosts) scenario.AssertNeverFenced(host, "the disturbance ended within the grace");
    }

    private static void RestartWithWitness(ServiceScenario scenario)
    {
        var (run, last) = (scenario.Run, scenario.Boot());
        var peer = scenario.ChooseOther(last);
        run.RunNow(peer.StopCleanly);
        scenario.Expect("I60: the peer does not stop", () => !peer.IsRunning && last.ServesResource(Web.Name));
        run.AdvanceTime(3 * Second);
        run.RunNow(() => run.Isolate(peer));
        scenario.Interleave(peer, () => peer.Start(hasDisk: true));
        run.RunNow(last.StopForRestart);
        run.Explore(run.Choose(40));
        run.AdvanceTime(10 * Second, () => !last.IsRunning);

        // The simulated hosts check that the service never runs on both.
        var isInTime = run.Choose();
        run.AdvanceTime((isInTime ? run.Choose(4) : 6 + run.Choose(10)) * Second);
        run.RunNow(() => last.Start(hasDisk: true));
        run.Explore(20);
        if (!isInTime) return;
        var isInterrupted = scenario.TryAwait(2 * (long)Grace.TotalNanoseconds, () => !last.ServesResource(Web.Name));
        run.Assert(!isInterrupted, $"I133: the restart of its daemon interrupted the service on node {last.Id}");
    }

    private static void RestartLastNode(ServiceScenario scenario)
    {
        var (run, last) = (scenario.Run, scenario.Boot());
        var peer = scenario.ChooseOther(last);
        run.RunNow(peer.StopCleanly);
        scenario.Expect("I60: the peer does not stop", () => !peer.IsRunning && last.ServesResource(Database));
        run.AdvanceTime(3 * Second);
        if (run.Choose()) run.RunNow(() => run.Isolate(peer));
        if (run.Choose()) run.RunNow(() => peer.Start(hasDisk: true));
        run.Explore(run.Choose(40));
        run.RunNow(last.StopForRestart);
        run.AdvanceTime(10 * Second, () => !last.IsRunning);
        run.Assert(!last.IsRunning, "I60: the daemon does not leave");
        if (run.Choose()) run.RunNow(() => peer.Start(hasDisk: true));
        run.AdvanceTime(run.Choose(3) * 4 * Second);
        run.RunNow(() => last.Start(hasDisk: true));
        run.Explore(20);
        var isInterrupted = scenario.TryAwait(2 * (long)Grace.TotalNanoseconds, () => !last.RunsService(Database));
        run.Assert(!isInterrupted, $"I114: the restart of its daemon stopped the service on node {last.Id}");
    }

    private static void OutlastOwnGrace(ServiceScenario scenario)
    {
        var run = scenario.Run;
        scenario.Boot();
        scenario.Expect("I60: the script does not start", () => run.Hosts.Any(static host => host.ServesResource(Script.Name)));
        var owner = run.Hosts.Single(static host => host.RunsService(Script.Name));
        for (var left = 2; left > 0; left--)
        {
            run.AdvanceTime(Second);
            scenario.Interleave(owner, () => run.Isolate(owner));
            run.AdvanceTime((1 + run.Choose(3)) * Second);
            scenario.Disturb();
        }

        run.AdvanceTime(5 * Second);
    }

    private static void StopAllNodes(ServiceScenario scenario)
    {
        var run = scenario.Run;
        scenario.Boot();
        var kills = run.Hosts.Sum(static host => host.KilledProcessCount);
        foreach (var host in run.Hosts)
        {
            scenario.Interleave(host, host.StopCleanly);
            run.AdvanceTime(run.Choose(2) * 2 * Second);
        }

        scenario.Expect("I97: a daemon does not exit", () => run.Hosts.All(static host => !host.IsRunning));
        run.Assert(kills == run.Hosts.Sum(static host => host.KilledProcessCount), "I97: a resource was killed");
    }

    private static void OutlastGrace(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        var isHeld = run.Choose();
        if (isHeld) scenario.Hold();
        run.AdvanceTime(Second);
        scenario.Interleave(owner, () => run.Isolate(owner));
        if (!isHeld)
        {
            run.AdvanceTime(run.Choose(6) * Second);
            if (run.Choose()) scenario.Interleave(owner, () => owner.FreezeKeeper(20 * Second));
            scenario.ExpectTakeoverFrom(owner, "I52");
            return;
        }

        run.AdvanceTime(15 * Second);
        run.Assert(owner.RunsService(Database), "I81: the held service did not survive the loss of quorum");
        scenario.AssertNeverFenced(owner, "the service was on hold");
    }
}
