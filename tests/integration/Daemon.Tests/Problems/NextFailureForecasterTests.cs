using Membership.Daemon.Problems;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Tests.Problems;

/// <summary>
/// Tests the status text that predicts the effect of the next node failure. The prediction for services is tested with the resource table.
/// </summary>
public sealed class NextFailureForecasterTests
{
    [Theory]
    [InlineData(3, "1 2 3", WitnessAlgorithm.None, "The cluster tolerates the failure of any one node.")]
    [InlineData(3, "1 2 3", WitnessAlgorithm.None, "If n1 or n3 fails, quorum is lost.", 2)]
    [InlineData(5, "1 2 3 4 5", WitnessAlgorithm.None, "The cluster tolerates the failure of any 2 nodes.")]
    [InlineData(5, "1 2 3 4 5", WitnessAlgorithm.None, "The cluster tolerates the failure of any one node.", 2)]
    [InlineData(5, "1 2 3 4", WitnessAlgorithm.None, "The cluster tolerates the failure of any one node.")]
    [InlineData(4, "1 2 3 4", WitnessAlgorithm.FiftyFiftySplit, "The cluster tolerates the failure of any 2 nodes or the witness.")]
    [InlineData(
        4, "1 2 3 4", WitnessAlgorithm.FiftyFiftySplit, "The cluster tolerates the failure of any one node or the witness.", 0, "3 4")]
    [InlineData(3, "1 2", WitnessAlgorithm.None, "If n1 or n2 fails, quorum is lost.")]
    [InlineData(3, "1", WitnessAlgorithm.None, "This partition already has no quorum, so another failure would change nothing.")]
    [InlineData(2, "1 2", WitnessAlgorithm.FiftyFiftySplit, "The cluster tolerates the failure of any one node or the witness.")]
    [InlineData(2, "1", WitnessAlgorithm.FiftyFiftySplit, "n1 is the only member. If it fails, all services stop.")]
    [InlineData(4, "1 2 3", WitnessAlgorithm.None, "If n1, n2 or n3 fails, quorum is lost.")]
    [InlineData(2, "1 2", WitnessAlgorithm.FiftyFiftySplit, "If n1 fails, quorum is lost.", 0, "1")]
    [InlineData(3, "1 2 3", WitnessAlgorithm.None, "db and ip are not serving.", 0, null, "ip db")]
    [InlineData(3, "1 2", WitnessAlgorithm.None, "If n1 or n2 fails, quorum is lost.", 0, null, "db")]
    public void Forecast_applies_the_quorum_rule_to_the_loss_of_each_member(
        int nodes, string present, WitnessAlgorithm witness, string expected, int nodeWithFullDisk = 0, string? granted = null,
        string down = "")
    {
        var (members, grantHolders) = (ParseNodes(present), ParseNodes(granted ?? present));
        var options = new QuorumOptions
        {
            Self = members[0],
            Voters = [.. Enumerable.Range(1, nodes).Select(static id => new Voter(new NodeId((ushort)id), 1))],
            Witness = witness,
            WitnessVotes = witness == WitnessAlgorithm.None ? 0 : 1UL,
        };
        var input = new QuorumInput(
            options, QuorumRecord.Empty, [.. members.Select(static node => new PresentNode(node, false, true, false))],
            witness != WitnessAlgorithm.None)
        { WitnessGrantHolders = grantHolders };
        var decision = QuorumRule.Decide(input);
        var quorum = new QuorumState(
            null, decision.IsQuorate, decision.Votes, decision.Needed, decision.Expected, decision.Reason, [], 1, false, false,
            decision.Conditions);

        Assert.Equal(
            expected,
            NextFailureForecaster.ComputeForecastText(
                quorum, input, null, static node => $"n{node}", witness != WitnessAlgorithm.None,
                nodeWithFullDisk == 0 ? [] : [new NodeId((ushort)nodeWithFullDisk)],
                NextFailureForecaster.DescribeOutages(down.Split(' ', StringSplitOptions.RemoveEmptyEntries))));

        static NodeId[] ParseNodes(string text) =>
            [.. text.Split(' ').Select(static id => new NodeId(ushort.Parse(id, System.Globalization.CultureInfo.InvariantCulture)))];
    }
}
