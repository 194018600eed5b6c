using Membership.Exploration.Cluster.Suites;
using Membership.Quorum;
using Membership.Virtual;
using static Membership.Exploration.Cluster.Services.QuorumSetups;
using static Membership.Exploration.Cluster.Services.ServiceScenario;

namespace Membership.Exploration.Cluster.Services;

/// <summary>Suites in which a rolling upgrade switches the cluster to the next protocol version while its resources run.</summary>
internal static class UpgradeSuites
{
    private const long RestartLease = 6 * Second;

    public static IEnumerable<ClusterSuite> All =>
    [
        new ServiceSetup(Majority, PairWithWitness) { HasWatchdogs = true }.CreateSuite(
            "upgrade-resources", "I60: the version switch fences no node and keeps the owner's service and its hold", UpgradeAll),
        new ServiceSetup(Majority, PairWithWitness, Pair).CreateSuite(
            "upgrade-and-faults", "I41, I51: no resource runs twice when a node is lost during the version switch", InterruptSwitch),
    ];

    private static void UpgradeAll(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, BootPreviousRelease(scenario));
        run.World.IsFaultFree = true;
        var isHeld = run.Choose();
        if (isHeld) scenario.Hold();
        run.AfterEachStep = () =>
        {
            if (!owner.RunsService(Database)) run.Assert(false, $"I60: the upgrade interrupted the service on node {owner.Id}");
        };
        UpgradeInTurn(scenario);
        run.Explore(30);
        scenario.Expect("I60: the cluster does not switch to the next version", () => run.Hosts.All(UsesNextVersion));
        run.AdvanceTime(Second);
        run.Assert(run.Hosts.All(host => GetStatus(host)?.IsHeld == isHeld), "I43: the upgrade changed the hold");
        scenario.ExpectTruthfulStatus();
    }

    private static void InterruptSwitch(ServiceScenario scenario)
    {
        var run = scenario.Run;
        BootPreviousRelease(scenario);
        scenario.PowersOnByHand = true;
        UpgradeInTurn(scenario);
        if (run.Choose()) run.AdvanceTime(5 * Second, () => run.Hosts.Any(UsesNextVersion));
        run.Explore(run.Choose(20));
        scenario.Lose(run.ChooseHost());
        run.AdvanceByChosenTime();
        if (run.Choose()) scenario.Disturb();
        run.AdvanceTime(run.Choose(4) * Second);
    }

    private static SimulatedHost BootPreviousRelease(ServiceScenario scenario)
    {
        foreach (var host in scenario.Run.Hosts) host.SupportedProtocolVersion = ProtocolVersions.Oldest;
        return scenario.Boot();
    }

    /// <summary>Restarts each daemon with the new software. Returns as soon as the last one is back in the view.</summary>
    private static void UpgradeInTurn(ServiceScenario scenario)
    {
        var run = scenario.Run;
        foreach (var position in run.ShufflePartitions([.. Enumerable.Range(0, run.Hosts.Count)]))
        {
            var host = run.Hosts[position];
            run.AdvanceTime(2 * Second);
            run.RunNow(() => host.LeaveForRestart(RestartLease));
            scenario.Expect("I60: the daemon does not leave", () => !host.IsRunning);
            host.SupportedProtocolVersion = ProtocolVersions.Newest;
            scenario.Interleave(host, () => host.Start(hasDisk: true));
            run.AdvanceTime(RestartLease, () => host.LastRegularView?.Members.Count == run.Hosts.Count);
        }
    }

    private static bool UsesNextVersion(SimulatedHost host) => host.Node?.Quorum.ProtocolVersion == ProtocolVersions.Newest;
}
