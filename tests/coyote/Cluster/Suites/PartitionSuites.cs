using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>Suites in which the network partitions and heals at any step of the protocol.</summary>
internal static class PartitionSuites
{
    private const string Safety = "I29, I30: two partitions are never both quorate, and each quorate view shares a member with the "
        + "previous one; I19, I23, I25: the deliveries of the partitions are consistent with each other";
    private const string Liveness = "all nodes are in one quorate view";

    public static IEnumerable<ClusterSuite> All =>
    [
        CreateSuite("partition-2-1", 2, 0, 0, 1),
        CreateSuite("partition-2-2", 2, 0, 0, 1, 1),
        CreateSuite("partition-3-2", 1, 0, 0, 0, 1, 1),
        CreateSuite("partition-2-2-1", 1, 0, 0, 1, 1, 2),
        new ClusterSuite(
            "partitions-in-turn", Safety, Liveness, new ClusterTemplate { Options = ClusterTemplate.CreateOptions(4) },
            run =>
            {
                run.OfferTraffic(5);
                run.OfferPartitionAndHeal(1, run.ShufflePartitions(0, 0, 0, 1));
                run.OfferPartitionAndHeal(1, run.ShufflePartitions(0, 0, 1, 1));
                run.Explore(100);
                run.HealAndAwaitConvergence();
            }),
        new ClusterSuite(
            "one-way-cuts", "I7 to I15: under one-way link failures, nodes form only views that all their members agree on", Liveness,
            new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                run.OfferTraffic(5);
                for (var i = 1 + run.Choose(2); i > 0; i--) OfferOneWayLinkFailure(run);
                run.OfferTimeJumps(2);
                run.Explore(80);
                run.HealAndAwaitConvergence();
            }),
        new ClusterSuite(
            "partition-and-crash", Safety, Liveness, new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                run.OfferTraffic(5);
                run.OfferPartitionAndHeal(1, run.ShufflePartitions(0, 0, 1));
                run.OfferCrashAndRestart();
                run.Explore(90);
                run.HealAndAwaitConvergence();
            }),
        new ClusterSuite(
            "large-messages",
            "I5, I40: a message that spans several frames is delivered whole or not at all, and no later message of its sender overtakes "
            + "it, even if the view changes between two frames",
            Liveness, new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                for (var i = 0; i < 4; i++)
                {
                    var (host, bytes, isGroup) = (run.ChooseHost(), 2000 + (run.Choose(8) * 2500), run.Choose());
                    var level = run.Choose() ? Totem.DeliveryLevel.Safe : Totem.DeliveryLevel.Agreed;
                    run.OfferAction(
                        host.NodeIndex,
                        () =>
                        {
                            if (isGroup) run.SendToGroups(host, level, 0, bytes);
                            else run.SendRingMessage(host, level, bytes);
                            run.SendRingMessage(host, level);
                        },
                        run.Choose(25),
                        () => host.IsRunning);
                }
                run.DropDatagram(DatagramKind.Data, run.Choose(30));
                if (run.Choose()) run.OfferCrashAndRestart(40);
                else run.OfferPartitionAndHeal(1, run.ShufflePartitions(0, 0, 1));
                run.Explore(100);
                run.HealAndAwaitConvergence();
            }),
    ];

    private static ClusterSuite CreateSuite(string name, int times, params int[] partitions) => new(
        name, Safety, Liveness, new ClusterTemplate { Options = ClusterTemplate.CreateOptions(partitions.Length) },
        run =>
        {
            run.OfferTraffic(5);
            run.OfferPartitionAndHeal(times, run.ShufflePartitions([.. partitions]));
            run.Explore(90);
            run.HealAndAwaitConvergence();
        });

    private static void OfferOneWayLinkFailure(ClusterIteration run)
    {
        var from = run.ChooseHost();
        var to = run.Hosts[(from.NodeIndex + 1 + run.Choose(run.Hosts.Count - 1)) % run.Hosts.Count];
        var isCut = false;
        var at = run.Choose(40);
        run.OfferAction(to.NodeIndex, () => { run.SetPathBlocked(from.NodeIndex, to.NodeIndex, true); isCut = true; }, at);
        run.OfferAction(to.NodeIndex, () => run.SetPathBlocked(from.NodeIndex, to.NodeIndex, false), at + run.Choose(40), () => isCut);
    }
}
