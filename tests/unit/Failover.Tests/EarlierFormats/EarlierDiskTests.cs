using System.Globalization;
using Membership.Links;
using Membership.Replication;

namespace Membership.Failover.Tests.EarlierFormats;

/// <summary>
/// Starts clusters from records of protocol versions 0 to 3. Each line of Disks.txt has a history, a version, a node and the record that
/// commit f49aff1 wrote for it.
/// </summary>
public sealed class EarlierDiskTests
{
    private const string DbOnNode3 = "db type=script exclusive prefer=3";

    public static TheoryData<int> Versions => [0, 1, 2, 3];

    [Theory]
    [MemberData(nameof(Versions))]
    public void Operator_settings_survive_the_upgrade(int version)
    {
        var cluster = Start("settings", version, "moved; stopped; held", 1, 2, 3);

        Assert.Equal([new NodeId(1)], cluster[2].Failover.State.Standby);
        Assert.Equal((new NodeId(3), new NodeId(3)), (cluster.StatusOf("moved").MovedTo, cluster.StatusOf("moved").Owner));
        Assert.True(cluster.StatusOf("stopped").IsStopped);
        Assert.True(cluster.StatusOf("held").IsHeld);
    }

    [Theory]
    [MemberData(nameof(Versions))]
    public void Exclusive_resource_still_waits_for_its_lost_owner_after_the_upgrade(int version)
    {
        var cluster = Start("lost-owner", version, DbOnNode3, 1, 2);

        cluster.AssertBlocked("db", ReasonCodes.LostGrant);
        cluster.ConfirmDown(3);

        Assert.Equal("db@1 running", cluster.ResourceStatesText);
    }

    [Theory]
    [MemberData(nameof(Versions))]
    public void Node_that_was_down_at_the_upgrade_does_not_bring_its_old_grant_back(int version)
    {
        var cluster = Start("lost-owner", version, DbOnNode3, 1, 2);
        cluster.ConfirmDown(3);
        cluster.KeeperActionLog.Clear();

        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(5);

        Assert.Equal("db@1 running", cluster.ResourceStatesText);
        Assert.Empty(cluster.KeeperActionLog);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Restart_lease_is_honored_after_the_upgrade(int version)
    {
        var cluster = Start("restart-lease", version, "web prefer=3", 1, 2);

        cluster.RunForSeconds(7);
        Assert.Equal("web@3 running", cluster.ResourceStatesText);
        cluster.RunForSeconds(5);

        Assert.Equal("web@1 running", cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void Fencing_operation_in_progress_survives_the_upgrade(int version)
    {
        var cluster = Start("fencing", version, "db prefer=1 exclusive", 2, 3);
        cluster.FenceDevices.Configure();
        cluster.RunForSeconds(1);

        Assert.Equal(new NodeId(2), cluster[3].Failover.State.Fencing[0].Executor);
        Assert.Empty(cluster.FenceDevices.PowerCommands);
        cluster.RunForSeconds(60);

        // The operation times out, and daemons that have just started do not fence a node that they have never seen.
        Assert.Null(cluster[3].Failover.State.Fencing[0].Executor);
        cluster.AssertBlocked("db", ReasonCodes.LostGrant);
        cluster.ConfirmDown(1);
        Assert.Equal("db@2 running", cluster.ResourceStatesText);
    }

    /// <summary>Starts three nodes from their records, and forms a view of some of them.</summary>
    private static FailoverTestCluster Start(string history, int version, string resources, params int[] members)
    {
        var cluster = new FailoverTestCluster(3, resources);
        var lines = EarlierSample.ReadFields("Disks.txt").Where(fields => fields[0] == history && Parse(fields[1]) == version).ToList();
        Assert.Equal(3, lines.Count);
        foreach (var fields in lines)
        {
            var record = PersistedTableState.Decode(Convert.FromBase64String(fields[3]));
            Assert.NotNull(record);
            cluster[Parse(fields[2])].StartFrom(record);
        }

        cluster.FormViews(members);
        cluster.RunForSeconds(2);
        return cluster;
    }

    private static int Parse(string number) => int.Parse(number, CultureInfo.InvariantCulture);
}
