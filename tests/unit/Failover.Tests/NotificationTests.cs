using Membership.KeeperContract;

namespace Membership.Failover.Tests;

/// <summary>Tests hooks with <c>wait: false</c> in a set of addresses.</summary>
public sealed class NotificationTests
{
    [Fact]
    public void Node_that_has_lost_all_addresses_is_notified_although_no_other_can_take_them()
    {
        var cluster = FailoverTestCluster.CreateFormed(1, "web type=ip; web2 type=ip same=web; state notifies same=web");

        cluster[1].FailResource("web");
        cluster.RunForSeconds(30);
        Assert.Equal(ResourceState.Running, cluster.StatusOf("state").State);
        cluster[1].FailResource("web2");
        cluster.RunForSeconds(30);
        Assert.Equal(["1 stops state"], cluster.KeeperActionLog.Where(static line => line.EndsWith("state", StringComparison.Ordinal)));
        cluster[1].FailingResources.Clear();
        cluster.RunForSeconds(61);

        Assert.Equal(ResourceState.Running, cluster.StatusOf("state").State);
    }

    [Fact]
    public void Expiry_of_the_lease_stops_a_notification_only_with_its_address()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "web type=ip prefer=1; state notifies same=web");
        cluster[1].Failover.RideThrough.SetGrace(TimeSpan.FromSeconds(8));
        cluster[1].Failover.RideThrough.OnKeeperConnected(canSuspend: true);

        cluster.RunForSeconds(2);

        var (address, hook) = (cluster[1].ExpiryPolicies["web"], cluster[1].ExpiryPolicies["state"]);
        Assert.Equal((LeaseExpiryAction.Run, address.Grace, false), (hook.Action, hook.Grace, hook.Guarded));
    }

    [Fact]
    public void New_commands_do_not_restart_a_notification()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "web type=ip prefer=1; state notifies same=web");
        cluster.KeeperActionLog.Clear();

        cluster.ReloadResources("web type=ip prefer=1; state notifies=other same=web");
        cluster.RunForSeconds(2);

        Assert.Empty(cluster.KeeperActionLog);
    }

    [Fact]
    public void Notifications_of_a_stop_follow_the_last_address_in_the_order_of_the_file()
    {
        var cluster = FailoverTestCluster.CreateFormed(
            2, "web type=ip prefer=1; web2 type=ip same=web; state notifies same=web; generic notifies same=web");
        cluster[1].ResourcesThatIgnoreStop.Add("web2");

        cluster.SetStandby(1);
        cluster.RunForSeconds(2);
        Assert.DoesNotContain(cluster.KeeperActionLog, static line => line is "1 stops state" or "1 stops generic");
        cluster[1].FailResource("web2");
        cluster.RunForSeconds(2);

        Assert.Equal(
            ["1 stops state", "1 stops generic", "2 starts state", "2 starts generic"],
            cluster.KeeperActionLog.Where(static line => !line.Contains("web", StringComparison.Ordinal)));
    }
}
