using Membership.Quorum;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>
/// Suites that change the voting configuration while the network partitions and heals. Two partitions must never both be quorate, whatever
/// the configuration files contain.
/// </summary>
internal static class ConfigurationChangeSuites
{
    private const string NoSplitBrain =
        "I29, I30, I32: two disjoint partitions are never both quorate, each primary view shares a member with the previous one, "
        + "and all members of a view agree on quorum";
    private const string Liveness = "all nodes are in one quorate view, and the configuration that all files agree on is active";

    public static IEnumerable<ClusterSuite> All =>
    [
        new ClusterSuite(
            "files-and-split", NoSplitBrain + "; this also holds when a change of the voter set races with a partition", Liveness,
            CreateTemplate(4), run => ReconfigureAndPartition(run, files: 1)),
        new ClusterSuite(
            "files-two-changes", NoSplitBrain + "; this also holds when half of the nodes have one new configuration and half another",
            Liveness, CreateTemplate(4), run => ReconfigureAndPartition(run, files: 2)),
    ];

    private static ClusterTemplate CreateTemplate(int nodes) => new() { Options = SplitBrainSuites.WithQuorum(nodes, quorum => quorum) };

    private static void ReconfigureAndPartition(ClusterIteration run, int files)
    {
        var first = run.World.GetInitialConfiguration(run.Hosts[0].Id);
        for (var file = 0; file < files; file++)
        {
            // Choose a node that the new configuration removes, or gives more votes than the other three together.
            var other = run.ChooseHost().Id;
            var isRemoved = run.Choose() && other != first.Voters[0].Node;
            QuorumOptions next = first with
            {
                Voters = isRemoved
                    ? [.. first.Voters.Where(voter => voter.Node != other)]
                    : [.. first.Voters.Select(voter => voter.Node == other ? voter with { Votes = 4 } : voter)],
            };
            foreach (var host in run.Hosts)
            {
                if (files == 1 || host.NodeIndex % files == file || run.Choose())
                    run.OfferAction(host.NodeIndex, () => host.ReloadConfiguration(next), run.Choose(30), () => host.IsRunning);
            }
        }

        run.OfferTraffic(2);
        run.OfferPartitionAndHeal(1, run.ShufflePartitions(0, 0, 1, 1));
        run.OfferPartitionAndHeal(1, run.ShufflePartitions(0, 1, 1, 1));
        if (run.Choose()) run.OfferCrashAndRestart();
        run.Explore(110);
        run.RunNow(() =>
        {
            foreach (var host in run.Hosts) host.ReloadConfiguration(run.World.GetInitialConfiguration(host.Id));
        });
        run.HealAndAwaitConvergence();
    }
}
