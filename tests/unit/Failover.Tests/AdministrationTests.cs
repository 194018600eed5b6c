using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Tests;

/// <summary>Tests the changes and commands that must leave a running service alone.</summary>
public sealed class AdministrationTests
{
    private const string Database = "db exclusive unit=db prefer=1";

    [Fact]
    public void New_check_reaches_the_keeper_without_a_restart()
    {
        var cluster = new FailoverTestCluster(3, Database);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);
        cluster.KeeperActionLog.Clear();

        cluster.ReloadResources($"{Database} check=5");

        Assert.Empty(cluster.KeeperActionLog);
        Assert.Equal(cluster.StatusOf("db").Spec.Settings, cluster[1].ChangedChecks.GetValueOrDefault("db"));
    }

    [Fact]
    public void Run_with_outdated_settings_keeps_its_checks()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Database);
        cluster.ActOnResource("db", ResourceAction.Hold);

        cluster.ReloadResources("db exclusive unit=other prefer=1");
        cluster.ReloadResources("db exclusive unit=other prefer=1 check=5");
        cluster.ActOnResource("db", ResourceAction.Release);

        Assert.Empty(cluster[1].ChangedChecks);
        Assert.Equal("1 stops db, 1 starts db", string.Join(", ", cluster.KeeperActionLog));
    }

    [Fact]
    public void Anonymized_settings_still_tell_a_new_check_from_a_new_service()
    {
        string[] settings = ["""{"unit":"a"}""", """{"unit":"a","check_interval_ms":5}""", """{"unit":"b"}"""];

        var keys = Array.ConvertAll(settings, each =>
        {
            var writer = new StateWriter { MapText = text => $"anonymous {text}" };
            ResourceSpecCodec.Write(writer, new ResourceSpec("db", "systemd", each));
            var reader = new StateReader(writer.ToArray());
            return ResourceSpecCodec.Read(ref reader).GetServiceKey();
        });

        Assert.Equal(keys[0], keys[1]);
        Assert.NotEqual(keys[0], keys[2]);
    }

    [Fact]
    public void Command_stops_only_the_unmanaged_copy_on_its_node()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db unit=db prefer=1");
        cluster[2].StartByHand("db");
        cluster[3].StartByHand("db");
        cluster.RunForSeconds(12);

        cluster.ActOnResource("db", ResourceAction.StopUnmanaged, 1);
        cluster.ActOnResource("db", ResourceAction.StopUnmanaged, 2);
        cluster.RunForSeconds(2);

        Assert.Equal([new NodeId(3)], cluster.StatusOf("db").UnmanagedOn);
        Assert.Empty(cluster.KeeperActionLog);
    }

    [Fact]
    public void Unmanaged_copy_of_a_blocked_follower_is_shown()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "data; db unit=db with=data");
        cluster.ActOnResource("data", ResourceAction.Stop);

        cluster[3].StartByHand("db");
        cluster.RunForSeconds(12);

        Assert.Equal([new NodeId(3)], cluster.StatusOf("db").UnmanagedOn);
    }

    [Fact]
    public void Move_outlasts_an_absence_without_a_failover()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"{Database} failback=always");
        cluster.ActOnResource("db", ResourceAction.Move, 3);

        cluster.FormViews([1, 2], [3]);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(5);
        Assert.Equal(new NodeId(3), cluster.StatusOf("db").Owner);

        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(5);
        cluster.ConfirmDown(3);
        Assert.Equal((new NodeId(1), null), (cluster.StatusOf("db").Owner, cluster.StatusOf("db").MovedTo));
    }

    [Theory]
    [InlineData("db with=data", "db")]
    [InlineData("ip with=data; db with=ip", "ip; db with=ip")]
    public void Pin_outlasts_its_constraint_until_the_release(string before, string after)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"data prefer=1; {before}");
        cluster.ActOnResource("db", ResourceAction.Hold);

        cluster.ReloadResources($"data only=2; {after}");
        Assert.Equal("db", cluster.StatusOf("data").PinnedBy);
        Assert.Empty(cluster.KeeperActionLog);

        cluster.ActOnResource("db", ResourceAction.Release);
        Assert.Equal("1 stops data, 2 starts data", string.Join(", ", cluster.KeeperActionLog));
    }
}
