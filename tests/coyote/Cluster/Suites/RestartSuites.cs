using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>Suites in which nodes restart with an intact, outdated, empty or unwritable state directory.</summary>
internal static class RestartSuites
{
    private const string Safety =
        "I7, I11: no two rings have the same id, and ring sequence numbers increase on each node whose disk was not replaced";

    public static IEnumerable<ClusterSuite> All =>
    [
        CreateSuite("restart-with-disk", (run, host, _) => ScenarioActions.RestartNode(run, host)),
        CreateSuite("restart-without-disk", (run, host, _) =>
        {
            host.Start(hasDisk: false);
            host.JoinGroup(0, ClusterTemplate.DefaultGroupName);
        }),
        CreateSuite("restart-with-older-disk", (run, host, image) =>
        {
            host.StartFromDiskImage(image);
            host.JoinGroup(0, ClusterTemplate.DefaultGroupName);
        }),
        new ClusterSuite(
            "disk-errors", Safety + "; an unwritable disk stops no node until its reserved sequence numbers run out",
            "all three nodes are in one view", new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                var host = run.ChooseHost();
                var starts = run.Hosts.Sum(each => each.DaemonGeneration);
                run.OfferTraffic(4);
                run.OfferAction(host.NodeIndex, () => host.DiskFails = true, run.Choose(20));
                if (run.Choose()) run.OfferCrashAndRestart(30);
                else run.OfferPartitionAndHeal(1, run.ShufflePartitions(0, 0, 1));
                if (run.Choose()) run.OfferAction(host.NodeIndex, () => host.DiskFails = false, 30 + run.Choose(40), () => host.DiskFails);
                run.Explore(90);
                // A restarted node continues after its own reservation, which also exhausts the reservations of the others.
                run.DisksStayBroken = run.Hosts.All(each => each.IsRunning) && run.Hosts.Sum(each => each.DaemonGeneration) == starts;
                run.HealAndAwaitConvergence();
            }),
        new ClusterSuite(
            "disk-hangs", Safety + "; I14: a node that cannot reserve sequence numbers withdraws, and rejoins whenever its write completes",
            "all three nodes are in one view", new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                var stuck = run.ChooseHost();
                var restarted = run.Hosts[(stuck.NodeIndex + 1 + run.Choose(2)) % 3];
                run.RunNow(() => stuck.DiskFails = true);
                run.RunNow(() => run.Crash(restarted));
                run.RunNow(() => restarted.Start(hasDisk: true));
                run.AdvanceTime(10_000_000_000, () => stuck.Node!.Quorum.IsWithdrawn);
                run.Assert(stuck.Node!.Quorum.IsWithdrawn, "the node whose disk hangs has not withdrawn");
                run.OfferTraffic(4);
                run.OfferAction(stuck.NodeIndex, () => stuck.DiskFails = false, run.Choose(60));
                run.Explore(90);
                run.HealAndAwaitConvergence();
            }),
        new ClusterSuite(
            "restart-all",
            Safety + "; I29, I30: when all nodes crash and restart in any order, the cluster resumes from its previous state",
            "all three nodes are in one quorate view",
            new ClusterTemplate { Options = SplitBrainSuites.WithQuorum(3, quorum => quorum with { TrackExpectedVotes = true }) },
            run =>
            {
                run.OfferTraffic(4, 30);
                foreach (var host in run.Hosts)
                {
                    var at = run.Choose(40);
                    var wasDown = false;
                    run.OfferAction(host.NodeIndex, () => { run.Crash(host); wasDown = true; }, at, () => host.IsRunning);
                    run.OfferAction(host.NodeIndex, () => ScenarioActions.RestartNode(run, host), at + run.Choose(30), () =>
                        wasDown && !host.IsRunning);
                }
                run.Explore(90);
                run.HealAndAwaitConvergence();
            }),
    ];

    private static ClusterSuite CreateSuite(string name, Action<ClusterIteration, SimulatedHost, DiskImage> restart) => new(
        name, Safety + "; I29: simple majority quorum does not depend on the content of any one node's disk",
        "all three nodes are in one quorate view", new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
        run =>
        {
            var host = run.ChooseHost();
            var image = host.TakeDiskImage();
            var at = run.Choose(40);
            var isDown = false;
            run.OfferTraffic(5);
            if (run.Choose()) run.OfferPartitionAndHeal(1, run.ShufflePartitions(0, 0, 1));
            run.OfferAction(host.NodeIndex, () => { run.Crash(host); isDown = true; }, at, () => host.IsRunning);
            run.OfferAction(host.NodeIndex, () => restart(run, host, image), at + run.Choose(40), () => isDown && !host.IsRunning);
            run.Explore(90);
            run.HealAndAwaitConvergence();
        });
}
