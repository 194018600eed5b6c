using Membership.Exploration.Cluster.Suites;
using Membership.Links;
using Membership.Quorum;
using Membership.Virtual;

namespace Membership.Exploration.Cluster.Services;

/// <summary>A small cluster for each quorum mode.</summary>
internal static class QuorumSetups
{
    public static SimulatedClusterOptions Majority { get; } = SplitBrainSuites.WithQuorum(3, quorum => quorum);

    public static SimulatedClusterOptions Pair { get; } =
        SplitBrainSuites.WithQuorum(2, quorum => quorum with { Mode = QuorumMode.TwoNode, WaitForAll = true });

    /// <summary>A pair in which a restarted node becomes quorate alone after a while (<c>start_wait</c>).</summary>
    public static SimulatedClusterOptions PairWithStartWait { get; } = SplitBrainSuites.WithQuorum(
        2, quorum => quorum with { Mode = QuorumMode.TwoNode, WaitForAll = true, WaitForAllTimeout = TimeSpan.FromSeconds(2) });

    public static SimulatedClusterOptions PairWithWitness { get; } =
        SplitBrainSuites.WithQuorum(2, quorum => quorum with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 });

    public static IReadOnlyList<SimulatedClusterOptions> All { get; } =
    [
        Majority,
        Pair,
        PairWithStartWait,
        PairWithWitness,
        SplitBrainSuites.WithQuorum(3, quorum => quorum with { Witness = WitnessAlgorithm.LastManStanding, WitnessVotes = 2 }),
        SplitBrainSuites.WithQuorum(2, quorum => quorum with { TieBreaker = TieBreakerKind.Lowest }),
        SplitBrainSuites.WithQuorum(3, quorum => quorum with { Mode = QuorumMode.LastManStanding, WaitForAll = true }),
        SplitBrainSuites.WithQuorum(3, quorum => quorum with { AllowDownscale = true }),
        SplitBrainSuites.WithQuorum(
            3, quorum => quorum with { Voters = [new Voter(new NodeId(1), 3), new Voter(new NodeId(2), 1), new Voter(new NodeId(3), 1)] }),
    ];

    /// <summary>Returns true if the other nodes of its setup have no quorum without this host.</summary>
    public static bool IsEssential(SimulatedHost host) =>
        host.NodeIndex == 0 && (host.ConfigurationFile.TieBreaker == TieBreakerKind.Lowest || host.ConfigurationFile.Voters[0].Votes > 1);
}
