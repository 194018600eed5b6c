using Membership.Links;

namespace Membership.Quorum.Tests;

/// <summary>Tests the refusal of daemons below the oldest protocol version (I77), and the conversion of the records they leave.</summary>
public sealed class OlderDaemonTests
{
    private const uint Current = ProtocolVersions.Newest;
    private const uint Previous = ProtocolVersions.Oldest;

    private static readonly Dictionary<string, (int Nodes, Func<QuorumOptions, QuorumOptions> Options)> Setups = new()
    {
        ["majority"] = (3, static o => o),
        ["pair"] = (2, static o => o with { Mode = QuorumMode.TwoNode, WaitForAll = true }),
        ["pair without wait_for_all"] = (2, static o => o with { Mode = QuorumMode.TwoNode }),
        ["pair with a witness"] = (2, static o => o with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 }),
        ["pair with a tie-breaker"] = (2, static o => o with { TieBreaker = TieBreakerKind.Lowest }),
        ["last man standing"] = (3, static o => o with { Mode = QuorumMode.LastManStanding }),
    };

    /// <summary>Each setup with a release that predates protocol versions, and with those of versions 3 to 6.</summary>
    public static IEnumerable<object[]> SetupsAndReleases =>
        from setup in Setups.Keys
        from version in new uint[] { 0, 3, 4, 5, 6 }
        select new object[] { setup, version };

    public static TheoryData<string> SetupNames => [.. Setups.Keys];

    [Theory]
    [MemberData(nameof(SetupsAndReleases))]
    public void Upgraded_node_gets_no_quorum_beside_older_daemons_and_can_be_downgraded(string setup, uint version)
    {
        var simulation = StartOlderCluster(setup, version);
        var (upgraded, record) = (simulation.Nodes[0], simulation.Nodes[0].PersistedRecord);

        simulation.Install(1, Current);
        Merge(simulation);
        upgraded.RequestChange(new QuorumChange.CancelWaitForAll());
        upgraded.RequestChange(new QuorumChange.SetExpectedVotes(1));
        simulation.GrantWitnessVotes(1, number: 1);

        AssertRefuses(upgraded, [.. simulation.Nodes.Skip(1)]);
        Assert.Same(record, upgraded.PersistedRecord);
        Assert.All(simulation.Nodes.Skip(1), static node => Assert.True(node.Core!.State is { IsQuorate: true, IsSynchronizing: true }));

        simulation.Install(1, version, isEarlierRelease: true);
        Merge(simulation);
        AssertAllDecide(simulation, version);
    }

    [Theory]
    [MemberData(nameof(SetupsAndReleases))]
    public void Stopped_cluster_gets_quorum_only_when_its_last_node_is_upgraded(string setup, uint version)
    {
        var simulation = StartOlderCluster(setup, version);
        var last = simulation.Nodes[^1];

        foreach (var node in simulation.Nodes) simulation.Install(node.Id.Value, node == last ? version : Current, node == last);
        Merge(simulation);
        Assert.All(simulation.Nodes.SkipLast(1), node => AssertRefuses(node, last));
        Assert.False(last.Core!.State.IsQuorate);

        simulation.Install(last.Id.Value, Current);
        Merge(simulation);
        AssertAllDecide(simulation, Current);
    }

    [Theory]
    [InlineData(0u)]
    [InlineData(3u)]
    [InlineData(4u)]
    [InlineData(6u)]
    public void Node_without_saved_state_does_not_take_quorum_from_an_older_cluster(uint version)
    {
        var simulation = StartOlderCluster("majority", version);

        simulation.Install(1, Current, losesDisk: true);
        Merge(simulation);

        AssertRefuses(simulation.Nodes[0], simulation.Nodes[1], simulation.Nodes[2]);
        Assert.True(simulation.Nodes[1].Core!.State.IsQuorate);
    }

    [Fact]
    public void Upgraded_minority_converts_nothing_and_does_not_take_quorum_from_the_older_majority()
    {
        var simulation = StartOlderCluster((5, static o => o), 3);
        simulation.Install(1, Current);
        simulation.Install(2, Current);
        simulation.FormViews([1, 2], [3, 4, 5]);

        Merge(simulation);

        Assert.Equal(3u, simulation.Nodes[0].PersistedRecord!.Voting.ProtocolVersion);
        AssertRefuses(simulation.Nodes[0], [.. simulation.Nodes.Skip(2)]);
        Assert.True(simulation.Nodes[2].Core!.State.IsQuorate);
    }

    /// <summary>A release without protocol versions never learns that it is outdated, so the upgraded node must give up quorum.</summary>
    [Theory]
    [InlineData(0u, 2)]
    [InlineData(3u, 1)]
    [InlineData(4u, 1)]
    [InlineData(6u, 1)]
    public void Only_one_node_of_a_pair_keeps_quorum_when_both_had_it_alone(uint version, int quorateNode)
    {
        var simulation = StartOlderCluster("pair without wait_for_all", version);
        simulation.Install(1, Current);
        simulation.FormViews([1], [2]);
        Assert.All(simulation.Nodes, static node => Assert.True(node.Core!.State.IsQuorate));

        Merge(simulation);

        Assert.Equal(quorateNode, Assert.Single(simulation.Nodes, static node => node.Core!.State.IsQuorate).Id.Value);
    }

    [Fact]
    public void Converted_majority_gives_up_quorum_while_a_member_without_protocol_versions_keeps_its_own()
    {
        var simulation = StartOlderCluster("majority", 0);
        simulation.ChecksForSplitBrain = false;   // the operator wrongly confirms that the others are down
        simulation.Install(1, Current);
        simulation.Install(2, Current);
        simulation.FormViews([1, 2], [3]);
        Assert.Null(simulation.RequestChange(3, new QuorumChange.SetExpectedVotes(1)));

        Merge(simulation);

        var core = simulation.Nodes[0].Core!;
        Assert.Equal([false, false, true], simulation.Nodes.Select(static node => node.Core!.State.IsQuorate));
        Assert.Equal([new NodeId(3)], core.State.RefusedMembers);
        Assert.Equal(core.State.Reason, QuorumRule.Decide(QuorumInput.Decode(core.DecisionInput.Encode())!).Reason);
        simulation.Install(3, Current);
        Merge(simulation);
        AssertAllDecide(simulation, Current);
    }

    [Theory]
    [InlineData(0u)]
    [InlineData(3u)]
    [InlineData(4u)]
    [InlineData(6u)]
    public void Converted_majority_continues_beside_an_older_daemon_that_has_no_quorum(uint version)
    {
        var simulation = StartOlderCluster("majority", version);
        simulation.Install(1, Current);
        simulation.Install(2, Current);
        simulation.FormViews([1, 2], [3]);

        Merge(simulation);

        Assert.Equal([true, true, false], simulation.Nodes.Select(static node => node.Core!.State.IsQuorate));
        Assert.Equal([new NodeId(3)], simulation.Nodes[0].Core!.State.OutdatedMembers);
    }

    [Theory]
    [MemberData(nameof(SetupNames))]
    public void Previous_release_is_refused_while_its_cluster_has_not_switched_to_the_oldest_version(string setup)
    {
        var simulation = StartUnswitchedCluster(setup);
        var (upgraded, record) = (simulation.Nodes[0], simulation.Nodes[0].PersistedRecord);

        simulation.Install(1, Current);
        Merge(simulation);
        upgraded.RequestChange(new QuorumChange.CancelWaitForAll());
        upgraded.RequestChange(new QuorumChange.SetExpectedVotes(1));
        simulation.GrantWitnessVotes(1, number: 1);

        AssertRefuses(upgraded, [.. simulation.Nodes.Skip(1)]);
        Assert.Contains("protocol version below 7", upgraded.Core!.State.Reason, StringComparison.Ordinal);
        Assert.Same(record, upgraded.PersistedRecord);
        Assert.All(simulation.Nodes.Skip(1), static node => Assert.True(node.Core!.State is { IsQuorate: true, IsSynchronizing: true }));

        simulation.Install(1, Previous, isEarlierRelease: true);
        Merge(simulation);
        foreach (var node in simulation.Nodes)
        {
            AssertAllDecide(simulation, Previous);
            simulation.Install(node.Id.Value, Current);
            Merge(simulation);
        }

        AssertAllDecide(simulation, Current);
    }

    [Fact]
    public void Unswitched_node_of_a_pair_adopts_the_version_to_which_its_peer_has_converted_alone()
    {
        var simulation = StartUnswitchedCluster("pair without wait_for_all");
        simulation.Install(1, Current);
        simulation.FormViews([1], [2]);

        Merge(simulation);

        AssertAllDecide(simulation, Previous);
    }

    [Fact]
    public void New_cluster_does_not_form_from_nodes_of_both_releases()
    {
        var simulation = StartOlderCluster("pair", Previous);
        simulation.Install(1, Current, losesDisk: true);
        simulation.Install(2, Previous, isEarlierRelease: true, losesDisk: true);

        Merge(simulation);

        AssertRefuses(simulation.Nodes[0], simulation.Nodes[1]);
        Assert.False(simulation.Nodes[1].Core!.State.IsQuorate);
    }

    [Theory]
    [InlineData(Previous, Current)]
    [InlineData(Current, Previous)]
    public void Node_without_saved_state_joins_a_cluster_of_the_previous_release_and_the_reverse(uint cluster, uint joiner)
    {
        var simulation = StartOlderCluster("majority", Previous);
        for (var id = 1; id <= 2; id++) simulation.Install(id, cluster, cluster == Previous);

        simulation.Install(3, joiner, joiner == Previous, losesDisk: true);
        Merge(simulation);

        AssertAllDecide(simulation, Previous);
    }

    /// <summary>Node 3 brings the change. The previous release would return to version 5 or 6 by committing it.</summary>
    [Theory]
    [InlineData(5u, 3)]
    [InlineData(5u, 2)]
    [InlineData(6u, 3)]
    [InlineData(6u, 2)]
    public void Change_left_pending_under_an_older_version_is_completed_only_after_all_members_are_upgraded(uint version, int previous)
    {
        var simulation = StartOlderCluster("majority", version);
        var record = simulation.Nodes[2].PersistedRecord!;
        var change = record.Voting with { Number = record.Voting.Number + 1, Votes = [new Voter(new NodeId(1), 2)] };
        simulation.Nodes[2].PersistedRecord = record with { Pending = [change] };
        for (var id = 1; id <= 3; id++) simulation.Install(id, Current);
        simulation.FormViews([1, 2], [3]);
        simulation.ChecksForAgreement = false;   // the previous release does not know of the refusal

        // By its second start, the previous release has adopted the converted record.
        for (var start = 0; start < 2; start++)
        {
            simulation.Install(previous, Previous, isEarlierRelease: true);
            Merge(simulation);
            AssertRefuses(simulation.Nodes[0], simulation.Nodes[previous - 1]);
        }

        simulation.Install(previous, Current);
        Merge(simulation);
        AssertAllDecide(simulation, Current);
        Assert.Single(simulation.Nodes[0].PersistedRecord!.Voting.Votes);
    }

    /// <summary>The switch to version 7 was pending on node 3, so committing it takes no member back.</summary>
    [Fact]
    public void Pending_switch_to_the_oldest_version_is_completed_beside_the_previous_release()
    {
        var simulation = StartOlderCluster("majority", 6);
        var record = simulation.Nodes[2].PersistedRecord!;
        var change = record.Voting with { Number = record.Voting.Number + 1, ProtocolVersion = Previous };
        simulation.Nodes[2].PersistedRecord = record with { Pending = [change] };
        simulation.Install(1, Current);
        simulation.Install(2, Current);
        simulation.Install(3, Previous, isEarlierRelease: true);
        simulation.FormViews([1, 2], [3]);

        Merge(simulation);

        AssertAllDecide(simulation, Previous);
    }

    [Fact]
    public void Node_of_the_previous_release_is_outdated_in_a_cluster_that_has_switched()
    {
        var simulation = StartOlderCluster("majority", Previous);
        for (var id = 1; id <= 3; id++) simulation.Install(id, Current);
        Merge(simulation);

        simulation.Install(3, Previous, isEarlierRelease: true, losesDisk: true);
        Merge(simulation);

        Assert.Equal([true, true, false], simulation.Nodes.Select(static node => node.Core!.State.IsQuorate));
        Assert.Equal([new NodeId(3)], simulation.Nodes[0].Core!.State.OutdatedMembers);
    }

    [Theory]
    [InlineData(0u)]
    [InlineData(3u)]
    [InlineData(4u)]
    [InlineData(6u)]
    public void Conversion_keeps_votes_that_one_node_missed_and_survives_a_crash_before_it_is_saved_everywhere(uint version)
    {
        var simulation = StartOlderCluster("majority", version);
        simulation.FormViews([1, 2], [3]);
        Assert.Null(simulation.RequestChange(1, new QuorumChange.SetVotes(new NodeId(1), 2)));
        var unconverted = simulation.Nodes[0].PersistedRecord;
        for (var id = 1; id <= 3; id++) simulation.Install(id, Current);
        simulation.FormViews([1, 3], [2]);

        simulation.Nodes[0].PersistedRecord = unconverted;
        for (var id = 1; id <= 3; id++) simulation.Install(id, Current);
        Merge(simulation);

        AssertAllDecide(simulation, Current);
        Assert.All(simulation.Nodes, static node => Assert.Equal(4UL, node.Core!.State.Votes));
    }

    /// <summary>Starts a cluster of the previous release that node 1, with an even older one, keeps at version 6.</summary>
    private static QuorumSimulation StartUnswitchedCluster(string setup)
    {
        var simulation = StartOlderCluster(setup, 6);
        foreach (var node in simulation.Nodes.Skip(1)) simulation.Install(node.Id.Value, Previous, isEarlierRelease: true);
        Merge(simulation);
        AssertAllDecide(simulation, 6);
        return simulation;
    }

    private static QuorumSimulation StartOlderCluster(string setup, uint version) => StartOlderCluster(Setups[setup], version);

    private static QuorumSimulation StartOlderCluster((int Nodes, Func<QuorumOptions, QuorumOptions> Options) setup, uint version)
    {
        Voter[] voters = [.. Enumerable.Range(1, setup.Nodes).Select(static id => new Voter(new NodeId((ushort)id), 1))];
        var simulation = new QuorumSimulation(1, setup.Nodes, self => setup.Options(new QuorumOptions { Self = self, Voters = voters }));
        // In two-node mode each node is quorate alone.
        simulation.ChecksForSplitBrain = setup.Options(new QuorumOptions { Self = default, Voters = voters }).Mode != QuorumMode.TwoNode;
        for (var id = 1; id <= setup.Nodes; id++) simulation.Install(id, version, isEarlierRelease: true);
        Merge(simulation);
        AssertAllDecide(simulation, version);
        return simulation;
    }

    private static void Merge(QuorumSimulation simulation) =>
        simulation.FormViews([.. simulation.Nodes.Select(static node => (int)node.Id.Value)]);

    private static void AssertRefuses(SimulatedQuorumNode node, params SimulatedQuorumNode[] older)
    {
        var state = node.Core!.State;
        Assert.False(state.IsQuorate);
        Assert.Equal(older.Select(static each => each.Id), state.RefusedMembers);
        Assert.Contains("an older release", state.Reason, StringComparison.Ordinal);
    }

    private static void AssertAllDecide(QuorumSimulation simulation, uint version) => Assert.All(simulation.Nodes, node =>
    {
        Assert.True(node.Core!.State is { IsQuorate: true, IsSynchronizing: false, RefusedMembers.Count: 0, OutdatedMembers.Count: 0 });
        Assert.Equal(version, node.PersistedRecord!.Voting.ProtocolVersion);
    });
}
