using Membership.Links;
using Membership.Tests;
using Xunit.Abstractions;

namespace Membership.Quorum.Tests;

/// <summary>
/// Checks every partitioning of every valid configuration with up to six nodes, or seven in the deep tier. Two partitions must never both
/// be quorate, except in the cases that <see cref="SplitBrainExemption"/> lists.
/// </summary>
public sealed class TruthTableTests(ITestOutputHelper output)
{
    private static readonly VoterSet UnusedFile = new(new QuorumOptions { Self = new(1), Voters = [new(new(1), 1)] }, "");

    private static readonly int NodesMax = SeedCount.Choose(brief: 6, deep: 7);

    /// <summary>
    /// The node limit for tests with two consecutive splits, whose cases multiply. Beyond this size, the rule does not depend on the number
    /// of nodes.
    /// </summary>
    private const int NodesMaxForTwoSplits = 5;

    /// <summary>
    /// Returns why a configuration may have two quorate partitions, or null if it must not. This is the complete list of exceptions.
    /// </summary>
    private static string? SplitBrainExemption(QuorumOptions options) => options.Mode switch
    {
        QuorumMode.TwoNode => "two-node: each node is quorate on its own, and only fencing prevents split brain",
        _ => null,
    };

    [Fact]
    public void Splitting_a_running_cluster_never_yields_two_quorate_partitions()
    {
        var checkedPartitions = 0L;
        foreach (var options in Configurations(NodesMax))
        {
            var record = CreateRecord(options, VotingConfiguration.Initial, Nodes(options));
            foreach (var partitions in EnumerateSplits(options.Voters.Count))
                checkedPartitions += CheckAtMostOneQuorate(options, partitions, _ => record, waits: false, fresh: false);
        }

        output.WriteLine($"{checkedPartitions} partitions checked");
        Assert.True(checkedPartitions > 100_000);
    }

    [Fact]
    public void Nodes_that_start_partitioned_never_form_two_quorate_partitions()
    {
        foreach (var options in Configurations(NodesMax))
        {
            foreach (var partitions in EnumerateSplits(options.Voters.Count))
                CheckAtMostOneQuorate(options, partitions, _ => QuorumRecord.Empty, waits: true, fresh: true);
        }
    }

    [Fact]
    public void Second_split_after_a_voting_change_never_yields_two_quorate_partitions()
    {
        var checkedPartitions = 0L;
        foreach (var options in Configurations(NodesMaxForTwoSplits).Where(IsDynamic))
        {
            var all = CreateRecord(options, VotingConfiguration.Initial, Nodes(options));
            foreach (var first in EnumerateSplits(options.Voters.Count))
            {
                foreach (var primary in first.Where(partition => Decide(options, partition, _ => all, false, false, false).IsQuorate))
                {
                    // The primary partition has excluded all other nodes or seen them leave. Only its own members know this.
                    var changed = CreateRecord(options, new VotingConfiguration(1, [], Others(options, primary), 0, []), primary);
                    foreach (var second in EnumerateSplits(options.Voters.Count))
                        checkedPartitions += CheckAtMostOneQuorate(
                            options, second, node => primary.Contains(node) ? changed : all, waits: false, fresh: false);
                }
            }
        }

        output.WriteLine($"{checkedPartitions} partitions checked");
        Assert.True(checkedPartitions > 10_000);
    }

    [Fact]
    public void Partly_committed_voting_change_never_yields_two_quorate_partitions()
    {
        foreach (var options in Configurations(NodesMaxForTwoSplits)
            .Where(options => IsDynamic(options) && options.Voters[0].Votes <= NodesMaxForTwoSplits))
        {
            var all = CreateRecord(options, VotingConfiguration.Initial, Nodes(options));
            foreach (var first in EnumerateSplits(options.Voters.Count))
            {
                foreach (var primary in first.Where(partition => Decide(options, partition, _ => all, false, false, false).IsQuorate))
                {
                    // The change is committed only on the first member. The other members of the primary partition have it pending, as
                    // joint consensus requires.
                    var voting = CreateRecord(options, new VotingConfiguration(1, [], Others(options, primary), 0, []), primary).Voting;
                    var pending = all with { Pending = [voting] };
                    var committed = all with { Voting = voting };
                    foreach (var second in EnumerateSplits(options.Voters.Count))
                        CheckAtMostOneQuorate(
                            options, second, node => node == primary[0] ? committed : primary.Contains(node) ? pending : all, waits: false,
                            fresh: false);
                }
            }
        }
    }

