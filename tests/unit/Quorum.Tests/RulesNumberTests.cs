namespace Membership.Quorum.Tests;

/// <summary>Tests the cluster protocol version. It increases when every node supports the higher version, and a node that does not support the active version takes no part in decisions.</summary>
public sealed class RulesNumberTests
{
    [Fact]
    public void Newer_rules_wait_for_the_last_node_and_name_it()
    {
        var world = World(upgraded: 2);

        world.Views([1, 2, 3]);
        Assert.All(world.Nodes, node => Assert.Equal((true, 0u), (node.Core!.State.IsQuorate, node.Core.State.ProtocolVersion)));
        Assert.Equal([new(3)], world.Nodes[0].Core!.State.NodesBlockingUpgrade);

        Upgrade(world, 3);
        world.Views([1, 2]);
        Assert.Equal((0u, 3), (world.Nodes[0].Core!.State.ProtocolVersion, Assert.Single(world.Nodes[0].Core!.State.NodesBlockingUpgrade).Value));
        world.Views([1, 2, 3]);
        Assert.All(world.Nodes, node => Assert.Equal((ProtocolVersions.Newest, 0), (node.Core!.State.ProtocolVersion, node.Core.State.NodesBlockingUpgrade.Count)));
    }

    [Fact]
    public void A_node_below_the_rules_in_force_hears_nothing_and_its_votes_do_not_count()
    {
        var world = World(upgraded: 3);
        world.Views([1, 2, 3]);

        // The older release needs an empty state directory, because it would refuse to start with the existing one.
        world.Stop(world.Nodes[2], losesDisk: true);
        world.Nodes[2].KnowsRules = 0;
        world.Start(world.Nodes[2]);
        world.Views([1, 2, 3]);

        var state = world.Nodes[0].Core!.State;
        Assert.Equal((true, 2UL), (state.IsQuorate, state.Votes));
        Assert.Equal([new(3)], state.Outdated);
        Assert.False(state.HasUnawareMember);
        Assert.Contains("node 3 is present but not counted (older version, upgrade needed)", state.Reason, StringComparison.Ordinal);
        Assert.Equal((false, true), (world.Nodes[2].Core!.State.IsQuorate, world.Nodes[2].Core!.State.IsSynchronizing));
        world.Views([1], [2, 3]);
        Assert.False(world.Nodes[1].Core!.State.IsQuorate);

        Upgrade(world, 3);
        world.Views([1, 2, 3]);
        Assert.Equal((3UL, 0), (world.Nodes[0].Core!.State.Votes, world.Nodes[0].Core!.State.Outdated.Count));
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(1, false)]
    public void The_others_know_of_a_node_that_stays_quorate_because_it_cannot_read_their_rules(uint knows, bool isUnaware)
    {
        var world = new HistoryWorld(1, 3, static self => new QuorumOptions { Self = self, Voters = self.Value == 3 ? [new(self, 1)] : [new(new(1), 1), new(new(2), 1)] });
        world.ChecksUniqueness = false;   // node 3 is not in the others' voter set, and is quorate on its own until it joins them
        world.Nodes[2].KnowsRules = knows;
        foreach (var node in world.Nodes) world.Start(node);
        world.Views([1, 2], [3]);

        world.Views([1, 2, 3]);

        Assert.Equal((isUnaware, isUnaware), (world.Nodes[2].Core!.State.IsQuorate, world.Nodes[0].Core!.State.HasUnawareMember));
    }

    [Fact]
    public void Changes_do_not_wait_for_a_node_that_has_no_part_in_them()
    {
        var world = World(upgraded: 3);
        world.Views([1, 2, 3]);
        world.Stop(world.Nodes[2], losesDisk: true);
        world.Nodes[2].KnowsRules = 0;
        world.Start(world.Nodes[2]);
        world.Views([1, 2, 3]);

        Assert.Null(world.Ask(1, new QuorumChange.SetVotes(new(1), 2)));
        Assert.Equal(3UL, world.Nodes[1].Core!.State.Votes);
    }

    [Fact]
    public void A_daemon_that_meets_newer_rules_than_it_knows_says_to_upgrade_it()
    {
        var world = World(upgraded: 3, newest: 7);
        world.Views([1, 2, 3]);
        world.Stop(world.Nodes[2], losesDisk: true);
        world.Nodes[2].KnowsRules = 1;
        world.Start(world.Nodes[2]);

        world.Views([1, 2, 3]);

        Assert.Equal(7u, world.Nodes[0].Core!.State.ProtocolVersion);
        Assert.False(world.Nodes[2].Core!.State.IsQuorate);
        Assert.Equal("node 1 uses protocol version 7, but this daemon supports only versions up to 1: upgrade this daemon", world.Nodes[2].Core!.State.Reason);
    }

    [Fact]
    public void A_record_without_numbers_is_the_one_that_older_versions_write()
    {
        var world = World(upgraded: 2);
        world.Views([1, 2, 3]);
        var older = world.Nodes[0].Durable!;
        Upgrade(world, 3);
        world.Views([1, 2, 3]);
        var newer = world.Nodes[0].Durable!;

        Assert.Equal(older.Encode(), (older with { Voting = older.Voting with { ProtocolVersion = 0 } }).Encode());
        Assert.Equal(ProtocolVersions.Newest, QuorumRecord.Decode(newer.Encode())!.Voting.ProtocolVersion);
        Assert.True(newer.Encode().Length > (newer with { Voting = newer.Voting with { ProtocolVersion = 0 } }).Encode().Length);
    }

    [Fact]
    public void Newer_rules_wait_where_the_cluster_would_cease_to_be_quorate_by_them()
    {
        var world = World(upgraded: 0, tieBreaker: TieBreakerKind.Lowest);
        world.Views([1, 2, 3]);
        for (ushort node = 3; node > 0; node--) Assert.Null(world.Ask(1, new QuorumChange.SetVotes(new(node), 0)));   // in protocol version 0, tie-breaker node 1 keeps quorum even with 0 of 0 votes

        for (var node = 1; node <= 3; node++) Upgrade(world, node);
        world.Views([1, 2, 3]);
        Assert.All(world.Nodes, static node => Assert.Equal((true, 0u), (node.Core!.State.IsQuorate, node.Core.State.ProtocolVersion)));

        Assert.Null(world.Ask(1, new QuorumChange.SetVotes(new(1), 1)));
        Assert.All(world.Nodes, static node => Assert.Equal((true, ProtocolVersions.Newest), (node.Core!.State.IsQuorate, node.Core.State.ProtocolVersion)));
    }

    /// <summary>Creates a bootstrapped cluster of three nodes, of which the first <paramref name="upgraded"/> run a release that supports protocol versions.</summary>
    private static HistoryWorld World(int upgraded, uint newest = ProtocolVersions.Newest, TieBreakerKind tieBreaker = TieBreakerKind.None)
    {
        Voter[] voters = [new(new(1), 1), new(new(2), 1), new(new(3), 1)];
        var world = new HistoryWorld(1, 3, self => new QuorumOptions { Self = self, Voters = voters, TieBreaker = tieBreaker });
        for (var node = 0; node < 3; node++) world.Nodes[node].KnowsRules = node < upgraded ? newest : 0;
        foreach (var node in world.Nodes) world.Start(node);
        world.RestartFounded();
        return world;
    }

    private static void Upgrade(HistoryWorld world, int node)
    {
        world.Stop(world.Nodes[node - 1], losesDisk: false);
        world.Nodes[node - 1].KnowsRules = ProtocolVersions.Newest;
        world.Start(world.Nodes[node - 1]);
    }
}
