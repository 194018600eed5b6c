using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Tests;

/// <summary>Tests the placement of a virtual IP whose health check fails on nodes that do not have it.</summary>
public sealed class DeadStandbyTests
{
    private const string Address = "front type=ip prefer=1,2,3";

    [Fact]
    public void Dead_standby_is_chosen_last_and_its_recovery_moves_nothing()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Address);
        SetServiceDown(cluster, 2);

        LoseFirstNode(cluster);
        Assert.Equal("front@3 running", cluster.ResourceStatesText);
        Assert.Equal("front is not ready on node 2: its health check fails", Assert.Single(cluster.StatusOf("front").Obstacles).Reason);

        cluster.KeeperActionLog.Clear();
        SetServiceDown(cluster, 2, isDown: false);
        Assert.Empty(cluster.KeeperActionLog);
        Assert.Empty(cluster.StatusOf("front").NotReady);
    }

    [Fact]
    public void Start_whose_check_fails_gives_way_to_a_ready_node()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Address);
        cluster[2].ResourcesThatHangOnStart.Add("front");
        LoseFirstNode(cluster);
        Assert.Equal("front@2 starting", cluster.ResourceStatesText);

        SetServiceDown(cluster, 2);

        Assert.Equal("front@3 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Start_on_a_dead_standby_waits_only_until_another_node_is_ready()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Address);
        cluster[2].ResourcesThatHangOnStart.Add("front");
        SetServiceDown(cluster, 2);
        SetServiceDown(cluster, 3);
        LoseFirstNode(cluster);
        Assert.Equal("front@2 starting", cluster.ResourceStatesText);
        Assert.Equal(
            [new Remedy(RemedyKind.PrepareNode, new NodeId(2), "front")],
            Assert.IsType<Outlook.Needs>(cluster.StatusOf("front").Outlook).Remedies);

        SetServiceDown(cluster, 3, isDown: false);

        Assert.Equal("front@3 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Running_address_leaves_only_for_its_own_check()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Address);
        cluster.KeeperActionLog.Clear();

        SetServiceDown(cluster, 1);

        Assert.Empty(cluster.KeeperActionLog);
    }

    [Fact]
    public void Configured_restarts_happen_although_the_service_is_down_there()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"{Address} restarts=3");
        SetServiceDown(cluster, 1);

        for (var restart = 0; restart < 3; restart++)
        {
            cluster[1].CrashOnce("front", RunFailureKind.CheckFailed);
            cluster.Settle();
            Assert.Equal("front@1 running", cluster.ResourceStatesText);
        }

        cluster[1].CrashOnce("front", RunFailureKind.CheckFailed);
        cluster.Settle();
        Assert.Equal("front@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Forecast_tells_an_earlier_failure_from_a_lack_of_nodes()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "front type=ip only=1,2 prefer=1");

        cluster[1].CrashOnce("front", RunFailureKind.CheckFailed);
        cluster.Settle();

        Assert.Equal(
            [new LostService("front", NeedsOperator: false) { NeedsRetry = true }],
            cluster[1].Failover.Forecast!.Without([new NodeId(2)], cluster.CreateQuorumState(cluster[1], cluster[1].View)));
    }

    [Fact]
    public void Forecast_promises_no_failover_to_a_dead_standby()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "front type=ip only=1,2 prefer=1");

        SetServiceDown(cluster, 2);

        Assert.Equal(
            [new LostService("front", NeedsOperator: false)],
            cluster[1].Failover.Forecast!.Without([new NodeId(1)], cluster.CreateQuorumState(cluster[1], cluster[1].View)));
    }

    [Fact]
    public void Finding_reaches_the_table_only_from_version_8()
    {
        var cluster = new FailoverTestCluster(3, Address)
        {
            QuorumStateOverride = static state => state with { ProtocolVersion = ProtocolVersions.V7 },
        };
        SetServiceDown(cluster, 2);
        cluster.FormViews([1, 2, 3]);
        SetServiceDown(cluster, 3);
        Assert.Empty(cluster.StatusOf("front").NotReady);

        cluster.QuorumStateOverride = static state => state with { ProtocolVersion = ProtocolVersions.V8 };
        cluster.DeliverQuorumState();
        cluster.RunForSeconds(5);

        Assert.Equal(2, cluster.StatusOf("front").NotReady.Count);
    }

    [Fact]
    public void Address_does_not_fail_back_to_a_node_that_returns_with_a_dead_service()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"{Address} failback=always");
        LoseFirstNode(cluster);
        cluster[1].Start();
        SetServiceDown(cluster, 1);
        cluster[1].Tick();
        cluster.KeeperActionLog.Clear();

        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(5);

        Assert.Empty(cluster.KeeperActionLog);
    }

    private static void LoseFirstNode(FailoverTestCluster cluster)
    {
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(5);
    }

    private static void SetServiceDown(FailoverTestCluster cluster, int node, bool isDown = true)
    {
        cluster[node].ReportNotReady(isDown ? [new NotReadyResource("front", NotReadyCause.ServiceDown)] : []);
        cluster.RunForSeconds(1);
    }
}
