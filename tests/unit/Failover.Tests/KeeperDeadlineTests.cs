using Membership.KeeperContract;
using Membership.Quorum;

namespace Membership.Failover.Tests;

/// <summary>Tests that every member shows the limit that the owner's keeper applies to a start or a stop.</summary>
public sealed class KeeperDeadlineTests
{
    [Fact]
    public void All_members_show_the_longer_limit_of_a_stop_also_one_that_joins_later()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db only=1");
        var number = cluster.StatusOf("db").StartNumber;
        cluster.FormViews([1, 2]);
        cluster[1].ResourcesThatIgnoreStop.Add("db");
        cluster.ActOnResource("db", ResourceAction.Stop);

        Report(cluster, new KeeperEvent.TimeLeft("db", number, IsStop: true, 900_000));
        cluster.RunForSeconds(100);
        Assert.All([1, 2], id => Assert.InRange(GetSecondsLeft(cluster, id, WaitStep.Stop), 805, 810));

        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(10);
        Assert.All([1, 2, 3], id => Assert.InRange(GetSecondsLeft(cluster, id, WaitStep.Stop), 795, 800));
    }

    [Fact]
    public void Limit_of_a_start_reaches_all_members()
    {
        var cluster = CreateWithHangingStart();
        var sentBytes = cluster[1].SentBytes;

        Report(cluster, new KeeperEvent.TimeLeft("db", cluster.StatusOf("db").StartNumber, IsStop: false, 900_000));

        Assert.True(cluster[1].SentBytes > sentBytes);
        Assert.All([1, 2], id => Assert.InRange(GetSecondsLeft(cluster, id, WaitStep.Start), 900, 903));
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(1, false)]
    public void Limit_of_another_step_or_run_does_not_apply(uint offset, bool isStop)
    {
        var cluster = CreateWithHangingStart();

        Report(cluster, new KeeperEvent.TimeLeft("db", cluster.StatusOf("db").StartNumber + offset, isStop, 900_000));

        Assert.InRange(GetSecondsLeft(cluster, 2, WaitStep.Start), 55, 63);
    }

    [Fact]
    public void Limit_of_a_finished_start_does_not_apply_to_a_later_restart()
    {
        var cluster = CreateWithHangingStart();
        Report(cluster, new KeeperEvent.TimeLeft("db", cluster.StatusOf("db").StartNumber, IsStop: false, 900_000));
        cluster[1].ReportResourceRecovered("db");
        cluster.RunForSeconds(1);
        cluster.FormViews([1, 2]);

        cluster[1].ReportTrouble("db", Trouble.Starting, "restarts");
        cluster.RunForSeconds(1);

        Assert.InRange(GetSecondsLeft(cluster, 2, WaitStep.Start), 55, 63);
    }

    private static FailoverTestCluster CreateWithHangingStart()
    {
        var cluster = new FailoverTestCluster(2, "db only=1");
        cluster[1].ResourcesThatHangOnStart.Add("db");
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(5);
        return cluster;
    }

    private static void Report(FailoverTestCluster cluster, KeeperEvent.TimeLeft report)
    {
        cluster[1].Failover.OnKeeperEvent(report, cluster[1]);
        cluster[1].Failover.Settle(cluster.Now, cluster[1]);
        cluster.Settle();
    }

    private static double GetSecondsLeft(FailoverTestCluster cluster, int node, WaitStep step)
    {
        var until = Assert.IsType<Outlook.Until>(Assert.Single(cluster[node].Failover.State.Resources).Outlook);
        Assert.Equal(step, until.Wait.Step);
        return (until.Deadline - cluster.Now).TotalSeconds;
    }
}
