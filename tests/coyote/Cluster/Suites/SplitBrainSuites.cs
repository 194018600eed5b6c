using Membership.Links;
using Membership.Quorum;
using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>
/// Suites that run every quorum mode under partitions and crashes. Two partitions must never both be quorate, unless the configuration
/// allows it.
/// </summary>
internal static class SplitBrainSuites
{
    private const string NoSplitBrain =
        "I29, I30, I32: two disjoint partitions are never both quorate, each primary view shares a member with the previous one, "
        + "and all members of a view agree on quorum";
    private const string Liveness = "all nodes are in one quorate view";

    /// <summary>
    /// The most votes that an operator assigns to one node. This is enough for one of three nodes to be a majority alone.
    /// </summary>
    private const int AssignedVotesMax = 5;

    public static IEnumerable<ClusterSuite> All =>
    [
        CreateSuite("split-majority", 3, quorum => quorum, 0, 0, 1),
        CreateSuite(
            "split-weighted", 3,
            quorum => quorum with { Voters = [new Voter(new NodeId(1), 3), new Voter(new NodeId(2), 1), new Voter(new NodeId(3), 1)] }, 0,
            1, 1),
        CreateSuite("split-wait-for-all", 3, quorum => quorum with { WaitForAll = true }, 0, 0, 1),
        CreateSuite(
            "split-last-man-standing", 4,
            quorum => quorum with
            {
                Mode = QuorumMode.LastManStanding,
                WaitForAll = true,
                LastManStandingWindow = TimeSpan.FromSeconds(10),
            }, 0, 0, 0, 1),
        CreateSuite("split-tie-breaker-lowest", 4, quorum => quorum with { TieBreaker = TieBreakerKind.Lowest }, 0, 0, 1, 1),
        CreateSuite("split-tie-breaker-highest", 4, quorum => quorum with { TieBreaker = TieBreakerKind.Highest }, 0, 0, 1, 1),
        CreateSuite(
            "split-tie-breaker-list", 4,
            quorum => quorum with { TieBreaker = TieBreakerKind.List, TieBreakerNodes = [new NodeId(3), new NodeId(1)] }, 0, 0, 1, 1),
        CreateSuite("split-allow-downscale", 4, quorum => quorum with { AllowDownscale = true }, OfferLeaveAndRestart, 0, 0, 1, 1),
        CreateSuite("split-votes-changed", 3, quorum => quorum, OfferVoteChanges, 0, 0, 1),
        new ClusterSuite(
            "split-two-node",
            "I32; two-node mode lets both partitions be quorate, as configured, but with wait-for-all a restarted node is not quorate "
            + "until it has seen its peer",
            Liveness,
            new ClusterTemplate { Options = WithQuorum(2, quorum => quorum with { Mode = QuorumMode.TwoNode, WaitForAll = true }) },
            run =>
            {
                run.World.History.RequiresSingleQuoratePartition = false;
                var hasSeenPeer = new bool[run.Hosts.Count];
                var generation = new int[run.Hosts.Count];
                run.AfterEachStep = () => CheckWaitForAll(run, hasSeenPeer, generation);
                run.OfferTraffic(3);
                run.OfferPartitionAndHeal(1, 0, 1);
                run.OfferCrashAndRestart(40);
                run.Explore(80);
                run.HealAndAwaitConvergence();
            }),
        new ClusterSuite(
            "start-split", NoSplitBrain + "; this also holds during the cluster's first startup", Liveness,
            new ClusterTemplate
            {
                Options = WithQuorum(4, quorum => quorum with { TieBreaker = TieBreakerKind.Lowest }),
                IsRingFormed = false,
            },
            run =>
            {
                foreach (var host in run.Hosts) run.OfferAction(host.NodeIndex, () => host.Start(hasDisk: true), run.Choose(15));
                run.OfferPartitionAndHeal(1, run.ShufflePartitions(0, 0, 1, 1));
                run.OfferTraffic(3);
                run.Explore(90);
                run.HealAndAwaitConvergence();
            }),
    ];

    public static SimulatedClusterOptions WithQuorum(int nodes, Func<QuorumOptions, QuorumOptions> settings) =>
        ClusterTemplate.CreateOptions(nodes) with
        {
            Quorum = settings(new QuorumOptions
            {
                Self = new NodeId(1),
                Voters = [.. Enumerable.Range(1, nodes).Select(number => new Voter(new NodeId((ushort)number), 1))],
            }),
        };

    private static ClusterSuite CreateSuite(string name, int nodes, Func<QuorumOptions, QuorumOptions> settings, params int[] partitions) =>
        CreateSuite(name, nodes, settings, static _ => { }, partitions);

    private static ClusterSuite CreateSuite(
        string name,
        int nodes,
        Func<QuorumOptions, QuorumOptions> settings,
        Action<ClusterIteration> offerActions,
        params int[] partitions) => new(
        name, NoSplitBrain, Liveness, new ClusterTemplate { Options = WithQuorum(nodes, settings) },
        run =>
        {
            offerActions(run);
            run.OfferTraffic(3);
            run.OfferPartitionAndHeal(1, run.ShufflePartitions([.. partitions]));
            run.OfferPartitionAndHeal(1, run.ShufflePartitions([.. partitions]));
            if (run.Choose()) run.OfferCrashAndRestart();
            run.Explore(100);
            run.HealAndAwaitConvergence();
        });

    /// <summary>
    /// Offers the clean shutdown of one or two nodes, which lowers the expected votes, and their restart at any later step.
    /// </summary>
    private static void OfferLeaveAndRestart(ClusterIteration run)
    {
        for (var i = 1 + run.Choose(2); i > 0; i--)
        {
            var leaver = run.ChooseHost();
            var from = run.Choose(40);
            var isLeaveRequested = false;
            run.OfferAction(leaver.NodeIndex, () => { leaver.LeaveCluster(); isLeaveRequested = true; }, from, () => leaver.IsRunning);
            run.OfferAction(leaver.NodeIndex, () => ScenarioActions.RestartNode(run, leaver), from + run.Choose(40), () =>
                isLeaveRequested && !leaver.IsRunning);
        }
    }

    /// <summary>Offers operator commands that change a node's votes. Each may be sent through any node, in any partition.</summary>
    private static void OfferVoteChanges(ClusterIteration run)
    {
        for (var i = 1 + run.Choose(3); i > 0; i--)
        {
            var (host, voter, votes) = (run.ChooseHost(), run.ChooseHost(), 1UL + (ulong)run.Choose(AssignedVotesMax));
            run.OfferAction(
                host.NodeIndex, () => host.ChangeQuorum(new QuorumChange.SetVotes(voter.Id, votes)), run.Choose(60), () => host.IsRunning);
        }
    }

    private static void CheckWaitForAll(ClusterIteration run, bool[] hasSeenPeer, int[] generation)
    {
        foreach (var host in run.Hosts)
        {
            if (generation[host.NodeIndex] != host.DaemonGeneration)
            {
                hasSeenPeer[host.NodeIndex] = generation[host.NodeIndex] == 0; // The nodes formed a ring before the first step.
                generation[host.NodeIndex] = host.DaemonGeneration;
            }
            if (host.Node is not { } node) continue;
            if (host.LastRegularView is { Members.Count: > 1 }) hasSeenPeer[host.NodeIndex] = true;
            if (node.Quorum.IsQuorate)
                run.Assert(
                    hasSeenPeer[host.NodeIndex],
                    $"WAIT-FOR-ALL: node {host.Id} is quorate although it has not seen its peer since it restarted: {node.Quorum.Reason}");
        }
    }
}
