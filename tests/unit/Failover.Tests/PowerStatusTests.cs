using Membership.KeeperContract;
using Membership.Links;
using static Membership.Failover.Tests.FencingTests;

namespace Membership.Failover.Tests;

/// <summary>
/// Tests which source decides a node's power state, and for how long: its fence devices, an operator or a reloaded configuration.
/// </summary>
public sealed class PowerStatusTests
{
    [Fact]
    public void Fence_device_that_reported_a_live_member_as_off_is_not_trusted_in_a_partition()
    {
        var cluster = CreateWithFenceDevices(2, ExclusiveDb, quorateAloneCount: 2);
        cluster.FenceDevices.PoweredOffNodes.Add(1);   // misconfigured: the device controls a different host
        cluster.RunForSeconds(60);
        var capability = cluster[2].Failover.State.Fencing.Single(static machine => machine.Node.Value == 1).Capabilities.Single().Value;
        Assert.False(capability.DevicesRespond);
        Assert.Contains("it is off, and that machine is here", capability.Reason, StringComparison.Ordinal);

        cluster.FormViews([1], [2]);
        cluster.RunForSeconds(10);
        Assert.True(cluster[1].HoldsResource("db"));
        Assert.False(cluster[2].HoldsResource("db"));
    }

    [Fact]
    public void Next_daemon_does_not_trust_that_device_either()
    {
        var cluster = CreateWithFenceDevices(2, ExclusiveDb, quorateAloneCount: 2);
        cluster.FenceDevices.PoweredOffNodes.Add(1);
        cluster.RunForSeconds(60);
        var inherited = cluster[2].Failover.State.Inheritance;

        cluster[2].RestartDaemon();
        cluster[2].Failover.Inherit(inherited, cluster.Now, isLeaseValid: true);
        cluster.FenceDevices.Configure();
        cluster[2].Failover.OnKeeper([], cluster[2]);
        cluster.FormViews([1], [2]);
        cluster.RunForSeconds(10);

        Assert.True(cluster[1].HoldsResource("db"));
        Assert.False(cluster[2].HoldsResource("db"));
    }

    [Fact]
    public void Device_status_from_an_operator_query_counts_like_the_nodes_own_query()
    {
        var cluster = CreateWithFenceDevices(2, ExclusiveDb, quorateAloneCount: 2);
        cluster.FenceDevices.PoweredOffNodes.Add(1);
        cluster[2].ReportPowerStatus(1, PowerStatus.Off);
        cluster.RunForSeconds(17);
        Assert.False(GetFenceCapability(cluster).DevicesRespond);

        cluster.FenceDevices.PoweredOffNodes.Clear();
        cluster[2].ReportPowerStatus(1, PowerStatus.On);
        cluster.RunForSeconds(1);
        Assert.True(GetFenceCapability(cluster).DevicesRespond);

        static FenceCapability GetFenceCapability(FailoverTestCluster cluster) =>
            cluster[2].Failover.State.Fencing.Single(static machine => machine.Node.Value == 1).Capabilities.Single().Value;
    }

    [Fact]
    public void Wait_after_a_failed_fencing_is_not_overdue()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.FenceDevices.NodesWithFalseSuccess.Add(1);
        cluster.FormViews([2, 3], [1]);

        cluster.RunForSeconds(24);

        Assert.Single(cluster.FenceDevices.PowerCommands);
        Assert.True(Assert.IsType<Quorum.Outlook.Until>(cluster.StatusOf("db").Outlook).Deadline > cluster.Now);
    }

    [Fact]
    public void Changes_of_the_view_do_not_prolong_the_wait_after_a_failed_fencing()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.FenceDevices.NodesWithFalseSuccess.Add(1);
        cluster.FormViews([2, 3], [1]);
        cluster.RunForSeconds(2);
        cluster.FenceDevices.NodesWithFalseSuccess.Clear();
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(20);

        cluster.FormViews([2, 3], [1]);
        cluster.RunForSeconds(10);

        Assert.Equal("db@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Node_that_loses_power_during_a_status_query_counts_as_off_without_fencing()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.FenceDevices.PoweredOffNodes.Add(1);
        cluster[2].ReportPowerStatus(1, PowerStatus.Off);   // node 1 is still in the view
        cluster.RunForSeconds(2);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(30);

        Assert.Equal("db@2 running", cluster.ResourceStatesText);
        Assert.Empty(cluster.FenceDevices.PowerCommands);
    }

    [Fact]
    public void Reload_during_a_partition_does_not_shift_the_fencing_turns()
    {
        var cluster = CreateWithFenceDevices(2, ExclusiveDb, quorateAloneCount: 2);
        cluster.FenceDevices.NodesWithUnreachableDevices.UnionWith([1, 2]);
        cluster.FormViews([1], [2]);
        cluster.RunForSeconds(24);
        cluster[1].LoadFencingPlan(
            new FencingPlan([new FenceTarget(new NodeId(2), TimeSpan.FromSeconds(11), true)], TimeSpan.FromSeconds(30), false));
        cluster.FenceDevices.NodesWithUnreachableDevices.Clear();
        cluster.RunForSeconds(8);
        Assert.Empty(cluster.FenceDevices.PowerCommands);

        cluster.RunForSeconds(8);
        Assert.Equal(["1 switches 2 off"], cluster.FenceDevices.PowerCommands);
    }

    [Fact]
    public void Operator_can_fence_an_absent_node_that_was_already_fenced_and_powered_on()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(2);
        Assert.Empty(cluster.FenceDevices.PoweredOffNodes);   // node 1 has been powered on again
        cluster.SubmitOperatorCommand(new Operation.PowerCommand(new NodeId(1), false));
        Assert.False(cluster[2].Failover.State.Fencing.Single(static machine => machine.Node.Value == 1).IsBooting);

        cluster.RunForSeconds(60);
        Assert.Contains(1, cluster.FenceDevices.PoweredOffNodes);
    }

    [Fact]
    public void Node_that_shuts_down_cleanly_after_a_failed_fencing_is_not_powered_on()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.FenceDevices.NodesWithFalseSuccess.Add(1);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(2);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(60);
        Assert.Equal(["2 switches 1 off"], cluster.FenceDevices.PowerCommands);

        cluster[1].Leave();
        cluster.RunForSeconds(1);
        cluster.FenceDevices.PoweredOffNodes.Add(1);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(60);
        Assert.Contains(1, cluster.FenceDevices.PoweredOffNodes);
    }
}
