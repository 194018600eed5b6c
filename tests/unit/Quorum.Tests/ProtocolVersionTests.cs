namespace Membership.Quorum.Tests;

/// <summary>
/// Tests the cluster protocol version. It increases when every node supports the higher version, and a node that does not support the
/// active version takes no part in decisions.
/// </summary>
public sealed class ProtocolVersionTests
{
    private const uint Current = ProtocolVersions.Newest;
    private const uint Next = Current + 1;

    [Theory]
    [InlineData(2, Current)]
    [InlineData(3, Next)]
    public void First_primary_view_of_a_new_cluster_has_the_highest_version_that_all_support(int upgraded, uint version)
    {
        var simulation = CreateCluster(upgraded);

        // No change of the voting configuration was needed.
        Assert.All(simulation.Nodes, node =>
            Assert.Equal((0UL, version), (node.PersistedRecord!.Voting.Number, node.PersistedRecord.Voting.ProtocolVersion)));
    }

    [Fact]
    public void New_node_of_a_newer_release_does_not_raise_the_version_of_the_cluster_that_it_joins()
    {
        var simulation = CreateCluster(upgraded: 0);
        simulation.Install(3, Next, losesDisk: true);

        simulation.FormViews([1, 2, 3]);

        Assert.All(simulation.Nodes, static node =>
            Assert.Equal((3UL, Current), (node.Core!.State.Votes, node.Core.State.ProtocolVersion)));
    }

    [Fact]
    public void Protocol_upgrade_waits_for_the_last_node_and_reports_it_as_blocking()
    {
        var simulation = CreateCluster(upgraded: 2);

        simulation.FormViews([1, 2, 3]);
        Assert.All(simulation.Nodes, node => Assert.Equal((true, Current), (node.Core!.State.IsQuorate, node.Core.State.ProtocolVersion)));
        Assert.Equal([new(3)], simulation.Nodes[0].Core!.State.NodesBlockingUpgrade);

        simulation.Install(3, Next);
        simulation.FormViews([1, 2]);
        Assert.Equal(
            (Current, 3),
            (simulation.Nodes[0].Core!.State.ProtocolVersion, Assert.Single(simulation.Nodes[0].Core!.State.NodesBlockingUpgrade).Value));
        simulation.FormViews([1, 2, 3]);
        Assert.All(simulation.Nodes, node =>
            Assert.Equal((Next, 0), (node.Core!.State.ProtocolVersion, node.Core.State.NodesBlockingUpgrade.Count)));
    }

    [Fact]
    public void Node_below_the_active_protocol_version_stays_unsynchronized_and_its_votes_do_not_count()
    {
        var simulation = CreateClusterWithOutdatedNode();

        var state = simulation.Nodes[0].Core!.State;
        Assert.Equal((true, 2UL), (state.IsQuorate, state.Votes));
        Assert.Equal([new(3)], state.OutdatedMembers);
        Assert.Contains("node 3 is present but not counted (older version, upgrade needed)", state.Reason, StringComparison.Ordinal);
        Assert.Equal((false, true), (simulation.Nodes[2].Core!.State.IsQuorate, simulation.Nodes[2].Core!.State.IsSynchronizing));
        simulation.FormViews([1], [2, 3]);
        Assert.False(simulation.Nodes[1].Core!.State.IsQuorate);

        simulation.Install(3, Next);
        simulation.FormViews([1, 2, 3]);
        Assert.Equal((3UL, 0), (simulation.Nodes[0].Core!.State.Votes, simulation.Nodes[0].Core!.State.OutdatedMembers.Count));
    }

    [Fact]
    public void Vote_changes_do_not_wait_for_an_outdated_node()
    {
        var simulation = CreateClusterWithOutdatedNode();

        Assert.Null(simulation.RequestChange(1, new QuorumChange.SetVotes(new(1), 2)));
        Assert.Equal(3UL, simulation.Nodes[1].Core!.State.Votes);
    }

    [Fact]
    public void Daemon_that_sees_an_unsupported_protocol_version_reports_that_it_needs_an_upgrade()
    {
        var simulation = CreateClusterWithOutdatedNode();

        Assert.Equal(Next, simulation.Nodes[0].Core!.State.ProtocolVersion);
        Assert.False(simulation.Nodes[2].Core!.State.IsQuorate);
        Assert.Equal(
            $"node 1 uses protocol version {Next}, but this daemon supports only versions up to {Current}: upgrade this daemon",
            simulation.Nodes[2].Core!.State.Reason);
    }

    [Fact]
    public void Quorum_record_stores_the_protocol_version_only_when_it_is_above_0()
    {
        var record = CreateCluster(upgraded: 0).Nodes[0].PersistedRecord!;
        var unversioned = (record with { Voting = record.Voting with { ProtocolVersion = 0 } }).Encode();

        Assert.Equal(Current, QuorumRecord.Decode(record.Encode())!.Voting.ProtocolVersion);
        Assert.Equal(0u, QuorumRecord.Decode(unversioned)!.Voting.ProtocolVersion);
        Assert.True(record.Encode().Length > unversioned.Length);
    }

    /// <summary>Creates a bootstrapped cluster of three nodes, of which the first few run the next release.</summary>
    private static QuorumSimulation CreateCluster(int upgraded)
    {
        Voter[] voters = [new(new(1), 1), new(new(2), 1), new(new(3), 1)];
        var simulation = new QuorumSimulation(1, 3, self => new QuorumOptions { Self = self, Voters = voters });
        for (var id = 1; id <= 3; id++) simulation.Install(id, id <= upgraded ? Next : Current);
        simulation.BootstrapAndRestart();
        return simulation;
    }

    private static QuorumSimulation CreateClusterWithOutdatedNode()
    {
        var simulation = CreateCluster(upgraded: 3);
        simulation.FormViews([1, 2, 3]);

        // The older release needs an empty state directory, because it would refuse to start with the existing one.
        simulation.Install(3, Current, losesDisk: true);
        simulation.FormViews([1, 2, 3]);
        return simulation;
    }
}
