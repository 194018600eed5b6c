using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>Suites for the initial formation of a ring and for the merge of two rings.</summary>
internal static class Formation
{
    private const long ApartTime = 3_000_000_000;
    private const long MergeMax = 10_000_000_000;

    /// <summary>The number of explored steps per node, enough for each node to send every kind of message.</summary>
    private const int StepsOfEach = 60;

    public static IEnumerable<ClusterSuite> All =>
    [
        Of(2), Of(3), Of(4),
        new ClusterSuite(
            "merge-2-2",
            "I7, I10, I33, I37: two rings that discover each other merge despite a lost message, and each ring's group members are announced before their messages are delivered",
            "all four nodes are in one view",
            new Template { Options = Template.Of(4), Prepare = world => BeginMerge(world, 2) },
            play =>
            {
                play.Traffic(4);
                play.Lose(KindsOfMerge[play.Choose(KindsOfMerge.Length)], play.Choose(8));
                play.Explore(80);
                play.Settle();
            }),
    ];

    private static readonly DatagramKind[] KindsOfMerge = [DatagramKind.Heartbeat, DatagramKind.Join, DatagramKind.CommitToken, DatagramKind.Token, DatagramKind.Data];

    private static readonly DatagramKind[] Kinds = [DatagramKind.Handshake, DatagramKind.Heartbeat, DatagramKind.Join, DatagramKind.CommitToken, DatagramKind.Announce, DatagramKind.Token, DatagramKind.Data];

    private static ClusterSuite Of(int nodes) => new(
        $"formation-{nodes}",
        "I7 to I12, I29: nodes that start at any time and lose some of their first messages never install two views with the same id, and two disjoint views are never both quorate",
        "all nodes are in one quorate view",
        new Template { Options = Template.Of(nodes), IsFormed = false },
        play =>
        {
            foreach (var host in play.Hosts)
            {
                play.Offer(
                    host.Position,
                    () =>
                    {
                        host.Start(hasDisk: true);
                        host.JoinGroup(0, Template.Group);
                    },
                    play.Choose(3) * play.Choose(20));
            }
            play.Traffic(3);
            for (var i = play.Choose(3); i > 0; i--) play.Lose(Kinds[play.Choose(Kinds.Length)], play.Choose(6));
            play.Explore(StepsOfEach * nodes);
            play.Settle();
        });

    /// <summary>Partitions off the nodes from position <paramref name="from"/> upward until both partitions have their own ring. Then heals the network and runs until the first node begins the merge.</summary>
    public static void BeginMerge(World world, int from)
    {
        Cut(world, from, 1);
        world.RunTo(world.Now + ApartTime);
        Cut(world, from, -1);
        if (!world.RunTo(world.Now + MergeMax, () => Crashes.SomebodyForms(world.Hosts))) throw new InvalidOperationException("the rings did not start to merge");
    }

    private static void Cut(World world, int from, int change)
    {
        foreach (var one in world.Hosts)
        {
            foreach (var other in world.Hosts)
            {
                if (one.Position < from != other.Position < from) world.Network.Cut(one.Position, other.Position, 0, change);
            }
        }
    }
}
