using Membership.Daemon.Problems;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests how many simultaneous failures a cluster is said to survive.</summary>
public sealed class FailureToleranceTests
{
    private static readonly NodeId N2 = new(2);
    private static readonly NodeId N4 = new(4);

    [Theory]
    [InlineData("1 1 1 1 1", 2)]
    [InlineData("1 1 1 1 1 1", 2)]
    [InlineData("1 1 1 1 3", 1)]
    [InlineData("1 1 1 0 0 0 0", 1)]
    public void Quorum_must_survive_the_loss_of_the_members_with_the_most_votes(string votes, int tolerated) =>
        Assert.Equal(new FailureTolerance(tolerated, tolerated), Measure([.. votes.Split(' ').Select(ulong.Parse)], [], static _ => true));

    [Fact]
    public void Service_that_only_two_nodes_can_run_tolerates_one_failure() =>
        Assert.Equal(new FailureTolerance(2, 1), Measure([1, 1, 1, 1, 1], [N4], static lost => !(lost.Contains(N2) && lost.Contains(N4))));

    [Fact]
    public void Large_cluster_claims_for_its_services_only_what_was_simulated()
    {
        List<IReadOnlyCollection<NodeId>> simulated = [];

        var tolerance = Measure([.. Enumerable.Repeat(1UL, 64)], [N4], lost =>
        {
            simulated.Add(lost);
            return true;
        });

        Assert.Equal((new FailureTolerance(31, 2), 63), (tolerance, simulated.Count));
    }

    private static FailureTolerance Measure(ulong[] votes, NodeId[] owners, Func<IReadOnlyCollection<NodeId>, bool> isHarmless)
    {
        Voter[] voters = [.. votes.Select(static (count, index) => new Voter(ProblemFactsBuilder.NodeIdAt(index), count))];
        var input = new QuorumInput(
            new QuorumOptions { Self = voters[0].Node, Voters = voters }, QuorumRecord.Empty,
            [.. voters.Select(static voter => new PresentNode(voter.Node, false, true, false))], false);
        var quorum = new QuorumState(
            null, true, 0, 0, 0, "", [.. voters.Select(static voter => new QuorumMember(voter.Node, voter.Votes, true))], 1, false, false,
            QuorumConditions.None);
        return FailureTolerance.Measure(quorum, input, owners, [], isHarmless);
    }
}
