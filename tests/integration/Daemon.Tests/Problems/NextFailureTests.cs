using Membership.Daemon.Problems;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Tests.Problems;

/// <summary>The sentence about what the next failure would take away. That services are lost as it says is tested beside their table.</summary>
public sealed class NextFailureTests
{
    [Theory]
    [InlineData(3, "1 2 3", WitnessAlgorithm.None, "Any one node can fail, and everything goes on.")]
    [InlineData(3, "1 2 3", WitnessAlgorithm.None, "If n1 or n3 fails, this side stops.", 2)]
    [InlineData(3, "1 2", WitnessAlgorithm.None, "If n1 or n2 fails, this side stops.")]
    [InlineData(3, "1", WitnessAlgorithm.None, "This side does nothing now, so that a further failure takes nothing away.")]
    [InlineData(2, "1 2", WitnessAlgorithm.FiftyFiftySplit, "Any one node, or the witness, can fail, and everything goes on.")]
    [InlineData(2, "1", WitnessAlgorithm.FiftyFiftySplit, "n1 is alone: if it fails, everything stops.")]
    [InlineData(4, "1 2 3", WitnessAlgorithm.None, "If n1, n2 or n3 fails, this side stops.")]
    [InlineData(2, "1 2", WitnessAlgorithm.FiftyFiftySplit, "If n1 fails, this side stops.", 0, "1")]
    public void The_loss_of_each_member_is_judged_by_the_rules_of_quorum(int nodes, string present, WitnessAlgorithm witness, string sentence, int full = 0, string? granted = null)
    {
        var (here, hold) = (Nodes(present), Nodes(granted ?? present));
        var options = new QuorumOptions { Self = here[0], Voters = [.. Enumerable.Range(1, nodes).Select(static id => new Voter(new NodeId((ushort)id), 1))], Witness = witness, WitnessVotes = witness == WitnessAlgorithm.None ? 0 : 1UL };
        var question = new QuorumInput(options, QuorumRecord.Empty, [.. here.Select(static node => new PresentNode(node, false, true, false))], witness != WitnessAlgorithm.None) { GrantedTo = hold };
        var verdict = QuorumRule.Decide(question);
        var quorum = new QuorumState(null, verdict.IsQuorate, verdict.Votes, verdict.Needed, verdict.Expected, verdict.Reason, [], 1, false, false, verdict.Flags);

        Assert.Equal(sentence, NextFailureForecaster.Describe(quorum, question, null, static node => $"n{node}", witness != WitnessAlgorithm.None, full == 0 ? [] : [new NodeId((ushort)full)]));

        static NodeId[] Nodes(string text) => [.. text.Split(' ').Select(static id => new NodeId(ushort.Parse(id, System.Globalization.CultureInfo.InvariantCulture)))];
    }
}