    [Fact]
    public void In_majority_mode_exactly_the_partition_with_more_than_half_of_the_votes_is_quorate()
    {
        foreach (var options in Configurations(NodesMax).Where(IsPlainMajority))
        {
            var record = CreateRecord(options, VotingConfiguration.Initial, Nodes(options));
            var sum = options.Voters.Aggregate(0UL, (all, voter) => all + voter.Votes);
            foreach (var partition in EnumerateSplits(options.Voters.Count).SelectMany(partitions => partitions))
            {
                var votes = options.Voters.Where(voter => partition.Contains(voter.Node)).Aggregate(0UL, (all, voter) => all + voter.Votes);
                var decision = Decide(options, partition, _ => record, false, false, false);
                Assert.Equal((votes > sum / 2, votes, sum), (decision.IsQuorate, decision.Votes, decision.Expected));
            }
        }
    }

    [Fact]
    public void An_even_split_is_decided_by_the_lowest_highest_or_first_listed_node_of_the_last_primary_view()
    {
        foreach (var options in Configurations(NodesMax).Where(options => options.TieBreaker != TieBreakerKind.None))
        {
            var record = CreateRecord(options, VotingConfiguration.Initial, Nodes(options));
            var tieBreakerNode = options.TieBreaker switch
            {
                TieBreakerKind.Lowest => options.Voters[0].Node,
                TieBreakerKind.Highest => options.Voters[^1].Node,
                _ => options.TieBreakerNodes[0],
            };
            foreach (var partition in EnumerateSplits(options.Voters.Count).SelectMany(partitions => partitions))
            {
                var decision = Decide(options, partition, _ => record, false, false, false);
                if (decision.Votes * 2 == decision.Expected) Assert.Equal(partition.Contains(tieBreakerNode), decision.IsQuorate);
            }
        }
    }

    [Fact]
    public void With_an_lms_witness_a_single_node_is_quorate_when_it_has_the_grant()
    {
        foreach (var options in Configurations(NodesMax)
            .Where(options => options is { Witness: WitnessAlgorithm.LastManStanding, ExpectedVotes: null }))
        {
            var record = CreateRecord(options, VotingConfiguration.Initial, Nodes(options));
            foreach (var voter in options.Voters.Where(voter => voter.Votes > 0))
            {
                Assert.True(Decide(options, [voter.Node], _ => record, false, false, true).IsQuorate);
                Assert.Equal(options.Voters.Count == 1, Decide(options, [voter.Node], _ => record, false, false, false).IsQuorate);
                if (options.Voters.Any(other => other.Votes > 1)) break;
            }
        }
    }

    [Fact]
    public void Nodes_without_votes_win_no_tie_after_all_nodes_with_votes_have_left()
    {
        NodeId[] nodes = [new(1), new(2), new(3)];
        var options = new QuorumOptions
        {
            Self = nodes[0],
            Voters = [new Voter(nodes[0], 0), new Voter(nodes[1], 0), new Voter(nodes[2], 1)],
            AllowDownscale = true,
            TieBreaker = TieBreakerKind.Lowest,
        };
        var record = CreateRecord(options, VotingConfiguration.Initial with { Excluded = [nodes[2]] }, nodes[..2]);

        var decision = Decide(options, nodes[..2], _ => record, false, false, false);

        Assert.Equal((0UL, false), (decision.Expected, decision.IsQuorate));
    }

    private static long CheckAtMostOneQuorate(
        QuorumOptions options, IReadOnlyList<NodeId[]> partitions, Func<NodeId, QuorumRecord> recordOf, bool waits, bool fresh)
    {
        // The single witness may have granted its votes to any one partition, or to none.
        for (var chosen = -1; chosen < (options.Witness == WitnessAlgorithm.None ? 0 : partitions.Count); chosen++)
        {
            var quorate = 0;
            for (var i = 0; i < partitions.Count; i++)
            {
                if (Decide(options, partitions[i], recordOf, waits, fresh, i == chosen).IsQuorate) quorate++;
            }

            if (quorate > 1 && SplitBrainExemption(options) is null)
                Assert.Fail($"{quorate} quorate partitions: {Describe(options)} partitions "
                    + $"{string.Join(" | ", partitions.Select(partition => string.Join(',', partition)))} witness with {chosen}");
        }

        return partitions.Count;
    }

    private static QuorumDecision Decide(
        QuorumOptions options, NodeId[] partition, Func<NodeId, QuorumRecord> recordOf, bool waits, bool fresh, bool witness)
    {
        var record = QuorumReport.Merge([.. partition.Select(node => new QuorumReport(false, false, fresh, recordOf(node), UnusedFile))]);
        var present = partition.Select(node => new PresentNode(node, waits && options.WaitForAll, false, fresh)).ToList();
        return QuorumRule.Decide(new QuorumInput(options, record, present, witness));
    }

    private static QuorumRecord CreateRecord(QuorumOptions options, VotingConfiguration voting, NodeId[] primary)
    {
        if (options.TieBreaker != TieBreakerKind.None) voting = voting with { Number = voting.Number + 1, LastPrimaryMembers = primary };
        return new QuorumRecord(1, primary, voting, [], 0);
    }

