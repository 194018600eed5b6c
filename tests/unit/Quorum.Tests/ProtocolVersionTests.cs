namespace Membership.Quorum.Tests;

/// <summary>
/// Tests the cluster protocol version. It increases when every node supports the higher version, and a node that does not support the
/// active version takes no part in decisions.
/// </summary>
public sealed class ProtocolVersionTests
{
    [Fact]
    public void Protocol_upgrade_waits_for_the_last_node_and_reports_it_as_blocking()
    {
        var simulation = CreateCluster(upgraded: 2);

        simulation.FormViews([1, 2, 3]);
        Assert.All(simulation.Nodes, node => Assert.Equal((true, 0u), (node.Core!.State.IsQuorate, node.Core.State.ProtocolVersion)));
        Assert.Equal([new(3)], simulation.Nodes[0].Core!.State.NodesBlockingUpgrade);

        Upgrade(simulation, 3);
        simulation.FormViews([1, 2]);
        Assert.Equal(
            (0u, 3),
            (simulation.Nodes[0].Core!.State.ProtocolVersion, Assert.Single(simulation.Nodes[0].Core!.State.NodesBlockingUpgrade).Value));
        simulation.FormViews([1, 2, 3]);
        Assert.All(simulation.Nodes, node =>
            Assert.Equal((ProtocolVersions.Newest, 0), (node.Core!.State.ProtocolVersion, node.Core.State.NodesBlockingUpgrade.Count)));
    }

    [Fact]
    public void Node_below_the_active_protocol_version_stays_unsynchronized_and_its_votes_do_not_count()
    {
        var simulation = CreateCluster(upgraded: 3);
        simulation.FormViews([1, 2, 3]);

        // The older release needs an empty state directory, because it would refuse to start with the existing one.
        simulation.Stop(simulation.Nodes[2], losesDisk: true);
        simulation.Nodes[2].SupportedProtocolVersion = 0;
        simulation.Start(simulation.Nodes[2]);
        simulation.FormViews([1, 2, 3]);

        var state = simulation.Nodes[0].Core!.State;
        Assert.Equal((true, 2UL), (state.IsQuorate, state.Votes));
        Assert.Equal([new(3)], state.OutdatedMembers);
        Assert.False(state.HasPreVersioningMember);
        Assert.Contains("node 3 is present but not counted (older version, upgrade needed)", state.Reason, StringComparison.Ordinal);
        Assert.Equal((false, true), (simulation.Nodes[2].Core!.State.IsQuorate, simulation.Nodes[2].Core!.State.IsSynchronizing));
        simulation.FormViews([1], [2, 3]);
        Assert.False(simulation.Nodes[1].Core!.State.IsQuorate);

        Upgrade(simulation, 3);
        simulation.FormViews([1, 2, 3]);
        Assert.Equal((3UL, 0), (simulation.Nodes[0].Core!.State.Votes, simulation.Nodes[0].Core!.State.OutdatedMembers.Count));
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(1, false)]
    public void Members_detect_a_node_that_stays_quorate_because_it_is_unaware_of_protocol_versions(uint supportedVersion, bool isUnaware)
    {
        var simulation = new QuorumSimulation(1, 3, static self =>
            new QuorumOptions { Self = self, Voters = self.Value == 3 ? [new(self, 1)] : [new(new(1), 1), new(new(2), 1)] });
        simulation.ChecksForSplitBrain = false;   // node 3 is not in the others' voter set, and is quorate on its own until it joins them
        simulation.Nodes[2].SupportedProtocolVersion = supportedVersion;
        foreach (var node in simulation.Nodes) simulation.Start(node);
        simulation.FormViews([1, 2], [3]);

        simulation.FormViews([1, 2, 3]);

        Assert.Equal(
            (isUnaware, isUnaware), (simulation.Nodes[2].Core!.State.IsQuorate, simulation.Nodes[0].Core!.State.HasPreVersioningMember));
    }

    [Fact]
    public void Vote_changes_do_not_wait_for_an_outdated_node()
    {
        var simulation = CreateCluster(upgraded: 3);
        simulation.FormViews([1, 2, 3]);
        simulation.Stop(simulation.Nodes[2], losesDisk: true);
        simulation.Nodes[2].SupportedProtocolVersion = 0;
        simulation.Start(simulation.Nodes[2]);
        simulation.FormViews([1, 2, 3]);

        Assert.Null(simulation.RequestChange(1, new QuorumChange.SetVotes(new(1), 2)));
        Assert.Equal(3UL, simulation.Nodes[1].Core!.State.Votes);
    }

