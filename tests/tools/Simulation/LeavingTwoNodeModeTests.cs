using Membership.Quorum;
using Membership.Virtual;
using Xunit;

namespace Membership.Simulation;

/// <summary>
/// Tests complete nodes in a partitioned two-node cluster. Both nodes are quorate, and neither may reassign a lock. That must remain true
/// when one of them switches to majority mode with a third node.
/// </summary>
public sealed class LeavingTwoNodeModeTests
{
    private const long Second = 1_000_000_000;

    [Fact]
    public void Node_leaving_two_node_mode_during_a_partition_reassigns_no_lock_until_its_peer_rejoins()
    {
        Voter[] voters = [new(new(1), 1), new(new(2), 1), new(new(3), 1)];
        var world = new SimulatedCluster(
            new SimulatedClusterOptions
            {
                NodeCount = 3,
                Quorum = new QuorumOptions { Self = new(1), Voters = voters[..2], Mode = QuorumMode.TwoNode },
            },
            1, new KeyedHashCipherSuite());
        world.Exemptions.EnableAllChecks();
        foreach (var host in world.Hosts.Take(2)) host.Start(hasDisk: true);
        world.RunTo(5 * Second);
        foreach (var host in world.Hosts) host.StartLockClients(3, migrate: false);
        world.RunTo(10 * Second);
        PartitionNode2(world, 1);
        world.RunTo(15 * Second);

        var threeNodeConfiguration = world.GetInitialConfiguration(new(1)) with { Mode = QuorumMode.Majority, Voters = voters };
        world.Hosts[2].ReplaceConfigurationFile(threeNodeConfiguration);
        world.Hosts[2].Start(hasDisk: true);
        world.RunTo(17 * Second);
        world.Hosts[0].ReloadConfiguration(threeNodeConfiguration with { Self = new(1) });
        world.RunTo(30 * Second);
        Assert.Equal(3, world.Hosts[0].Node!.Configuration.Active.Options.Voters.Count);
        Assert.All(
            world.Hosts, static host => Assert.Equal((true, false), (host.Node!.Quorum.IsQuorate, host.Node.Locks.EarlierLeasesExpired)));

        PartitionNode2(world, -1);
        world.Hosts[1].ReloadConfiguration(threeNodeConfiguration with { Self = new(2) });
        world.RunTo(40 * Second);
        Assert.All(
            world.Hosts, static host => Assert.Equal((true, true), (host.Node!.Quorum.IsQuorate, host.Node.Locks.EarlierLeasesExpired)));
    }

    private static void PartitionNode2(SimulatedCluster world, int change)
    {
        foreach (var other in new[] { 0, 2 })
        {
            world.Network.ChangeLinkBlockCount(1, other, 0, change);
            world.Network.ChangeLinkBlockCount(other, 1, 0, change);
        }
    }
}
