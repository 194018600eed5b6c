using Membership.Links;
using Membership.Quorum;
using Membership.Simulation.Plans;

namespace Membership.Simulation.Runs;

/// <summary>The quorum configurations that a run can have.</summary>
internal static class QuorumModes
{
    /// <summary>Each mode with its share of the runs and its sizes. The first mode and the first size are the plain ones.</summary>
    public static readonly (string Name, int Weight, int[] Sizes)[] All =
    [
        ("majority", 7, [3, 3, 3, 3, 5, 5, 5, 4, 7]),
        ("witness", 7, [2, 2, 2, 2, 2, 4]),
        ("two-node", 3, [2]),
        ("witness-last-man", 1, [3]),
        ("tie-breaker", 1, [2, 4]),
        ("tie-breaker-list", 1, [4, 2, 5]),
        ("last-man-standing", 1, [3, 4, 5]),
        ("downscale", 1, [3, 5]),
        ("weighted", 1, [3, 5]),
    ];

    public static QuorumOptions Majority(int nodes) =>
        new() { Self = new NodeId(1), Voters = [.. Enumerable.Range(1, nodes).Select(static id => new Voter(new NodeId((ushort)id), 1))] };

    /// <param name="isSmall">The cluster has the plain size of its mode.</param>
    public static QuorumOptions Choose(Choices settings, IReadOnlyList<string> allowed, bool isSmall)
    {
        var modes = All.Where(each => allowed.Contains(each.Name)).SelectMany(static each => Enumerable.Repeat(each, each.Weight));
        var (name, _, sizes) = settings.Pick("quorum", [.. modes], static each => each.Name);
        var nodes = isSmall ? sizes[0] : settings.Pick("nodes", sizes);
        var plain = Majority(nodes) with
        {
            WaitForAll = settings.Flag("wait-for-all", name == "two-node" ? 0.7 : 0.2),
            WaitForAllTimeout = TimeSpan.FromSeconds(settings.Pick("wait-for-all-timeout", [0, 0, 0, 1, 2, 3])),
        };
        return name switch
        {
            "witness" => plain with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1, WitnessName = "witness" },
            "witness-last-man" => plain with { Witness = WitnessAlgorithm.LastManStanding, WitnessVotes = 2, WitnessName = "witness" },
            "two-node" => plain with { Mode = QuorumMode.TwoNode },
            "tie-breaker" => plain with { TieBreaker = settings.Pick("tie-breaker", [TieBreakerKind.Lowest, TieBreakerKind.Highest]) },
            "tie-breaker-list" => plain with
            {
                TieBreaker = TieBreakerKind.List,
                TieBreakerNodes = [plain.Voters[^1].Node, plain.Voters[0].Node],
                TrackExpectedVotes = true,
            },
            "last-man-standing" => plain with
            {
                Mode = QuorumMode.LastManStanding,
                LastManStandingWindow = TimeSpan.FromSeconds(settings.Number("window", 0.1, 10, plain: 1)),
                TieBreaker = settings.Pick("tie-breaker", [TieBreakerKind.None, TieBreakerKind.Highest]),
            },
            "downscale" => plain with { AllowDownscale = true },
            "weighted" => plain with { Voters = [.. plain.Voters.Select(voter => voter with { Votes = ChooseVotes(voter.Node) })] },
            _ => plain,
        };

        // The first node always has a vote, because a cluster without votes is invalid.
        ulong ChooseVotes(NodeId node) => (ulong)settings.Count($"votes.{node}", node.Value == 1 ? 1 : 0, 3, plain: 1);
    }
}