    private static NodeId[] Nodes(QuorumOptions options) => [.. options.Voters.Select(voter => voter.Node)];

    private static NodeId[] Others(QuorumOptions options, NodeId[] partition) => [.. Nodes(options).Except(partition)];

    private static bool IsPlainMajority(QuorumOptions options) => options is
    {
        Mode: QuorumMode.Majority, TieBreaker: TieBreakerKind.None, Witness: WitnessAlgorithm.None, ExpectedVotes: null
    };

    /// <summary>Returns whether the set of nodes whose votes count can change at runtime without an operator.</summary>
    private static bool IsDynamic(QuorumOptions options) =>
        options.Mode == QuorumMode.LastManStanding || options.AllowDownscale || options.TieBreaker != TieBreakerKind.None;

    private static string Describe(QuorumOptions o) =>
        $"{o.Mode} votes {string.Join(',', o.Voters.Select(v => v.Votes))} wait {o.WaitForAll} tie {o.TieBreaker} downscale "
        + $"{o.AllowDownscale} expected {o.ExpectedVotes} witness {o.Witness} {o.WitnessVotes}";

    /// <summary>Enumerates every combination of quorum options that the validator accepts.</summary>
    internal static IEnumerable<QuorumOptions> Configurations(int nodesMax)
    {
        (bool Waits, bool Downscale, bool Raised)[] flagSets =
            [(false, false, false), (true, false, false), (false, true, false), (true, true, false), (false, false, true)];
        return
            from nodes in Enumerable.Range(1, nodesMax)
            from votes in VoteSets(nodes)
            from mode in Enum.GetValues<QuorumMode>()
            from tie in Enum.GetValues<TieBreakerKind>()
            from witness in Enum.GetValues<WitnessAlgorithm>()
            from flags in flagSets
            let options = Configuration(votes, mode, tie, witness, flags)
            where QuorumValidator.FindErrors(options).Count == 0
            select options;
    }

    private static QuorumOptions Configuration(
        ulong[] votes, QuorumMode mode, TieBreakerKind tie, WitnessAlgorithm witness, (bool Waits, bool Downscale, bool Raised) flags)
    {
        var sum = votes.Aggregate(0UL, (all, one) => all + one);
        Voter[] voters = [.. votes.Select((vote, i) => new Voter(new NodeId((ushort)(i + 1)), vote))];
        return new QuorumOptions
        {
            Self = new NodeId(1),
            Voters = voters,
            Mode = mode,
            WaitForAll = flags.Waits,
            TieBreaker = tie,
            TieBreakerNodes = tie == TieBreakerKind.List
                ? [.. voters.Select(voter => voter.Node).Where(node => node.Value % 2 == votes.Length % 2).Reverse()]
                : [],
            AllowDownscale = flags.Downscale,
            ExpectedVotes = flags.Raised ? sum + 1 : null,
            Witness = witness,
            WitnessVotes =
                witness switch { WitnessAlgorithm.None => 0UL, WitnessAlgorithm.FiftyFiftySplit => 1UL, _ => Math.Max(sum, 2) - 1 },
        };
    }

    private static IEnumerable<ulong[]> VoteSets(int nodes)
    {
        yield return [.. Enumerable.Repeat(1UL, nodes)];
        if (nodes < 2) yield break;
        yield return [.. Enumerable.Range(0, nodes).Select(i => (ulong)(i % 3))];
        yield return [.. Enumerable.Range(0, nodes).Select(i => i == 0 ? (ulong)nodes : 1UL)];
        yield return [.. Enumerable.Repeat(200UL, nodes)];
        yield return [.. Enumerable.Repeat(QuorumOptions.VotesMax, nodes)];
    }

    private static readonly Dictionary<int, List<NodeId[][]>> SplitCache = [];

    /// <summary>Enumerates all ways to split nodes 1 to <paramref name="nodes"/> into partitions.</summary>
    private static List<NodeId[][]> EnumerateSplits(int nodes)
    {
        lock (SplitCache)
        {
            if (SplitCache.TryGetValue(nodes, out var known)) return known;
            List<NodeId[][]> all = [];
            Grow(1, []);
            return SplitCache[nodes] = all;

            void Grow(int next, List<List<NodeId>> partitions)
            {
                if (next > nodes)
                {
                    all.Add([.. partitions.Select(partition => partition.ToArray())]);
                    return;
                }

                for (var i = 0; i < partitions.Count; i++)
                {
                    partitions[i].Add(new NodeId((ushort)next));
                    Grow(next + 1, partitions);
                    partitions[i].RemoveAt(partitions[i].Count - 1);
                }

                partitions.Add([new NodeId((ushort)next)]);
                Grow(next + 1, partitions);
                partitions.RemoveAt(partitions.Count - 1);
            }
        }
    }
}
