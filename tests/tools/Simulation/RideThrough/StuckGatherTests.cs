using Membership.Failover;
using Membership.Node;
using Membership.Totem;
using Membership.Virtual;
using Xunit;

namespace Membership.Simulation.RideThrough;

/// <summary>Tests that a node which stays in the Gather state causes no views on the other nodes (I15), and rejoins later (I14).</summary>
public sealed class StuckGatherTests
{
    private const long Second = 1_000_000_000;

    [Theory]
    [InlineData(0)]   // the representative, which creates the commit token
    [InlineData(2)]
    public void Node_whose_disk_hangs_stays_out_of_the_ring_until_the_write_completes(int index)
    {
        var world = StartCluster(nodeCount: 5);
        var (stuck, restarted, healthy) = (world.Hosts[index], world.Hosts[3], world.Hosts[4]);
        var withdrawals = 0;
        world.LogEventReported = (_, logged) => withdrawals += logged is NodeLogEvent.Ring { Event: TotemLogEvent.Withdrawn } ? 1 : 0;

        var hungAt = world.Now;
        ExhaustReservation(world, stuck, restarted);
        var view = healthy.LastRegularView!;
        Advance(world, 60 * Second);

        Assert.Equal(4, view.Members.Count);
        Assert.Equal(view.Id, healthy.LastRegularView!.Id);
        var address = Assert.Single(healthy.Node!.Resources.Resources);
        Assert.Equal(ResourceState.Running, address.State);
        Assert.NotEqual(stuck.Id, address.Owner);
        Assert.False(stuck.Node!.Quorum.IsQuorate);
        Assert.InRange(stuck.LastTimeWithoutQuorum, hungAt, world.Now);   // its observers were notified
        Assert.False(stuck.Node.Resources.IsPrimary);
        Assert.Equal(1, withdrawals);

        stuck.DiskFails = false;
        Advance(world, 5 * Second);

        Assert.All(world.Hosts, static host => Assert.Equal(5, host.LastRegularView!.Members.Count));
        Assert.True(stuck.Node.Quorum.IsQuorate);
        Assert.True(stuck.Node.Resources.IsPrimary);
        Assert.Empty(world.History.Violations);
    }

    [Fact]
    public void Node_whose_disk_is_slow_for_one_consensus_timeout_stays_a_member()
    {
        var world = StartCluster(nodeCount: 5);
        var (slow, restarted) = (world.Hosts[2], world.Hosts[3]);
        var isLeftOut = false;
        world.ViewInstalled = (host, view) =>
            isLeftOut |= host != restarted && !view.IsTransitional && view.Members.All(member => member.Node != slow.Id);

        slow.DiskLatency = 3 * Second / 2;
        restarted.Crash();
        restarted.Start(hasDisk: true);
        Advance(world, 10 * Second);

        Assert.False(isLeftOut);
        Assert.Equal(5, slow.LastRegularView!.Members.Count);
    }

    [Fact]
    public void Node_that_has_given_up_on_the_representative_of_a_large_ring_causes_no_endless_merges()
    {
        var world = StartCluster(nodeCount: 20);
        var (stuck, healthy) = (world.Hosts[^1], world.Hosts[4]);   // only the last node of the ring misses the commit token
        world.Network.DropFilter = (datagram, to) =>
            to == stuck.NodeIndex && DatagramInspector.GetKind(datagram.Bytes) == DatagramKind.CommitToken;

        world.Hosts[10].Crash();
        Assert.True(world.RunTo(world.Now + (60 * Second), () => healthy.LastRegularView!.Members.Count == 18));
        world.Network.DropFilter = null;
        var views = world.History.RegularViewCount;
        Advance(world, 20 * Second);

        Assert.Equal(19, healthy.LastRegularView!.Members.Count);
        Assert.InRange(world.History.RegularViewCount - views, 1, 3);
    }

    /// <summary>A node forgets whom it has given up on only when it installs a ring, so a merge must not interrupt that.</summary>
    [Theory]
    [InlineData(5)]
    [InlineData(32)]
    public void Ring_without_the_first_representative_is_installed_by_all_members_before_it_merges(int nodeCount)
    {
        var world = new SimulatedCluster(new SimulatedClusterOptions { NodeCount = nodeCount }, 1, new KeyedHashCipherSuite());
        world.Network.DropFilter = static (datagram, _) =>
            datagram.SenderIndex == 0 && DatagramInspector.GetKind(datagram.Bytes) == DatagramKind.CommitToken;
        foreach (var host in world.Hosts) host.Start(hasDisk: true);
        Assert.True(world.RunTo(120 * Second, () => world.Hosts.Any(host => host.LastRegularView?.Members.Count == nodeCount - 1)));
        world.Network.DropFilter = null;
        var views = world.History.RegularViewCount;
        Advance(world, 20 * Second);

        Assert.All(world.Hosts, host => Assert.Equal(nodeCount, host.LastRegularView?.Members.Count));
        Assert.InRange(world.History.RegularViewCount - views, 1, 2);
    }

    private static SimulatedCluster StartCluster(int nodeCount)
    {
        var options = new SimulatedClusterOptions { NodeCount = nodeCount, Resources = [new("address", "ip", "{}")] };
        var world = new SimulatedCluster(options, 1, new KeyedHashCipherSuite());
        foreach (var host in world.Hosts) host.Start(hasDisk: true);
        Advance(world, 5 * Second);
        return world;
    }

    /// <summary>A daemon that has crashed continues after its own reservation, so every member needs a new one.</summary>
    private static void ExhaustReservation(SimulatedCluster world, SimulatedHost stuck, SimulatedHost restarted)
    {
        stuck.DiskFails = true;
        restarted.Crash();
        restarted.Start(hasDisk: true);
        Advance(world, 10 * Second);
    }

    private static void Advance(SimulatedCluster world, long duration) => world.RunTo(world.Now + duration);
}
