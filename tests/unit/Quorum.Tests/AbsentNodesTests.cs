using Membership.Links;

namespace Membership.Quorum.Tests;

/// <summary>Tests what a partition remembers about absent nodes that could have been quorate on their own since it last saw them.</summary>
public sealed class AbsentNodesTests
{
    private static readonly QuorumOptions TwoNode = Of(1, 2) with { Mode = QuorumMode.TwoNode };
    private static readonly QuorumOptions Witnessed = Of(1, 2) with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1, WitnessName = "witness" };

    [Fact]
    public void Who_was_cut_off_in_mode_two_node_is_not_forgotten_when_the_others_leave_that_mode()
    {
        var world = LeftWhileCut();
        Assert.True(State(world, 2).IsQuorate);
        Assert.All([1, 3], node => Assert.Equal((true, "2", null), (State(world, node).IsQuorate, Alone(world, node), State(world, node).Lease)));

        // The absent node is recorded on the members' disks, and any node that joins them learns of it.
        world.Stop(world.Nodes[0], losesDisk: false);
        world.Start(world.Nodes[0]);
        world.Views([1, 3], [2]);
        Assert.Equal("2", Alone(world, 1));
        world.Stop(world.Nodes[2], losesDisk: true);
        world.Start(world.Nodes[2]);
        world.Views([1], [2], [3]);
        world.Views([1, 3], [2]);
        Assert.Equal("2", Alone(world, 3));
    }

    [Fact]
    public void It_is_forgotten_when_it_has_the_newer_terms_on_its_disk()
    {
        var world = LeftWhileCut();
        world.Nodes[1].Read(Of(1, 2, 3) with { Self = new(2) });
        world.Views([1, 2, 3]);
        Assert.Equal("", Alone(world, 1));
        Assert.NotNull(State(world, 1).Lease);

        world.Views([1, 3], [2]);
        Assert.Equal((true, ""), (State(world, 1).IsQuorate, Alone(world, 1)));
        Assert.NotNull(State(world, 1).Lease);
        Assert.False(State(world, 2).IsQuorate);
    }

    [Fact]
    public void It_is_remembered_when_it_has_seen_the_others_and_not_written_the_newer_terms_down()
    {
        var world = LeftWhileCut();
        world.Split([[.. world.Nodes]]);
        foreach (var node in world.Nodes) node.Install();
        while (world.Nodes.Any(static node => node.Order() | node.Deliver()))
        {
            // Nodes 1 and 3 complete their disk writes, but node 2 does not.
            while (world.Nodes[0].EndWrite() | world.Nodes[2].EndWrite()) { }
        }

        Assert.True(State(world, 1).IsQuorate);
        world.Stop(world.Nodes[1], losesDisk: false);
        world.Start(world.Nodes[1]);
        world.Views([1, 3], [2]);
        Assert.Equal((true, "2"), (State(world, 2).IsQuorate, Alone(world, 1)));
    }

    [Fact]
    public void An_operator_who_vouches_that_it_is_down_ends_that()
    {
        var world = LeftWhileCut();
        world.Stop(world.Nodes[1], losesDisk: false);
        world.Nodes[0].Core!.OnConfirmedDown([new(2)], [], world.Nodes[0]);   // a non-permanent confirmation, which ends if node 2 is powered on in the other partition
        world.Quiesce();
        Assert.All([1, 3], node => Assert.Equal("2", Alone(world, node)));

        world.Nodes[0].Core!.OnConfirmedDown([new(2)], [new(2)], world.Nodes[0]);
        world.Quiesce();

        Assert.All([1, 3], node => Assert.Equal("", Alone(world, node)));
        Assert.NotNull(State(world, 1).Lease);
    }

    [Fact]
    public void A_primary_view_that_shares_only_the_witness_with_the_one_before_knows_whom_it_has_not_met()
    {
        var world = Pair();
        world.Stop(world.Nodes[1], losesDisk: false);
        world.Views([1]);
        world.Grant(1, 2, elsewhere: 0);
        Assert.Equal("", Unmet(world, 1));   // an ordinary node failure leaves no node unaccounted for

        world.Stop(world.Nodes[0], losesDisk: false);
        world.Start(world.Nodes[1]);
        world.Views([2]);
        world.Grant(2, 3, elsewhere: 2);
        Assert.Equal((true, "1"), (State(world, 2).IsQuorate, Unmet(world, 2)));

        // Node 2 still knows this after a restart, although the witness reports no newer grant elsewhere.
        world.Stop(world.Nodes[1], losesDisk: false);
        world.Start(world.Nodes[1]);
        world.Views([2]);
        world.Grant(2, 4, elsewhere: 2);
        Assert.Equal((true, "1"), (State(world, 2).IsQuorate, Unmet(world, 2)));

        world.Start(world.Nodes[0]);
        world.Views([1, 2]);
        Assert.Equal("", Unmet(world, 2));
        world.Views([1], [2]);
        world.Grant(1, 5, elsewhere: 4);
        Assert.Equal((true, ""), (State(world, 1).IsQuorate, Unmet(world, 1)));   // node 1 has shared a view with node 2 since that grant
    }

    [Fact]
    public void Where_the_witness_does_not_know_an_absent_node_is_not_met_until_an_operator_vouches_for_it()
    {
        var world = Pair();
        world.Stop(world.Nodes[1], losesDisk: false);
        world.Views([1]);
        world.Grant(1, 2);
        Assert.Equal((true, "2"), (State(world, 1).IsQuorate, Unmet(world, 1)));

        world.Nodes[0].Core!.OnConfirmedDown([new(2)], [], world.Nodes[0]);
        world.Quiesce();
        Assert.Equal("", Unmet(world, 1));
    }

    [Fact]
    public void A_cluster_that_began_anew_numbers_its_terms_behind_those_that_the_witness_has_seen()
    {
        const ulong Seen = 5UL << VotingConfiguration.GrantNumberShift;
        var world = Pair();

        world.Nodes[0].Core!.OnWitnessVotingNumber(Seen, world.Nodes[0]);
        world.Quiesce();

        Assert.All(world.Nodes, node => Assert.True(node.Durable!.Voting.Number > Seen, $"{node.Durable.Voting.Number}"));   // the witness refuses partitions with a lower number
    }

    /// <summary>Both nodes lose power, and one of them comes back first.</summary>
    [Fact]
    public void After_an_ordinary_power_cut_nobody_is_missed()
    {
        var world = Pair();
        foreach (var node in world.Nodes) world.Stop(node, losesDisk: false);
        world.Start(world.Nodes[1]);
        world.Views([2]);
        world.Grant(2, 2, elsewhere: 0);
        Assert.Equal((true, ""), (State(world, 2).IsQuorate, Unmet(world, 2)));
    }

    [Fact]
    public void A_grant_ends_by_the_clock_of_the_node_whoever_has_to_renew_it()
    {
        var world = Pair();
        world.Views([1], [2]);
        var node = world.Nodes[0];
        var answer = new WitnessResponse(node.Log!.Id, true, 2, "chosen") { Until = world.Now + TimeSpan.FromSeconds(70) };
        node.Core!.OnWitness(world.Now, answer, node);
        world.Quiesce();   // 60 s
        Assert.Equal((true, answer.Until), (node.Core.State.IsQuorate, node.Core.WitnessVotesExpireAt));

        node.Core.OnWitness(world.Now, answer with { Until = world.Now + TimeSpan.FromSeconds(70) }, node);
        world.Quiesce();
        Assert.True(node.Core.State.IsQuorate);
        Assert.Equal(node.Core.WitnessVotesExpireAt, node.Core.NextDeadline);

        node.Core.OnRingConfirmed(node.Log.Id, world.Now + TimeSpan.FromSeconds(9));
        Assert.Equal(node.Core.WitnessVotesExpireAt, node.Core.State.Lease!.QuorateUntil);   // no lease outlives the grant

        world.Quiesce();
        Assert.False(node.Core.State.IsQuorate);
    }

    /// <summary>Partitions a cluster in two-node mode. In one partition, an administrator then adds a third node and changes the quorum mode.</summary>
    private static HistoryWorld LeftWhileCut()
    {
        var files = new[] { TwoNode, TwoNode, TwoNode, Of(1, 2, 3) };
        var world = new HistoryWorld(1, 3, node => files[node.Value] with { Self = node }) { ChecksUniqueness = false };
        world.Start(world.Nodes[0]);
        world.Start(world.Nodes[1]);
        world.Views([1, 2]);
        world.Views([1], [2]);
        files[1] = files[3];
        world.Start(world.Nodes[2]);
        world.Views([1, 3], [2]);
        world.ReadFiles();
        Assert.Equal(3, world.Nodes[0].Core!.Configuration.Active.Options.Voters.Count);
        return world;
    }

    /// <summary>Creates a cluster of two nodes and a witness, in which the witness has granted its votes to the view of both nodes.</summary>
    private static HistoryWorld Pair()
    {
        var world = new HistoryWorld(1, 2, node => Witnessed with { Self = node });
        foreach (var node in world.Nodes) world.Start(node);
        world.Views([1, 2]);
        world.Grant(1, 1, elsewhere: 0);
        return world;
    }

    private static QuorumOptions Of(params int[] nodes) => new() { Self = default, Voters = [.. nodes.Select(node => new Voter(new NodeId((ushort)node), 1))] };

    private static QuorumState State(HistoryWorld world, int node) => world.Nodes[node - 1].Core!.State;

    private static string Alone(HistoryWorld world, int node) => string.Join(' ', State(world, node).QuorateAlone);

    private static string Unmet(HistoryWorld world, int node) => string.Join(' ', State(world, node).MayHaveActed);
}