    [Fact]
    public void Daemon_that_sees_an_unsupported_protocol_version_reports_that_it_needs_an_upgrade()
    {
        var simulation = CreateCluster(upgraded: 3, newest: 7);
        simulation.FormViews([1, 2, 3]);
        simulation.Stop(simulation.Nodes[2], losesDisk: true);
        simulation.Nodes[2].SupportedProtocolVersion = 1;
        simulation.Start(simulation.Nodes[2]);

        simulation.FormViews([1, 2, 3]);

        Assert.Equal(7u, simulation.Nodes[0].Core!.State.ProtocolVersion);
        Assert.False(simulation.Nodes[2].Core!.State.IsQuorate);
        Assert.Equal(
            "node 1 uses protocol version 7, but this daemon supports only versions up to 1: upgrade this daemon",
            simulation.Nodes[2].Core!.State.Reason);
    }

    [Fact]
    public void Quorum_record_stores_the_protocol_version_only_when_it_is_above_0()
    {
        var simulation = CreateCluster(upgraded: 2);
        simulation.FormViews([1, 2, 3]);
        var older = simulation.Nodes[0].PersistedRecord!;
        Upgrade(simulation, 3);
        simulation.FormViews([1, 2, 3]);
        var newer = simulation.Nodes[0].PersistedRecord!;

        Assert.Equal(older.Encode(), (older with { Voting = older.Voting with { ProtocolVersion = 0 } }).Encode());
        Assert.Equal(ProtocolVersions.Newest, QuorumRecord.Decode(newer.Encode())!.Voting.ProtocolVersion);
        Assert.True(newer.Encode().Length > (newer with { Voting = newer.Voting with { ProtocolVersion = 0 } }).Encode().Length);
    }

    [Fact]
    public void Protocol_upgrade_waits_while_it_would_make_the_cluster_lose_quorum()
    {
        var simulation = CreateCluster(upgraded: 0, tieBreaker: TieBreakerKind.Lowest);
        simulation.FormViews([1, 2, 3]);
        // In protocol version 0, tie-breaker node 1 keeps quorum even with 0 of 0 votes.
        for (ushort node = 3; node > 0; node--) Assert.Null(simulation.RequestChange(1, new QuorumChange.SetVotes(new(node), 0)));

        for (var node = 1; node <= 3; node++) Upgrade(simulation, node);
        simulation.FormViews([1, 2, 3]);
        Assert.All(
            simulation.Nodes, static node => Assert.Equal((true, 0u), (node.Core!.State.IsQuorate, node.Core.State.ProtocolVersion)));

        Assert.Null(simulation.RequestChange(1, new QuorumChange.SetVotes(new(1), 1)));
        Assert.All(simulation.Nodes, static node =>
            Assert.Equal((true, ProtocolVersions.Newest), (node.Core!.State.IsQuorate, node.Core.State.ProtocolVersion)));
    }

    /// <summary>
    /// Creates a bootstrapped cluster of three nodes, of which the first <paramref name="upgraded"/> run a release that supports protocol
    /// versions.
    /// </summary>
    private static QuorumSimulation CreateCluster(
        int upgraded, uint newest = ProtocolVersions.Newest, TieBreakerKind tieBreaker = TieBreakerKind.None)
    {
        Voter[] voters = [new(new(1), 1), new(new(2), 1), new(new(3), 1)];
        var simulation = new QuorumSimulation(1, 3, self => new QuorumOptions { Self = self, Voters = voters, TieBreaker = tieBreaker });
        for (var node = 0; node < 3; node++) simulation.Nodes[node].SupportedProtocolVersion = node < upgraded ? newest : 0;
        foreach (var node in simulation.Nodes) simulation.Start(node);
        simulation.BootstrapAndRestart();
        return simulation;
    }

    private static void Upgrade(QuorumSimulation simulation, int node)
    {
        simulation.Stop(simulation.Nodes[node - 1], losesDisk: false);
        simulation.Nodes[node - 1].SupportedProtocolVersion = ProtocolVersions.Newest;
        simulation.Start(simulation.Nodes[node - 1]);
    }
}
