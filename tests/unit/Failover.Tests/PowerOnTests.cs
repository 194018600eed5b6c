using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests powering a node on again after it was fenced.</summary>
public sealed class PowerOnTests
{
    [Fact]
    public void A_level_that_reports_on_does_not_replace_the_power_on()
    {
        var cluster = PowerTests.WithDevices(3, PowerTests.Exclusive);
        cluster.Devices.WithFasterLevelOn.Add(1);

        cluster.Views([2, 3]);
        cluster.Run(2);

        Assert.Equal(["2 switches 1 off", "2 switches 1 on"], cluster.Devices.Switched);
        Assert.Empty(cluster.Devices.Off);
    }

    [Fact]
    public void A_dead_level_causes_a_limited_number_of_power_on_attempts()
    {
        var cluster = PowerTests.WithDevices(3, PowerTests.Exclusive);
        cluster.Devices.WithDeadLevel.Add(1);

        cluster.Views([2, 3]);
        cluster.Run(300);

        Assert.Equal(5, cluster.Devices.Switched.Count(static order => order == "2 switches 1 on"));
        Assert.True(cluster[2].Failover.State.Machines.Single(static machine => machine.Node == new NodeId(1)).IsStarting);
    }
}
