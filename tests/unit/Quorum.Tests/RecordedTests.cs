using Membership.Links;
using Membership.Tests;

namespace Membership.Quorum.Tests;

/// <summary>Tests that, until a newer protocol version is active, quorum messages and records are byte-identical to those of commit a2ae137. The expected bytes are in Recorded.txt.</summary>
public sealed class RecordedTests
{
    [Fact]
    public void Messages_and_records_of_quorum_are_those_of_older_versions()
    {
        Voter[] voters = [new(new(1), 1), new(new(2), 1), new(new(3), 2), new(new(4), 1)];
        QuorumOptions Options(NodeId self) => new() { Self = self, Voters = voters, TieBreaker = TieBreakerKind.Lowest, AllowDownscale = true, Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1, WitnessName = "w" };
        var world = new HistoryWorld(1, 4, Options);
        foreach (var node in world.Nodes) node.KnowsRules = 0;
        foreach (var node in world.Nodes) world.Start(node);
        world.RestartFounded();
        world.Split([[.. world.Nodes]]);
        world.Quiesce();
        world.Nodes[0].Change(new QuorumChange.SetVotes(new(2), 3));
        world.Nodes[1].Change(new QuorumChange.SetExpected(9));
        world.Quiesce();
        world.Split([[.. world.Nodes.Take(3)], [world.Nodes[3]]]);
        world.Quiesce();
        foreach (var node in world.Nodes) node.Read(Options(node.Id) with { Mode = QuorumMode.LastManStanding });
        world.Split([[.. world.Nodes]]);
        world.Quiesce();

        Recorded.AreEqual(world.Said);
    }
}
