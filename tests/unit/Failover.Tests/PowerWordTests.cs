using Membership.Links;
using static Membership.Failover.Tests.PowerTests;

namespace Membership.Failover.Tests;

/// <summary>Tests which source decides a node's power state, and for how long: its fence devices, an operator or a reloaded configuration.</summary>
public sealed class PowerWordTests
{
    [Fact]
    public void A_device_that_said_off_of_a_member_is_not_believed_when_that_is_cut_off()
    {
        var cluster = WithDevices(2, Exclusive, alone: 2);
        cluster.Devices.Off.Add(1);   // misconfigured: the device controls a different host
        cluster.Run(60);
        var means = cluster[2].Failover.State.Machines.Single(static machine => machine.Node.Value == 1).Means.Single().Value;
        Assert.False(means.Answers);
        Assert.Contains("it is off, and that machine is here", means.Reason, StringComparison.Ordinal);

        cluster.Views([1], [2]);
        cluster.Run(10);
        Assert.True(cluster[1].Keeps("db"));
        Assert.False(cluster[2].Keeps("db"));
    }

    [Fact]
    public void What_an_operator_hears_of_a_member_s_device_counts_like_what_the_node_asked_itself()
    {
        var cluster = WithDevices(2, Exclusive, alone: 2);
        cluster.Devices.Off.Add(1);
        cluster[2].HearPower(1, PowerAnswer.Off);
        cluster.Run(17);
        Assert.False(Means(cluster).Answers);

        cluster.Devices.Off.Clear();
        cluster[2].HearPower(1, PowerAnswer.On);
        cluster.Run(1);
        Assert.True(Means(cluster).Answers);

        static PowerMeans Means(Cluster cluster) => cluster[2].Failover.State.Machines.Single(static machine => machine.Node.Value == 1).Means.Single().Value;
    }

    [Fact]
    public void A_machine_that_loses_its_power_while_its_devices_are_asked_is_off()
    {
        var cluster = WithDevices(3, Exclusive);
        cluster.Devices.Off.Add(1);
        cluster[2].HearPower(1, PowerAnswer.Off);   // node 1 is still in the view
        cluster.Run(2);
        cluster.Views([2, 3]);
        cluster.Run(30);

        Assert.Equal("db@2 running", cluster.Resources);
        Assert.Empty(cluster.Devices.Switched);
    }

    [Fact]
    public void A_file_that_is_read_anew_behind_a_cut_moves_no_turn()
    {
        var cluster = WithDevices(2, Exclusive, alone: 2);
        cluster.Devices.Dead.UnionWith([1, 2]);
        cluster.Views([1], [2]);
        cluster.Run(24);
        cluster[1].ReadDevices(new PowerPlan([new PowerTarget(new NodeId(2), TimeSpan.FromSeconds(11), true)], TimeSpan.FromSeconds(30), false));
        cluster.Devices.Dead.Clear();
        cluster.Run(8);
        Assert.Empty(cluster.Devices.Switched);

        cluster.Run(8);
        Assert.Equal(["1 switches 2 off"], cluster.Devices.Switched);
    }

    [Fact]
    public void An_operator_has_a_missing_machine_switched_off_that_was_off_before()
    {
        var cluster = WithDevices(3, Exclusive);
        cluster.Views([2, 3]);
        cluster.Run(2);
        Assert.Empty(cluster.Devices.Off);   // node 1 has been powered on again
        cluster.Operate(new Operation.SwitchPower(new NodeId(1), false));
        Assert.False(cluster[2].Failover.State.Machines.Single(static machine => machine.Node.Value == 1).IsStarting);

        cluster.Run(60);
        Assert.Contains(1, cluster.Devices.Off);
    }

    [Fact]
    public void By_the_second_rules_it_is_left_as_it_is_for_members_of_an_earlier_version_decide_beside_this_one()
    {
        var cluster = new Cluster(3, Exclusive, rules: 2);
        cluster.Devices.Install();
        cluster.Views([1, 2, 3]);
        cluster.Run(2);
        cluster.Views([2, 3]);
        cluster.Run(2);
        cluster.Operate(new Operation.SwitchPower(new NodeId(1), false));
        cluster.Run(60);

        Assert.True(cluster[2].Failover.State.Machines.Single(static machine => machine.Node.Value == 1).IsStarting);
        Assert.Empty(cluster.Devices.Off);
    }

    [Fact]
    public void Who_leaves_by_itself_after_a_shot_that_failed_is_not_switched_on_again()
    {
        var cluster = WithDevices(3, Exclusive);
        cluster.Devices.Lying.Add(1);
        cluster.Views([2, 3]);
        cluster.Run(2);
        cluster.Views([1, 2, 3]);
        cluster.Run(60);
        Assert.Equal(["2 switches 1 off"], cluster.Devices.Switched);

        cluster[1].Leave();
        cluster.Run(1);
        cluster.Devices.Off.Add(1);
        cluster.Views([2, 3]);
        cluster.Run(60);
        Assert.Contains(1, cluster.Devices.Off);
    }
}
