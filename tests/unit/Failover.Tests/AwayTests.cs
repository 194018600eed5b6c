namespace Membership.Failover.Tests;

/// <summary>Tests that a node's resources keep running while its daemon restarts. Each <see cref="Machine"/> throws if it starts a resource that another node still holds.</summary>
public sealed class AwayTests
{
    private static readonly TimeSpan Time = TimeSpan.FromSeconds(10);

    [Theory]
    [InlineData("")]
    [InlineData(" exclusive")]
    public void What_runs_goes_on_until_the_next_daemon_has_it(string words)
    {
        var cluster = OnTwo(words);
        Assert.Equal(words.Length > 0, cluster[2].Failover.HoldsExclusive);
        Assert.True(cluster[2].Keep(Time));
        Restart(cluster);

        cluster.Run(8);
        Assert.Equal("db@2 running", cluster.Resources);
        Assert.Equal("it goes on on node 2, whose daemon is being started anew", cluster[1].Failover.State.Resources[0].Reason);
        Assert.False(cluster[1].Failover.State.Resources[0].NeedsOperator);
        cluster.Views([1, 2, 3]);
        cluster.Run(1);
        cluster[2].KeeperAnswers();
        cluster.Run(20);

        Assert.Equal("db@2 running", cluster.Resources);
        Assert.Empty(cluster.Log);
    }

    [Theory]
    [InlineData("", "db@1 running")]
    [InlineData(" exclusive", "db blocked: it was on node 2, which is gone and must not run it at the same time; it starts when that node is back, or when an operator confirms that it is down")]
    public void A_daemon_that_does_not_come_back_is_waited_for_until_its_time_is_over(string words, string then)
    {
        var cluster = OnTwo(words);
        Assert.True(cluster[2].Keep(Time));
        Restart(cluster);

        cluster.Run(11.9);
        Assert.Empty(cluster.Log);
        cluster.Run(0.2);

        Assert.Equal(then, cluster.Resources);
    }

    [Fact]
    public void What_the_others_do_not_know_of_gets_no_time()
    {
        var cluster = OnTwo("");
        cluster[2].RestartDaemon();
        cluster.Views([1, 2, 3]);
        cluster.Run(0.1);

        Assert.False(cluster[2].Keep(Time));   // its keeper still runs db but has not reported yet
    }

    [Fact]
    public void Who_starts_from_disk_meanwhile_knows_it_too()
    {
        var cluster = OnTwo("");
        Assert.True(cluster[2].Keep(Time));
        Restart(cluster);
        cluster.Views();
        cluster[1].Start();
        cluster[3].Start();

        cluster.Views([1, 3]);
        cluster.Run(8);
        Assert.Empty(cluster.Log);
        cluster.Run(5);

        Assert.Equal("db@1 running", cluster.Resources);
    }

    [Fact]
    public void The_keeper_gets_no_time_that_others_may_forget()
    {
        var cluster = OnTwo("");
        cluster[1].HasSilentDisk = cluster[3].HasSilentDisk = true;
        Assert.False(cluster[2].Keep(Time));

        Assert.False(new Cluster(1, "db", rules: 0)[1].Keep(Time));
    }

    [Fact]
    public void Where_an_absent_node_may_act_alone_all_is_given_back()
    {
        var pair = new Cluster(2, "db", alone: 2);
        pair.Views([1], [2]);
        pair.Run(2);

        Assert.False(pair[1].Keep(Time));
    }

    [Fact]
    public void A_view_that_begins_before_the_daemon_has_ended_knows_it_too()
    {
        var cluster = OnTwo("");
        Assert.True(cluster[2].Keep(Time));
        cluster.Views([1, 2]);
        Assert.True(cluster[2].Failover.IsAwayKnown);
        Restart(cluster);

        cluster.Run(8);

        Assert.Empty(cluster.Log);
    }

