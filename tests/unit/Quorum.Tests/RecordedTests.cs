using Membership.Links;
using Membership.Tests;

namespace Membership.Quorum.Tests;

/// <summary>Tests that the quorum messages and records of each released protocol version are byte-identical to that release's.</summary>
public sealed class RecordedTests
{
    [Theory]
    [InlineData(5)]
    [InlineData(6)]
    [InlineData(7)]
    public void Messages_and_records_match_the_bytes_of_the_release(uint version)
    {
        Voter[] voters = [new(new(1), 1), new(new(2), 1), new(new(3), 2), new(new(4), 1)];
        QuorumOptions Options(NodeId self) =>
            new()
            {
                Self = self,
                Voters = voters,
                TieBreaker = TieBreakerKind.Lowest,
                AllowDownscale = true,
                Witness = WitnessAlgorithm.FiftyFiftySplit,
                WitnessVotes = 1,
                WitnessName = "w",
            };
        var simulation = new QuorumSimulation(1, 4, Options);
        var voting = VotingConfiguration.Initial with { Number = 1, ProtocolVersion = version };
        foreach (var node in simulation.Nodes)
        {
            (node.SupportedProtocolVersion, node.IsEarlierRelease) = (version, true);
            node.PersistedRecord = new QuorumRecord(
                1, [.. voters.Select(static voter => voter.Node)], voting with { VoterSet = new VoterSet(Options(node.Id), "") }, [], 0);
            simulation.Start(node);
        }

        simulation.BeginPartition([[.. simulation.Nodes]]);
        simulation.Quiesce();
        simulation.Nodes[0].RequestChange(new QuorumChange.SetVotes(new(2), 3));
        simulation.Nodes[1].RequestChange(new QuorumChange.SetExpectedVotes(9));
        simulation.Quiesce();
        simulation.BeginPartition([[.. simulation.Nodes.Take(3)], [simulation.Nodes[3]]]);
        simulation.Quiesce();
        simulation.GrantWitnessVotes(1, number: 2, lastGrantElsewhere: 1);
        foreach (var node in simulation.Nodes) node.ReloadFile(Options(node.Id) with { Mode = QuorumMode.LastManStanding });
        simulation.BeginPartition([[.. simulation.Nodes]]);
        simulation.Quiesce();

        GoldenFile.AssertMatches(simulation.MessageAndRecordHexLog, $"Recorded-{version}.txt");
    }
}
