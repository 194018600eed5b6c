using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests resources on hold, which operators may stop and start by hand on any node.</summary>
public sealed class HoldTests
{
    private const string Db = "db type=script exclusive prefer=1";

    [Fact]
    public void Keeper_is_notified_of_a_hold_and_of_its_release()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Db);

        cluster.ActOnResource("db", ResourceAction.Hold);
        Assert.Equal(["db"], cluster[1].ResourcesOnHold);
        cluster.ActOnResource("db", ResourceAction.Release);

        Assert.Empty(cluster[1].ResourcesOnHold);
        Assert.Empty(cluster.KeeperActionLog);
    }

    [Fact]
    public void Keeper_is_notified_of_a_release_that_happened_while_its_daemon_restarted()
    {
        var cluster = CreateWithHeldDb();
        Assert.True(cluster[1].AnnounceRestart(TimeSpan.FromSeconds(10)));
        cluster[1].RestartDaemon();
        cluster.FormViews([2, 3]);
        cluster.ActOnResource("db", ResourceAction.Release);

        cluster.FormViews([1, 2, 3]);
        cluster[1].SendKeeperReport();
        cluster.RunForSeconds(1);

        Assert.Empty(cluster[1].ResourcesOnHold);
        Assert.Empty(cluster.KeeperActionLog);
    }

    [Fact]
    public void Failed_check_during_a_hold_is_reported_but_stops_nothing()
    {
        var cluster = CreateWithHeldDb();

        cluster[1].FailCheck("db");
        cluster.RunForSeconds(30);

        Assert.Equal(ReasonCodes.HeldCheckFails, cluster.StatusOf("db").Code);
        Assert.True(cluster[1].HoldsResource("db"));
        Assert.Empty(cluster.KeeperActionLog);
    }

    [Fact]
    public void Held_resource_that_was_stopped_by_hand_is_shown_as_stopped_and_restarts_after_the_release()
    {
        var cluster = CreateWithHeldDb();
        cluster[1].StopByHand("db");
        cluster.RunForSeconds(1);
        var status = cluster.StatusOf("db");
        Assert.Equal((ResourceState.Stopped, null, ReasonCodes.HeldNotRunning), (status.State, status.Owner, status.Code));

        cluster.ActOnResource("db", ResourceAction.Release);
        cluster.RunForSeconds(1);

        Assert.Equal("db@1 running", cluster.ResourceStatesText);
        Assert.Equal(["1 starts db"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Held_resource_is_reported_as_not_running_after_its_lease_expired()
    {
        var cluster = CreateWithHeldDb();

        cluster.RunWithoutToken(5);
        cluster.RunForSeconds(15);

        Assert.False(cluster[1].HasProcess("db"));
        Assert.Equal((ResourceState.Stopped, ReasonCodes.HeldNotRunning), (cluster.StatusOf("db").State, cluster.StatusOf("db").Code));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Release_right_after_a_start_by_hand_adopts_that_copy(int node)
    {
        var cluster = CreateWithHeldDb();
        cluster[1].StopByHand("db");
        cluster.RunForSeconds(15);

        cluster[node].StartByHand("db");
        cluster.ActOnResource("db", ResourceAction.Release);
        cluster.RunForSeconds(2);

        Assert.Equal($"db@{node} running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Probe_that_began_before_the_release_does_not_allow_a_start()
    {
        var cluster = CreateWithHeldDb();
        cluster[1].StopByHand("db");
        cluster[2].DelaysProbeResults = true;
        cluster.RunForSeconds(11);
        cluster[2].StartByHand("db");
        cluster.ActOnResource("db", ResourceAction.Release);

        cluster[2].DelaysProbeResults = false;
        cluster[2].FinishProbe();
        cluster.RunForSeconds(2);

        Assert.Equal("db@2 running", cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Node_with_a_copy_started_by_hand_is_fenced_after_the_release_but_not_during_the_hold(int node)
    {
        var cluster = FencingTests.CreateWithFenceDevices(3, Db);
        cluster.ActOnResource("db", ResourceAction.Hold);
        cluster[1].StopByHand("db");
        cluster.RunWithoutToken(5);   // the lease ends the grant
        cluster[node].StartByHand("db");
        cluster.RunForSeconds(15);
        Assert.Equal($"db@{node} running", cluster.ResourceStatesText);

        cluster.FormViews([3 - node, 3], [node]);
        cluster.RunForSeconds(60);
        Assert.Equal(ResourceState.Unknown, cluster.StatusOf("db").State);
        Assert.Empty(cluster.FenceDevices.PowerCommands);

        cluster[3].SubmitOperatorCommand(new Operation.ResourceCommand("db", ResourceAction.Release, default));
        cluster.RunForSeconds(10);

        Assert.Equal($"{3 - node} switches {node} off", cluster.FenceDevices.PowerCommands[0]);
        Assert.Equal($"db@{3 - node} running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Release_waits_for_a_node_that_was_lost_during_the_hold_without_fencing_it()
    {
        var cluster = FencingTests.CreateWithFenceDevices(3, Db);
        cluster.ActOnResource("db", ResourceAction.Hold);
        cluster[1].StopByHand("db");
        cluster.FormViews([1, 2], [3]);
        cluster[3].StartByHand("db");

        cluster.ActOnResource("db", ResourceAction.Release);
        cluster.RunForSeconds(60);

        cluster.AssertBlocked("db", ReasonCodes.NotProbed);
        Assert.Equal([new NodeId(3)], cluster.StatusOf("db").AwaitedProbes);
        Assert.Empty(cluster.FenceDevices.PowerCommands);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Release_does_not_wait_for_a_node_that_departed_cleanly(bool departsDuringHold)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Db);
        if (departsDuringHold) cluster.ActOnResource("db", ResourceAction.Hold);
        cluster[3].Depart();
        cluster.FormViews([1, 2]);
        cluster.ActOnResource("db", ResourceAction.Hold);
        cluster[1].StopByHand("db");

        cluster.ActOnResource("db", ResourceAction.Release);
        cluster.RunForSeconds(5);

        Assert.Equal("db@1 running", cluster.ResourceStatesText);
    }

    private static FailoverTestCluster CreateWithHeldDb()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Db);
        cluster.ActOnResource("db", ResourceAction.Hold);
        return cluster;
    }
}
