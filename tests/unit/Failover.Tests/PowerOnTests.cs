using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests powering a node on again after it was fenced.</summary>
public sealed class PowerOnTests
{
    [Fact]
    public void Fenced_node_is_powered_on_even_if_another_fencing_level_reports_on()
    {
        var cluster = FencingTests.CreateWithFenceDevices(3, FencingTests.ExclusiveDb);
        cluster.FenceDevices.NodesWithEarlyOnReport.Add(1);

        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(2);

        Assert.Equal(["2 switches 1 off", "2 switches 1 on"], cluster.FenceDevices.PowerCommands);
        Assert.Empty(cluster.FenceDevices.PoweredOffNodes);
    }

    [Fact]
    public void Unresponsive_fencing_level_causes_a_limited_number_of_power_on_attempts()
    {
        var cluster = FencingTests.CreateWithFenceDevices(3, FencingTests.ExclusiveDb);
        cluster.FenceDevices.NodesWithDeadFencingLevel.Add(1);

        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(300);

        Assert.Equal(5, cluster.FenceDevices.PowerCommands.Count(static order => order == "2 switches 1 on"));
        Assert.True(cluster[2].Failover.State.Fencing.Single(static machine => machine.Node == new NodeId(1)).IsBooting);
    }
}
