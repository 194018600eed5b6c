using Membership.Links;
using Membership.Tests;

namespace Membership.Quorum.Tests;

/// <summary>
/// Tests that, until a newer protocol version is active, quorum messages and records are byte-identical to those of commit a2ae137. The
/// expected bytes are in Recorded.txt.
/// </summary>
public sealed class RecordedTests
{
    [Fact]
    public void Protocol_version_0_messages_and_records_match_the_bytes_of_the_older_release()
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
        foreach (var node in simulation.Nodes) node.SupportedProtocolVersion = 0;
        foreach (var node in simulation.Nodes) simulation.Start(node);
        simulation.BootstrapAndRestart();
        simulation.BeginPartition([[.. simulation.Nodes]]);
        simulation.Quiesce();
        simulation.Nodes[0].RequestChange(new QuorumChange.SetVotes(new(2), 3));
        simulation.Nodes[1].RequestChange(new QuorumChange.SetExpectedVotes(9));
        simulation.Quiesce();
        simulation.BeginPartition([[.. simulation.Nodes.Take(3)], [simulation.Nodes[3]]]);
        simulation.Quiesce();
        foreach (var node in simulation.Nodes) node.ReloadFile(Options(node.Id) with { Mode = QuorumMode.LastManStanding });
        simulation.BeginPartition([[.. simulation.Nodes]]);
        simulation.Quiesce();

        GoldenFile.AssertMatches(simulation.MessageAndRecordHexLog);
    }
}
