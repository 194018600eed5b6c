using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>Suites for the initial formation of a ring and for the merge of two rings.</summary>
internal static class FormationSuites
{
    private const long PartitionDuration = 3_000_000_000;
    private const long MergeTimeout = 10_000_000_000;

    /// <summary>The number of explored steps per node, enough for each node to send every kind of message.</summary>
    private const int StepsPerNode = 60;

    public static IEnumerable<ClusterSuite> All =>
    [
        CreateSuite(2), CreateSuite(3), CreateSuite(4),
        new ClusterSuite(
            "merge-2-2",
            "I7, I10, I33, I37: two rings that discover each other merge despite a lost message, "
            + "and each ring's group members are announced before their messages are delivered",
            "all four nodes are in one view",
            new ClusterTemplate { Options = ClusterTemplate.CreateOptions(4), ExtraSetup = world => BeginMerge(world, 2) },
            run =>
            {
                run.OfferTraffic(4);
                run.DropDatagram(MergeDatagramKinds[run.Choose(MergeDatagramKinds.Length)], run.Choose(8));
                run.Explore(80);
                run.HealAndAwaitConvergence();
            }),
    ];

    private static readonly DatagramKind[] MergeDatagramKinds =
        [DatagramKind.Heartbeat, DatagramKind.Join, DatagramKind.CommitToken, DatagramKind.Token, DatagramKind.Data];

    private static readonly DatagramKind[] FormationDatagramKinds =
    [
        DatagramKind.Handshake, DatagramKind.Heartbeat, DatagramKind.Join, DatagramKind.CommitToken, DatagramKind.Announce,
        DatagramKind.Token, DatagramKind.Data,
    ];

    private static ClusterSuite CreateSuite(int nodes) => new(
        $"formation-{nodes}",
        "I7 to I12, I29: nodes that start at any time and lose some of their first messages never install two views with the same id, "
        + "and two disjoint views are never both quorate",
        "all nodes are in one quorate view",
        new ClusterTemplate { Options = ClusterTemplate.CreateOptions(nodes), IsRingFormed = false },
        run =>
        {
            foreach (var host in run.Hosts)
            {
                run.OfferAction(
                    host.NodeIndex,
                    () =>
                    {
                        host.Start(hasDisk: true);
                        host.JoinGroup(0, ClusterTemplate.DefaultGroupName);
                    },
                    run.Choose(3) * run.Choose(20));
            }
            run.OfferTraffic(3);
            for (var i = run.Choose(3); i > 0; i--)
                run.DropDatagram(FormationDatagramKinds[run.Choose(FormationDatagramKinds.Length)], run.Choose(6));
            run.Explore(StepsPerNode * nodes);
            run.HealAndAwaitConvergence();
        });

    /// <summary>
    /// Partitions off the nodes from position <paramref name="from"/> upward until both partitions have their own ring. Then heals the
    /// network and runs until the first node begins the merge.
    /// </summary>
    public static void BeginMerge(SimulatedCluster world, int from)
    {
        ChangePartition(world, from, 1);
        world.RunTo(world.Now + PartitionDuration);
        ChangePartition(world, from, -1);
        if (!world.RunTo(world.Now + MergeTimeout, () => CrashSuites.IsAnyNodeFormingRing(world.Hosts)))
            throw new InvalidOperationException("the rings did not start to merge");
    }

    private static void ChangePartition(SimulatedCluster world, int from, int change)
    {
        foreach (var one in world.Hosts)
        {
            foreach (var other in world.Hosts)
            {
                if (one.NodeIndex < from != other.NodeIndex < from)
                    world.Network.ChangeLinkBlockCount(one.NodeIndex, other.NodeIndex, 0, change);
            }
        }
    }
}
