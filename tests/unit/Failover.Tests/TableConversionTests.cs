using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Tests;

/// <summary>Tests the switch to protocol version 4, within a view and from a record on disk.</summary>
public sealed class TableConversionTests
{
    private const string Resources = "ip type=ip prefer=1; db type=script exclusive with=ip; web prefer=2; job type=systemd prefer=3";
    private const string AllRunning = "ip@1 running; db@1 running; web@2 running; job@3 running";

    public static TheoryData<uint> OlderVersions => [0, 1, 2, 3];

    [Theory]
    [MemberData(nameof(OlderVersions))]
    public void Upgrade_stops_nothing_and_keeps_the_start_numbers(uint version)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Resources, version);
        var startNumber = cluster.StatusOf("db").StartNumber;

        cluster.UpgradeTo(ProtocolVersions.V4);
        cluster.RunForSeconds(30);

        Assert.Equal(AllRunning, cluster.ResourceStatesText);
        Assert.Equal((startNumber, ReasonCodes.Colocated), (cluster.StatusOf("db").StartNumber, cluster.StatusOf("db").Code));
        Assert.Empty(cluster.KeeperActionLog);
    }

    [Theory]
    [MemberData(nameof(OlderVersions))]
    public void Resources_move_and_fail_over_after_the_upgrade(uint version)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Resources, version);
        cluster.UpgradeTo(ProtocolVersions.V4);

        cluster.ActOnResource("ip", ResourceAction.Move, 2);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);

        Assert.Equal("ip@2 running; db@2 running; web@2 running; job@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Upgrade_probes_exclusive_resources_again()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Resources, ProtocolVersions.V3);
        cluster[3].StartByHand("db");

        cluster.UpgradeTo(ProtocolVersions.V4);
        cluster.RunForSeconds(1);

        Assert.Equal([new NodeId(3)], cluster.StatusOf("db").UnmanagedOn);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Operator_settings_survive_the_upgrade(bool isFromDisk)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "moved; stopped; held", ProtocolVersions.V3);
        cluster.SetStandby(1);
        cluster.ActOnResource("moved", ResourceAction.Move, 3);
        cluster.ActOnResource("stopped", ResourceAction.Stop);
        cluster.ActOnResource("held", ResourceAction.Hold);

        Upgrade(cluster, isFromDisk, 1, 2, 3);

        Assert.Equal([new NodeId(1)], cluster[2].Failover.State.Standby);
        Assert.Equal((new NodeId(3), new NodeId(3)), (cluster.StatusOf("moved").MovedTo, cluster.StatusOf("moved").Owner));
        Assert.True(cluster.StatusOf("stopped").IsStopped);
        Assert.True(cluster.StatusOf("held").IsHeld);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Exclusive_resource_still_waits_for_its_lost_owner_after_the_upgrade(bool isFromDisk)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db type=script exclusive prefer=3", ProtocolVersions.V3);
        cluster.FormViews([1, 2]);

        Upgrade(cluster, isFromDisk, 1, 2);
        cluster.AssertBlocked("db", ReasonCodes.LostGrant);
        cluster.ConfirmDown(3);

        Assert.Equal("db@1 running", cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Restart_lease_is_honored_after_the_upgrade(bool isFromDisk)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web prefer=3", ProtocolVersions.V3);
        Assert.True(cluster[3].AnnounceRestart(TimeSpan.FromSeconds(10)));
        cluster[3].RestartDaemon();
        cluster.FormViews([1, 2]);

        Upgrade(cluster, isFromDisk, 1, 2);
        cluster.RunForSeconds(7);
        Assert.Equal("web@3 running", cluster.ResourceStatesText);
        cluster.RunForSeconds(5);

        Assert.Equal("web@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Fencing_operation_in_progress_survives_the_upgrade()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, FencingTests.ExclusiveDb, ProtocolVersions.V3);
        cluster.FenceDevices.Configure();
        cluster.FenceDevices.UnresponsiveExecutors.Add(2);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(3);
        var before = cluster[3].Failover.State.Fencing[0];
        Assert.Equal(new NodeId(2), before.Executor);

        cluster.UpgradeTo(ProtocolVersions.V4);
        var after = cluster[3].Failover.State.Fencing[0];
        Assert.Equal((before.Executor, before.DecidedAt), (after.Executor, after.DecidedAt));
        cluster.FenceDevices.UnresponsiveExecutors.Clear();
        cluster.RunForSeconds(60);

        Assert.Equal("db@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Confirmation_that_a_node_is_down_survives_the_upgrade()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db type=script exclusive prefer=3", ProtocolVersions.V3);
        cluster.FormViews([1, 2]);
        cluster.ConfirmDown(3);

        Upgrade(cluster, isFromDisk: false, 1, 2);

        Assert.Equal([new NodeId(3)], cluster[1].Failover.State.ConfirmedDown);
        Assert.Equal("db@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Operations_pending_during_the_upgrade_take_effect()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Resources, ProtocolVersions.V3);
        cluster[1].SubmitOperatorCommand(new Operation.ResourceCommand("web", ResourceAction.Move, new NodeId(3)));
        cluster[3].FailResource("job");
        cluster[3].FailingResources.Clear();

        cluster.UpgradeTo(ProtocolVersions.V4);
        cluster.RunForSeconds(1);

        Assert.Equal("ip@1 running; db@1 running; web@3 running; job@3 running", cluster.ResourceStatesText);
        Assert.Single(cluster[1].AcknowledgedOperations);
    }

    [Fact]
    public void Node_that_was_down_at_the_upgrade_does_not_bring_its_old_grant_back()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db type=script exclusive prefer=3", ProtocolVersions.V3);
        cluster.FormViews([1, 2]);
        cluster.ConfirmDown(3);
        Upgrade(cluster, isFromDisk: false, 1, 2);
        cluster.KeeperActionLog.Clear();

        cluster[3].Start();
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(5);

        Assert.Equal("db@1 running", cluster.ResourceStatesText);
        Assert.Empty(cluster.KeeperActionLog);
    }

    /// <summary>Upgrades the members either within their view, or while all of them are powered off.</summary>
    private static void Upgrade(FailoverTestCluster cluster, bool isFromDisk, params int[] members)
    {
        if (isFromDisk)
        {
            cluster.FormViews();
            foreach (var id in members) cluster[id].Start();
        }

        cluster.UpgradeTo(ProtocolVersions.V4);
        if (isFromDisk) cluster.FormViews(members);
        cluster.RunForSeconds(2);
    }
}
