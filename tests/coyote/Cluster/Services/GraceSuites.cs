using Membership.Exploration.Cluster.Suites;
using Membership.Virtual;
using static Membership.Exploration.Cluster.Services.QuorumSetups;
using static Membership.Exploration.Cluster.Services.ServiceScenario;

namespace Membership.Exploration.Cluster.Services;

/// <summary>Suites in which the exclusive service outlasts the lease of its node.</summary>
internal static class GraceSuites
{
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(6);

    public static IEnumerable<ClusterSuite> All =>
    [
        new ServiceSetup(WithGrace(Majority, PairWithWitness)).CreateSuite(
            "grace-hiccup", "I81: a disturbance that ends well before the grace fences no node and stops no exclusive service", Hiccup),
        new ServiceSetup(WithGrace(Majority)) { HasFenceDevices = false, HasWatchdogs = true }.CreateSuite(
            "grace-and-watchdog", "I79: the wait for the watchdog covers the grace, and does not end a hold", OutlastGrace),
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
