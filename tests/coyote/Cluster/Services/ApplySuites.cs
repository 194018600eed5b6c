using Membership.Exploration.Cluster.Suites;
using Membership.Failover;
using Membership.Virtual;

namespace Membership.Exploration.Cluster.Services;

/// <summary>Suites in which operators apply versions of the managed configuration.</summary>
internal static class ApplySuites
{
    private const long StartupTime = 3_000_000_000;

    private static readonly ResourceSpec[] Resources = [new("address", "ip", "{}"), new("service", "process", "{}")];

    private static readonly ClusterTemplate Template = new()
    {
        Options = ClusterTemplate.ThreeNodeOptions with { Resources = Resources[..1] },
        IsRingFormed = false,
    };

    public static IEnumerable<ClusterSuite> All =>
    [
        new ClusterSuite(
            "apply-two-operators",
            "I71, I72: of two concurrent applies at most one is committed, and neither a crash nor a partition undoes it",
            "each apply has a result, and the committed version is installed and active on every node",
            static _ => Template.CreateState(), ApplyConcurrently),
    ];

    private static void ApplyConcurrently(ClusterIteration run)
    {
        var cluster = new ManagedCluster(run.World);
        foreach (var host in run.Hosts) run.RunNow(() => host.Start(hasDisk: true));
        run.AdvanceTime(StartupTime);

        var (first, second, victim) = (run.Hosts[0], run.ChooseHost(), run.ChooseHost());
        run.RunNow(() => cluster.Apply(first, run.World.GetInitialConfiguration(first.Id), Resources));
        run.RunWithinSteps(20, second.NodeIndex, () => cluster.Apply(second, null, Resources[1..]));
        run.Explore(run.Choose(100));
        if (run.Choose()) run.RunNow(() => run.Crash(victim));
        else run.RunNow(() => run.Isolate(victim));
        run.Explore(40);
        run.AdvanceByChosenTime();
        run.HealAndAwaitConvergence();
        run.RunNow(cluster.CheckAtRest);
    }
}
