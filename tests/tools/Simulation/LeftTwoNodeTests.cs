using Membership.Quorum;
using Membership.Virtual;
using Xunit;

namespace Membership.Simulation;

/// <summary>Tests complete nodes in a partitioned two-node cluster. Both nodes are quorate, and neither may reassign a lock. That must remain true when one of them switches to majority mode with a third node.</summary>
public sealed class LeftTwoNodeTests
{
    private const long Second = 1_000_000_000;

    [Fact]
    public void Who_has_left_mode_two_node_behind_a_cut_gives_no_lock_anew_before_the_other_one_is_back()
    {
        Voter[] voters = [new(new(1), 1), new(new(2), 1), new(new(3), 1)];
        var world = new World(new WorldOptions { Nodes = 3, Quorum = new QuorumOptions { Self = new(1), Voters = voters[..2], Mode = QuorumMode.TwoNode } }, 1, new KeyedHashCipherSuite());
        world.History.HasOneQuorateSide = false;
        foreach (var host in world.Hosts.Take(2)) host.Start(hasDisk: true);
        world.RunTo(5 * Second);
        foreach (var host in world.Hosts) host.UseLocks(3, move: false);
        world.RunTo(10 * Second);
        CutNode2(world, 1);
        world.RunTo(15 * Second);

        var three = world.FileOf(new(1)) with { Mode = QuorumMode.Majority, Voters = voters };
        world.Hosts[2].CopyFile(three);
        world.Hosts[2].Start(hasDisk: true);
        world.RunTo(17 * Second);
        world.Hosts[0].ReadFile(three with { Self = new(1) });
        world.RunTo(30 * Second);
        Assert.Equal(3, world.Hosts[0].Node!.Configuration.Active.Options.Voters.Count);
        Assert.All(world.Hosts, static host => Assert.Equal((true, false), (host.Node!.Quorum.IsQuorate, host.Node.Locks.EarlierLeasesExpired)));

        CutNode2(world, -1);
        world.Hosts[1].ReadFile(three with { Self = new(2) });
        world.RunTo(40 * Second);
        Assert.All(world.Hosts, static host => Assert.Equal((true, true), (host.Node!.Quorum.IsQuorate, host.Node.Locks.EarlierLeasesExpired)));
    }

    private static void CutNode2(World world, int change)
    {
        foreach (var other in new[] { 0, 2 })
        {
            world.Network.Cut(1, other, 0, change);
            world.Network.Cut(other, 1, 0, change);
        }
    }
}
