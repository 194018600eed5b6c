using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests the clean departure of a node that stops for good.</summary>
public sealed class DepartureTests
{
    private const string Group = "disk type=script exclusive prefer=1; db type=script exclusive with=disk";

    [Theory]
    [InlineData(1, false)]
    [InlineData(1, true)]
    [InlineData(2, false)]
    [InlineData(2, true)]
    public void Orderly_stop_in_a_pair_neither_blocks_resources_nor_fences_the_node(int leaver, bool hasFenceDevices)
    {
        var cluster = CreatePair(Group, hasFenceDevices);
        var survivor = 3 - leaver;

        cluster[leaver].Depart();
        Assert.True(cluster[leaver].Failover.HasDeparted);
        cluster.FormViews([survivor]);
        cluster.RunForSeconds(120);

        Assert.Equal($"disk@{survivor} running; db@{survivor} running", cluster.ResourceStatesText);
        Assert.Empty(cluster.FenceDevices.PowerCommands);
        Assert.Equal([cluster[leaver].Id], cluster[survivor].Failover.State.LeftCleanly);
    }

    [Fact]
    public void Nodes_that_depart_together_leave_no_departure_for_their_next_daemons_to_recall()
    {
        var cluster = CreatePair(Group);
        foreach (var node in cluster.Nodes) node.Depart();

        cluster.FormViews([1], [2]);

        Assert.All(cluster.Nodes, static node => Assert.Empty(node.Failover.State.Inheritance.Confirmed));
    }

    [Fact]
    public void Follower_starts_after_the_departure_if_its_leader_was_still_starting()
    {
        var cluster = CreatePair(Group);
        cluster[2].ResourcesThatHangOnStart.Add("disk");
        cluster[1].Depart();
        cluster.FormViews([2]);
        cluster.RunForSeconds(30);

        cluster[2].ReportResourceRecovered("disk");
        cluster.RunForSeconds(1);

        Assert.Equal("disk@2 running; db@2 running", cluster.ResourceStatesText);
        Assert.Empty(cluster.FenceDevices.PowerCommands);
    }

    [Theory]
    [InlineData(true, ResourceState.Running)]
    [InlineData(false, ResourceState.Blocked)]
    public void Release_outlasts_a_view_change_only_if_every_lost_member_has_departed(bool hasDeparted, ResourceState state)
    {
        var cluster = FailoverTestCluster.CreateFormed(5, "web");
        cluster.ActOnResource("web", ResourceAction.Stop);
        cluster[5].Depart();
        if (hasDeparted) cluster[4].Depart();
        cluster.FormViews([1, 2, 3]);

        cluster.ActOnResource("web", ResourceAction.Start);

        Assert.Equal(state, cluster.StatusOf("web").State);
    }

    [Fact]
    public void Resource_that_a_departed_node_has_kept_waits_although_it_was_released_earlier_in_that_view()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web type=script prefer=3");
        cluster.ActOnResource("web", ResourceAction.Stop);
        cluster.ActOnResource("web", ResourceAction.Start);
        cluster.ActOnResource("web", ResourceAction.Hold);
        cluster[3].Depart();
        cluster.FormViews([1, 2]);

        cluster.ActOnResource("web", ResourceAction.Release);

        Assert.Equal(ResourceState.Blocked, cluster.StatusOf("web").State);
    }

    [Fact]
    public void View_of_a_pair_becomes_clear_one_lease_after_the_departure()
    {
        var cluster = CreatePair(Group);
        cluster.ActOnResource("disk", ResourceAction.Stop);
        cluster.FormViews([1, 2]);   // a release in the view of the departure would allow the start at once
        cluster[1].Depart();
        cluster.FormViews([2]);
        cluster.ActOnResource("disk", ResourceAction.Start);
        cluster.AssertBlocked("disk", ReasonCodes.LeasesNotExpired);

        cluster.RunForSeconds(5);

        Assert.True(cluster[2].Failover.State.IsClear);
        Assert.Equal("disk@2 running; db@2 running", cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Waiting_lock_fences_the_other_node_of_a_pair_unless_it_departed(bool hasDeparted)
    {
        var cluster = CreatePair("web prefer=1");
        if (hasDeparted) cluster[2].Depart();
        cluster.FormViews([1]);

        cluster[1].Failover.OnLocksWait(true);
        cluster.RunForSeconds(120);

        Assert.Equal(!hasDeparted, cluster.FenceDevices.PowerCommands.Contains("1 switches 2 off"));
    }

    [Fact]
    public void Departure_is_no_evidence_after_a_restart_from_disk_but_still_forbids_fencing()
    {
        var cluster = CreatePair(Group);
        cluster[1].Depart();
        cluster.FormViews([2]);
        cluster.RunForSeconds(5);

        cluster[2].Start();
        cluster.FormViews([2]);
        cluster.RunForSeconds(200);

        cluster.AssertBlocked("disk", ReasonCodes.MayHaveActed);
        Assert.Equal([new NodeId(1)], cluster[2].Failover.State.LeftCleanly);
        Assert.Empty(cluster.FenceDevices.PowerCommands);
    }

    [Fact]
    public void Node_that_returned_after_its_departure_is_fenced_when_it_is_lost()
    {
        var cluster = CreatePair("db exclusive prefer=1 failback=always");
        cluster[1].Depart();
        cluster.FormViews([2]);
        cluster.RunForSeconds(5);
        cluster[1].Start();
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(5);
        Assert.Equal("db@1 running", cluster.ResourceStatesText);
        Assert.Empty(cluster[2].Failover.State.LeftCleanly);

        cluster.FormViews([2]);
        cluster.RunForSeconds(60);

        Assert.Contains("2 switches 1 off", cluster.FenceDevices.PowerCommands);
        Assert.Equal("db@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Departure_does_not_cover_a_resource_that_failed_to_stop()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db exclusive prefer=1");
        cluster[1].ResourcesThatIgnoreStop.Add("db");

        cluster[1].Depart();
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(30);

        cluster.AssertBlocked("db", ReasonCodes.LostGrant);
        Assert.Empty(cluster[2].Failover.State.LeftCleanly);
    }

    [Fact]
    public void Departure_does_not_cover_a_copy_that_was_started_by_hand()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db type=systemd exclusive prefer=2");
        cluster.ActOnResource("db", ResourceAction.Stop);
        cluster[1].StartByHand("db");
        cluster.RunForSeconds(11);

        cluster[1].Depart();
        cluster.FormViews([2, 3]);
        cluster.ActOnResource("db", ResourceAction.Start);
        cluster.RunForSeconds(30);

        cluster.AssertBlocked("db", ReasonCodes.Unmanaged);
    }

    [Fact]
    public void Hanging_probe_delays_the_departure_by_at_most_two_seconds()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db type=script exclusive prefer=2");
        cluster[1].DelaysProbeResults = true;
        cluster.ActOnResource("db", ResourceAction.Hold);

        cluster[1].Depart();
        Assert.False(cluster[1].Failover.HasDeparted);
        cluster.RunForSeconds(2.01);

        Assert.True(cluster[1].Failover.HasDeparted);
    }

    private static FailoverTestCluster CreatePair(string resources, bool hasFenceDevices = true)
    {
        var cluster = new FailoverTestCluster(2, resources, quorateAloneCount: 2);
        if (hasFenceDevices) cluster.FenceDevices.Configure();
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        return cluster;
    }
}
