using Membership.Quorum;
using Membership.Virtual.Witness;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>
/// Suites in which a witness arbitrates between partitions. They exercise the real grant rule and leases under network partitions, lost
/// witness connections and witness restarts.
/// </summary>
internal static class WitnessSuites
{
    private const long WitnessStartupTime = 1_500_000_000;

    public static IEnumerable<ClusterSuite> All =>
    [
        CreateSuite("split-witness-2", 2, WitnessAlgorithm.FiftyFiftySplit, 1, 0, 1),
        CreateSuite("split-witness-4", 4, WitnessAlgorithm.FiftyFiftySplit, 1, 0, 0, 1, 1),
        CreateSuite("split-witness-last-man", 4, WitnessAlgorithm.LastManStanding, 3, 0, 1, 1, 1),
    ];

    private static ClusterSuite CreateSuite(string name, int nodes, WitnessAlgorithm algorithm, ulong votes, params int[] partitions) =>
        new(
            name,
            "I29, I32: the witness's votes count in only one partition at a time: under any partition or crash, "
            + "every node of the previous holder stops counting them before another partition gets them",
            "all nodes are in one quorate view once they can reach each other and the witness",
            new ClusterTemplate
            {
                Options = SplitBrainSuites.WithQuorum(nodes, quorum => quorum with { Witness = algorithm, WitnessVotes = votes }),
            },
            run =>
            {
                run.World.History.RequiresPrimaryViewOverlap = false;
                var witness = new VirtualWitness(run.World, algorithm, votes);
                run.AdvanceTime(WitnessStartupTime);
                run.OfferTraffic(2);
                run.OfferPartitionAndHeal(1, run.ShufflePartitions([.. partitions]));
                run.OfferTimeJumps(3);
                var disconnectedPosition = run.Choose(nodes);
                var at = run.Choose(50);
                if (run.Choose()) run.OfferAction(disconnectedPosition, () => witness.SetReachable(disconnectedPosition, false), at);
                if (run.Choose()) run.OfferAction(nodes, () => witness.Restart(), run.Choose(50));
                if (run.Choose()) run.OfferCrashAndRestart();
                run.Explore(90);
                witness.RestoreAllConnectivity();
                run.HealAndAwaitConvergence();
            });
}
