using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests that a hold remembers its node, and keeps there what the held resource depends on.</summary>
public sealed class HoldNodeTests
{
    private const string Group = "data device=/dev/a:/a exclusive prefer=1 failback=always; db unit=mariadb exclusive with=data";

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Mount_of_a_held_database_returns_to_its_node_after_a_reboot(bool isClean)
    {
        var cluster = CreateHeldOnSecondNode(Group);

        if (isClean) cluster[2].Depart();
        cluster.FormViews([1, 3]);
        cluster.RunForSeconds(30);
        Boot(cluster, 2);

        Assert.Equal(["2 starts data"], cluster.KeeperActionLog);
        Assert.Equal((new NodeId(2), "db"), (cluster.StatusOf("db").HeldOn, cluster.StatusOf("data").PinnedBy));
    }

    [Fact]
    public void Hold_keeps_its_node_when_all_nodes_lose_power()
    {
        var cluster = CreateHeldOnSecondNode(Group);

        for (var cut = 0; cut < 2; cut++)
        {
            cluster.FormViews();
            Boot(cluster, 1, 2, 3);
        }

        Assert.Equal(["2 starts data", "2 starts data"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Release_after_a_reboot_lets_the_group_go()
    {
        var cluster = CreateHeldOnSecondNode(Group);
        cluster.FormViews([1, 3]);
        Boot(cluster, 2);

        cluster.ActOnResource("db", ResourceAction.Release);
        cluster.RunForSeconds(15);

        Assert.Equal("data@1 running; db@1 running", cluster.ResourceStatesText);
        Assert.Null(cluster.StatusOf("db").HeldOn);
    }

    [Fact]
    public void Group_of_a_lost_node_waits_for_the_release_and_names_the_hold_as_its_cause()
    {
        var cluster = CreateHeldOnSecondNode(Group);
        cluster.FormViews([1, 3]);
        cluster.ConfirmDown(2);
        cluster.RunForSeconds(30);
        Assert.True(cluster.StatusOf("data") is { State: ResourceState.Blocked, NeedsOperator: true, RootCause: "db" });

        cluster.ActOnResource("db", ResourceAction.Release);
        cluster.RunForSeconds(15);

        Assert.Equal("data@1 running; db@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Renamed_resource_keeps_the_node_of_its_hold()
    {
        var cluster = CreateHeldOnSecondNode(Group);
        cluster.FormViews([1, 3]);
        Boot(cluster, 2);

        cluster.ReloadResources(Group.Replace("; db ", "; database ", StringComparison.Ordinal));
        cluster.RunForSeconds(15);

        Assert.Equal((new NodeId(2), new NodeId(2)), (cluster.StatusOf("database").HeldOn, cluster.StatusOf("data").Owner));
    }

    [Fact]
    public void Held_member_of_a_set_does_not_keep_the_others_on_a_lost_node()
    {
        var cluster = CreateHeldOnSecondNode("data type=ip; db type=ip same=data");

        cluster.FormViews([1, 3]);
        cluster.RunForSeconds(30);

        Assert.Equal(ResourceState.Running, cluster.StatusOf("data").State);
    }

    [Fact]
    public void Copy_that_was_tried_by_hand_on_another_node_does_not_draw_the_group_there()
    {
        var cluster = new FailoverTestCluster(3, "web unit=nginx prefer=1; report unit=report with=web alone");
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);
        cluster.ActOnResource("report", ResourceAction.Stop);
        cluster.RunForSeconds(2);
        cluster.ActOnResource("report", ResourceAction.Hold);
        cluster[3].StartByHand("report");
        cluster.RunForSeconds(15);
        cluster[3].StopByHand("report");
        cluster.RunForSeconds(15);
        cluster.KeeperActionLog.Clear();

        cluster[1].StopByHand("web");
        cluster.RunForSeconds(15);

        Assert.Equal(["1 starts web"], cluster.KeeperActionLog.Where(static each => each.Contains("starts", StringComparison.Ordinal)));
    }

    [Fact]
    public void Copy_that_was_started_by_hand_beside_its_mount_gives_the_hold_its_node()
    {
        var cluster = new FailoverTestCluster(3, Group);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);
        cluster.ActOnResource("db", ResourceAction.Stop);
        cluster.RunForSeconds(2);
        cluster.ActOnResource("db", ResourceAction.Hold);

        cluster[1].StartByHand("db");
        cluster.RunForSeconds(15);

        Assert.Equal(new NodeId(1), cluster.StatusOf("db").HeldOn);
    }

    private static FailoverTestCluster CreateHeldOnSecondNode(string resources)
    {
        var cluster = new FailoverTestCluster(3, resources);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);
        cluster.ActOnResource("data", ResourceAction.Move, 2);
        cluster.RunForSeconds(2);
        cluster.ActOnResource("db", ResourceAction.Hold);
        cluster.ActOnResource("data", ResourceAction.Move);
        cluster.RunForSeconds(2);
        Assert.Equal("data@2 running; db@2 running", cluster.ResourceStatesText);
        cluster.KeeperActionLog.Clear();
        return cluster;
    }

    private static void Boot(FailoverTestCluster cluster, params int[] nodes)
    {
        foreach (var node in nodes) cluster[node].Start();
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(15);
    }
}