    [Fact]
    public void What_an_operator_holds_stays_where_it_is_when_all_else_is_given_back()
    {
        var cluster = Cluster.Formed(3, "db prefer=2; web prefer=2");
        cluster.Act("db", ResourceAction.Hold);
        cluster[2].Leave();
        cluster.Run(0.1);
        Assert.True(cluster[2].Failover.HasGivenBack);
        Assert.True(cluster[2].Keep(null));
        Restart(cluster);
        cluster.Run(100);
        Assert.Equal(["2 stops web", "1 starts web"], cluster.Log);

        cluster.Act("db", ResourceAction.Release);
        Assert.StartsWith("db blocked: it was on node 2, which is gone", cluster.Resources, StringComparison.Ordinal);
        cluster.Views([1, 2, 3]);
        cluster[2].KeeperAnswers();
        cluster.Run(2);

        Assert.StartsWith("db@2 running", cluster.Resources, StringComparison.Ordinal);
        Assert.True(cluster[2].Keeps("db"));
    }

    [Fact]
    public void Who_is_back_and_lost_again_is_waited_for_no_longer_than_any_other()
    {
        var cluster = OnTwo("");
        Assert.True(cluster[2].Keep(Time));
        Restart(cluster);
        cluster[2].KeeperAnswers();
        cluster.Views([1, 2, 3]);
        cluster.Run(1);

        cluster.Views([1, 3]);
        cluster.Run(5);

        Assert.Equal("db@1 running", cluster.Resources);
    }

    [Fact]
    public void What_an_operator_has_moved_stays_there_while_the_daemon_is_started_anew()
    {
        var cluster = Cluster.Formed(3, "web prefer=1 failback=always");
        cluster.Act("web", ResourceAction.Move, 2);
        cluster.Run(1);
        cluster.Log.Clear();
        Assert.True(cluster[2].Keep(Time));
        Restart(cluster);
        cluster.Run(2);
        cluster.Views([1, 2, 3]);
        cluster[2].KeeperAnswers();
        cluster.Run(2);

        Assert.Equal("web@2 running", cluster.Resources);
        Assert.Empty(cluster.Log);
    }

    [Fact]
    public void Settings_that_changed_while_no_daemon_was_there_reach_what_went_on()
    {
        var cluster = Cluster.Formed(1, "web");
        Assert.True(cluster[1].Keep(Time));
        cluster[1].Resources = SpecLine.Parse("web type=systemd");

        cluster[1].RestartDaemon();
        cluster.Views([1]);
        cluster[1].KeeperAnswers();
        cluster.Run(2);

        Assert.Equal(["1 stops web", "1 starts web"], cluster.Log);
    }

    private static Cluster OnTwo(string words)
    {
        var cluster = Cluster.Formed(3, $"db prefer=2{words}");
        Assert.Equal("db@2 running", cluster.Resources);
        return cluster;
    }

    /// <summary>Makes the daemon of node 2 leave the ring and restart, without rejoining yet.</summary>
    private static void Restart(Cluster cluster)
    {
        cluster[2].RestartDaemon();
        cluster.Views([1, 3]);
    }

    [Fact]
    public void A_daemon_that_is_lost_just_as_it_comes_back_is_waited_for_as_long_as_its_keeper_goes_on()
    {
        var cluster = OnTwo("");
        Assert.True(cluster[2].Keep(Time));
        Restart(cluster);
        cluster[2].KeeperAnswers();
        cluster.Part([1, 2, 3]);
        cluster.Install();
        cluster[1].Companions = cluster[3].Companions = [cluster[1], cluster[3]];   // nodes 1 and 3 receive node 2's keeper report, but node 2 receives nothing from them
        cluster.Settle();
        Assert.Equal("db@2 running", cluster.Resources);

        cluster.Views([1, 3]);
        cluster.Run(9);
        Assert.Empty(cluster.Log);
        cluster.Run(5);

        Assert.Equal("db@1 running", cluster.Resources);
    }

    [Fact]
    public void A_keeper_that_is_lost_as_soon_as_it_has_told_the_next_daemon_what_it_has_keeps_no_longer_lease()
    {
        var cluster = Cluster.Formed(3, "db only=1,2 prefer=2");
        Assert.True(cluster[2].Keep(TimeSpan.FromSeconds(12)));
        cluster[2].RestartDaemon();
        cluster[2].KeeperAnswers();
        cluster[2].Failover.OnKeeperLost();
        cluster.Views([1, 2, 3]);
        cluster.Run(0.5);

        cluster[2].RestartDaemon();   // the keeper has not reported to this daemon
        cluster.Views([1, 2, 3]);
        cluster.Run(3);

        Assert.Equal("db@1 running", cluster.Resources);
    }
}
