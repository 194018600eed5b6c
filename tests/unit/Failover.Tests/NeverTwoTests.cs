using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Scenarios in which a second node could start an exclusive resource; each <see cref="Machine"/> throws if one does. The non-exclusive variants check that the service recovers automatically.</summary>
public sealed class NeverTwoTests
{
    /// <summary>Creates a cluster in which db runs on node 2 although it prefers node 1.</summary>
    private static Cluster OnTwo(string words)
    {
        var cluster = new Cluster(3, $"db prefer=1 {words}".Trim());
        cluster.Views([2, 3]);
        cluster.Run(2);
        cluster.Views([1, 2, 3]);
        cluster.Run(2);
        Assert.Equal("db@2 running", cluster.Resources);
        cluster.Log.Clear();
        return cluster;
    }

    [Theory]
    [InlineData("", true)]
    [InlineData("", false)]
    [InlineData("exclusive", true)]
    [InlineData("exclusive", false)]
    public void A_daemon_that_is_restarted_within_the_lease_goes_on_with_what_its_keeper_has(string words, bool isNoticed)
    {
        var cluster = OnTwo(words);
        cluster[2].SlowToStop.Add("db");
        cluster[2].RestartDaemon();
        if (isNoticed) cluster.Views([1, 3]);
        cluster.Run(0.3);
        cluster.Views([1, 2, 3]);
        cluster.Run(0.2);

        cluster[2].KeeperAnswers();
        cluster.Run(3);

        Assert.Equal("db@2 running", cluster.Resources);
        Assert.Empty(cluster.Log);
    }

    [Fact]
    public void What_a_keeper_had_under_an_earlier_daemon_ends_in_time_unless_all_know_of_it()
    {
        var cluster = OnTwo("");
        cluster[2].RestartDaemon();
        cluster.Views([1, 3], [2]);
        cluster.Run(0.5);
        cluster[2].KeeperAnswers();   // no other node receives the report
        cluster.Run(0.4);

        Assert.False(cluster[2].HasProcess("db"));
        cluster.Run(0.2);
        Assert.Equal("db@1 running", cluster.Resources);
    }

    [Fact]
    public void By_the_first_rules_an_earlier_lease_is_not_renewed_for_what_the_others_do_not_know()
    {
        var cluster = new Cluster(3, "db prefer=1", rules: 0);
        cluster.Views([2, 3]);
        cluster.Run(2);
        cluster.Views([1, 2, 3]);
        cluster[2].SlowToStop.Add("db");
        cluster[2].RestartDaemon();
        cluster.Views([1, 2, 3]);
        cluster.Run(0.2);
        cluster[2].KeeperAnswers();
        cluster.Run(3);

        Assert.Equal("db@1 running", cluster.Resources);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_exclusive_resource_waits_for_the_word_of_a_keeper_that_is_silent(bool isNoticed)
    {
        var cluster = OnTwo("exclusive");
        cluster[2].HasFrozenKeeper = true;
        cluster[2].RestartDaemon();
        if (isNoticed) cluster.Views([1, 3]);
        cluster.Views([1, 2, 3]);
        cluster.Run(5);
        cluster[2].KeeperIsGone();
        cluster.Run(5);
        Assert.Equal(
            "db blocked: it was on node 2, whose keeper does not answer, so nobody knows whether it still runs there; it starts when that keeper answers, or when that machine is switched off and an operator confirms that it is down",
            cluster.Resources);

        cluster.ConfirmDown(2);   // has no effect, because node 2 is a member
        Assert.StartsWith("db blocked", cluster.Resources, StringComparison.Ordinal);
        cluster[2].HasFrozenKeeper = false;
        cluster[2].KeeperAnswers();
        cluster.Run(0.1);
        Assert.EndsWith("running", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void A_machine_with_a_silent_keeper_is_switched_off_and_its_exclusive_resource_starts_after_one_word()
    {
        var cluster = OnTwo("exclusive");
        cluster[2].HasFrozenKeeper = true;
        cluster[2].RestartDaemon();
        cluster.Views([1, 2, 3]);
        cluster.Run(5);
        cluster[2].Start();
        cluster.Views([1, 3]);
        cluster.Run(2);
        Assert.StartsWith("db blocked: it was on node 2, which is gone", cluster.Resources, StringComparison.Ordinal);

        cluster.ConfirmDown(2);
        cluster.Run(0.1);

        Assert.Equal("db@1 running", cluster.Resources);
    }

    [Fact]
    public void Who_alone_heard_in_time_that_the_view_is_clear_starts_nothing_exclusive()
    {
        var cluster = new Cluster(3, "db prefer=2 exclusive");
        cluster.Views([1, 2, 3]);
        BreakAtTheLastWord(cluster, static cluster => cluster[1].Replication.NextDeadline <= cluster.Now + TimeSpan.FromMilliseconds(10));

        cluster[2].HasFrozenKeeper = true;   // node 2 only appears to be dead
        cluster.Run(5);

        Assert.StartsWith("db ", cluster.Resources, StringComparison.Ordinal);
        Assert.False(cluster[2].HasProcess("db"));
    }

    /// <summary>Delivers the last of three lease-expiry confirmations as safe on node 2 only. The ring breaks before the other nodes know that all have received it, so they deliver it in the transitional view.</summary>
    private static void BreakAtTheLastWord(Cluster cluster, Func<Cluster, bool> isNext)
    {
        while (!isNext(cluster)) cluster.Run(0.01);
        cluster.Rotate();
        cluster[1].Step();
        cluster[2].Step();
        cluster[3].Companions = [cluster[2]];
        cluster[3].Step();
        var last = cluster[3].LastSaid;
        cluster[2].Companions = [cluster[2]];
        while (cluster[2].Step())
        {
            // Node 2's later messages reach no other node.
        }

        cluster.Part([1, 3]);
        foreach (var id in new[] { 1, 3 }) cluster[id].HearLate(cluster[3], last);
        cluster.Install();
        cluster.Settle();
    }

    [Fact]
    public void An_exclusive_resource_starts_when_another_disk_has_its_owner()
    {
        var cluster = Cluster.Formed(3, "db prefer=2 exclusive; web with=db exclusive");
        Assert.Equal("db@2 running; web@2 running", cluster.Resources);
        cluster.Act("db", ResourceAction.Stop);
        cluster[1].HasSilentDisk = true;   // a single hung disk does not block the start
        cluster.Act("db", ResourceAction.Start);
        Assert.Equal("db@2 running; web@2 running", cluster.Resources);

        cluster.Act("db", ResourceAction.Stop);
        cluster[3].HasSilentDisk = true;
        cluster.Act("db", ResourceAction.Start);

        Assert.Equal("db@2 starting; web blocked: it starts after db, which does not run on node 2 yet", cluster.Resources);
        Assert.Equal("it starts when the disk of node 1 or node 3 has noted where it runs; if that disk does not answer, stop the daemon there", cluster[1].Failover.State.Resources[0].Reason);
        cluster.Views([2, 3]);   // the daemon of node 1 is stopped
        cluster[3].HasSilentDisk = false;
        cluster[3].Start();
        cluster.Views([2, 3]);
        cluster.Run(2);
        Assert.Equal("db@2 running; web@2 running", cluster.Resources);
    }

    [Fact]
    public void A_word_that_was_given_up_has_no_effect_later()
    {
        var cluster = Cluster.Formed(3, "db prefer=3 exclusive");
        cluster.Views([1, 2]);   // node 3 is powered off
        cluster.Run(2);
        cluster.Part([1], [2]);  // node 1's view ends just as the operator submits the command there
        var word = cluster[1].Operate(new Operation.ConfirmDown(new NodeId(3)));
        cluster.Install();
        cluster.Run(30);
        cluster[1].Replication.Withdraw(word);

        cluster.Views([1, 2]);
        cluster.Run(2);

        Assert.StartsWith("db blocked", cluster.Resources, StringComparison.Ordinal);
        Assert.DoesNotContain(word, cluster[1].Told);
    }

    [Fact]
    public void A_word_about_a_machine_is_void_once_that_machine_was_back()
    {
        var cluster = Cluster.Formed(3, "db prefer=3 exclusive");
        cluster.Views([1, 2]);
        cluster.Run(2);
        cluster.Part([1], [2]);
        cluster[1].Operate(new Operation.ConfirmDown(new NodeId(3)));
        cluster.Install();
        cluster.Run(60);

        cluster[3].Start();      // repaired and powered on
        cluster.Views([1], [2, 3]);
        cluster.Run(5);
        Assert.True(cluster[3].HasProcess("db"));

        cluster[3].HasFrozenKeeper = true;   // now node 3 only appears to be dead, and no operator has confirmed this absence
        cluster.Views([1, 2], [3]);
        cluster.Run(5);
        Assert.StartsWith("db blocked: it was on node 3", cluster.Resources, StringComparison.Ordinal);

        cluster[3].Start();
        cluster.Views([1, 2]);
        cluster.ConfirmDown(3);
        cluster.Run(2);
        Assert.Equal("db@1 running", cluster.Resources);   // a confirmation for the current absence is accepted
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Of_two_machines_one_that_was_off_does_not_go_by_what_was_said_before(bool isAsked)
    {
        var cluster = new Cluster(2, "db prefer=1 exclusive", alone: 2);
        cluster.Views([1, 2]);
        cluster.Run(2);
        Assert.Equal("db@1 running", cluster.Resources);
        cluster.Views([2]);      // node 1 loses power
        cluster.Run(2);
        if (isAsked) cluster.ConfirmDown(1);
        cluster.Run(2);

        cluster[1].Start();      // node 2 is powered off, then node 1 is powered on
        cluster.Views([1]);
        cluster.Run(2);
        cluster.ConfirmDown(2);
        cluster.Run(2);
        Assert.Equal("db@1 running", cluster.Resources);

        cluster[2].Start();      // node 2 is powered on with its network still disconnected
        cluster.Views([1], [2]);
        cluster.Run(10);

        Assert.True(cluster[1].HasProcess("db"));
        Assert.StartsWith(isAsked ? "node 1 can act alone and may have it; it starts when" : "it was on node 1, which is gone", cluster[2].Failover.State.Resources[0].Reason, StringComparison.Ordinal);
        Assert.Equal((new NodeId(1), true), (cluster[2].Failover.State.Resources[0].LostWith, cluster[2].Failover.State.Resources[0].NeedsOperator));
        Assert.Equal([new NodeId(1)], cluster[2].Failover.State.Awaited.Select(static absence => absence.Node));

        cluster.Views([1, 2]);
        cluster.Run(2);
        Assert.Equal("db@1 running", cluster.Resources);
    }

    [Fact]
    public void What_is_taken_out_of_the_file_and_put_back_waits_for_the_same_machine()
    {
        var cluster = Cluster.Formed(3, "db prefer=3 exclusive; web");
        cluster[3].HasFrozenKeeper = true;
        cluster.Views([1, 2]);
        cluster.Run(5);
        Read(cluster, "web", 1, 2);
        Assert.Contains("db stopped: the configuration does not have it any more; it was on node 3, which is gone", cluster.Resources, StringComparison.Ordinal);
        foreach (var id in new[] { 1, 2 }) cluster[id].Start();   // the wait must also survive a restart from disk
        cluster.Views([1, 2]);
        cluster.Run(2);

        Read(cluster, "db prefer=3 exclusive; web", 1, 2);
        cluster.Run(2);

        Assert.StartsWith("db blocked: it was on node 3, which is gone", cluster.Resources, StringComparison.Ordinal);
        cluster[3].Start();
        cluster.ConfirmDown(3);
        Assert.StartsWith("db@1 running", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void What_is_removed_is_forgotten_when_its_machine_is_certainly_down()
    {
        var cluster = Cluster.Formed(3, "db prefer=3 exclusive; web");
        cluster.Views([1, 2]);
        cluster.Run(2);
        Read(cluster, "web", 1, 2);

        cluster.ConfirmDown(3);

        Assert.Equal("web@1 running", cluster.Resources);
    }

    [Fact]
    public void An_exclusive_resource_with_another_name_waits_until_the_old_one_has_ended()
    {
        var cluster = Cluster.Formed(3, "db prefer=1 exclusive; web");
        cluster[1].SlowToStop.Add("db");
        Read(cluster, "data prefer=2 exclusive; web", 1, 2, 3);
        Assert.Contains("data blocked: db, which the configuration does not have any more, may be the same under another name: it has not ended on node 1 yet", cluster.Resources, StringComparison.Ordinal);

        cluster[1].HasFrozenKeeper = true;
        cluster.Views([2, 3]);
        cluster.Run(2);
        Assert.Contains("data blocked: db, which the configuration does not have any more, may be the same under another name: it was on node 1, which is gone", cluster.Resources, StringComparison.Ordinal);

        cluster[1].Start();
        cluster.Views([1, 2, 3]);
        cluster.Run(2);
        Assert.Contains("data@2 running", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void Work_of_programs_has_its_name_and_replaces_nothing()
    {
        var cluster = Cluster.Formed(2, "db prefer=1 exclusive type=consumer");
        cluster[1].SlowToStop.Add("db");

        Read(cluster, "data prefer=2 exclusive type=consumer", 1, 2);

        Assert.Contains("data@2 running", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void When_all_disks_are_lost_and_the_keepers_are_not_everything_goes_on()
    {
        var cluster = Cluster.Formed(3, "db prefer=2 exclusive; web prefer=1");
        for (var i = 0; i < 3; i++) cluster.Views([1, 2, 3]);
        cluster.Act("web", ResourceAction.Stop);
        foreach (var machine in cluster.Machines)
        {
            machine.LoseDisk();
            machine.RestartDaemon();
        }

        cluster.Rings = 0;   // ring sequences start over
        cluster.Views([1, 2, 3]);
        foreach (var machine in cluster.Machines) machine.KeeperAnswers();
        cluster.Run(2);
        Assert.Equal("db@2 running; web@1 running", cluster.Resources);

        cluster.Standby(2);
        cluster.Standby(2, isOn: false);
        cluster.Act("db", ResourceAction.Move, 2);
        cluster.Run(2);
        Assert.Equal("db@2 running; web@1 running", cluster.Resources);
    }

    [Fact]
    public void Where_nobody_here_may_know_who_acted_last_an_exclusive_resource_waits_for_that_machine()
    {
        var cluster = Cluster.Formed(3, "db prefer=1 exclusive; log only=1,2 exclusive; web");
        foreach (var machine in cluster.Machines) machine.Start();
        var rules = cluster.Rules;
        cluster.Rules = state => rules(state) with { MayHaveActed = [new NodeId(3)] };
        cluster.Views([1, 2]);
        cluster.Run(2);

        Assert.StartsWith("db blocked: it was on node 3, which is gone", cluster.Resources, StringComparison.Ordinal);
        Assert.All(cluster[1].Failover.State.Resources.Skip(1), static resource => Assert.Equal(ResourceState.Running, resource.State));
        cluster.ConfirmDown(3);
        Assert.StartsWith("db@1 running", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void A_keeper_that_is_away_gets_its_orders_after_it_has_said_what_it_has()
    {
        var cluster = Cluster.Formed(3, "db only=2");
        cluster.Act("db", ResourceAction.Stop);
        cluster.Log.Clear();

        cluster[2].Failover.OnKeeperLost();
        cluster.Act("db", ResourceAction.Start);
        cluster.Run(1);
        Assert.Empty(cluster.Log);
        cluster[2].KeeperAnswers();
        cluster.Run(0.1);

        Assert.Equal(["2 starts db"], cluster.Log);
        Assert.Equal("db@2 running", cluster.Resources);
    }

    [Fact]
    public void Of_two_machines_one_waits_for_what_the_other_had_alone_and_has_forgotten()
    {
        var cluster = new Cluster(2, "db prefer=1", alone: 2);
        cluster.Views([1, 2]);
        cluster.Run(2);
        cluster.Views([1], [2]);
        cluster.Run(0.9);
        cluster[1].RestartDaemon();   // its keeper keeps db for one lease and has not reported yet
        cluster.Views([1, 2]);
        cluster.Run(0.3);
        Assert.Equal("db blocked: a node that is gone may still hold it for a moment", cluster.Resources);

        cluster.Run(0.8);
        Assert.Equal("db@2 running", cluster.Resources);
    }

    [Fact]
    public void So_it_is_when_other_terms_come_into_force_as_they_meet()
    {
        var cluster = new Cluster(2, "db prefer=1", alone: 2);
        cluster.Views([1, 2]);
        cluster.Run(2);
        cluster.Views([1], [2]);
        cluster.Run(0.9);
        cluster[1].RestartDaemon();
        var rules = cluster.Rules;
        cluster.Rules = state => rules(state) with { IsProtocolUpgradePending = true };   // quorum has not finished the change yet
        cluster.Views([1, 2]);

        cluster.Rules = state => rules(state) with { QuorateAlone = [], Flags = [] };
        cluster.JudgeAll();
        cluster.Run(0.3);

        Assert.Equal("db blocked: a node that is gone may still hold it for a moment", cluster.Resources);
    }

    [Theory]
    [InlineData("")]
    [InlineData("exclusive")]
    public void Two_machines_start_nothing_by_the_last_words_of_a_view_that_each_hears_alone(string word)
    {
        var cluster = new Cluster(2, $"db {word}".Trim(), alone: 2);
        cluster.Views([1, 2]);
        cluster.Run(2);
        cluster.Act("db", ResourceAction.Stop);
        cluster.Log.Clear();
        foreach (var machine in cluster.Machines)
        {
            machine.Operate(new Operation.Act("db", ResourceAction.Move, machine.Id));
            machine.Operate(new Operation.Act("db", ResourceAction.Start, default));
        }

        cluster.Part([1], [2]);
        cluster.Settle();
        cluster.Install();
        cluster.Run(3);
        Assert.Empty(cluster.Log);

        cluster.Views([1, 2]);
        cluster.Run(2);
        Assert.EndsWith("running", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void What_was_given_by_the_first_rules_starts_though_newer_ones_come_before_that()
    {
        var cluster = Cluster.Formed(3, "ip prefer=1; db prefer=1 with=ip exclusive", rules: 0);
        cluster.Act("db", ResourceAction.Stop);
        cluster[1].Failover.OnKeeperLost();
        cluster.Act("db", ResourceAction.Start);

        cluster.Rules = static state => state with { ProtocolVersion = 1 };
        cluster.JudgeAll();
        cluster.Settle();
        cluster[1].KeeperAnswers();
        cluster.Run(0.1);

        Assert.Equal("ip@1 running; db@1 running", cluster.Resources);
    }

    [Fact]
    public void What_the_survivor_of_a_pair_has_goes_on_when_its_daemon_is_restarted_though_the_witness_knows_nothing()
    {
        var cluster = Cluster.Formed(3, "db prefer=2 exclusive");
        var rules = cluster.Rules;
        cluster.Rules = state => rules(state) with { MayHaveActed = [new NodeId(1)] };
        cluster.Views([2, 3]);
        cluster.Run(2);
        cluster.Log.Clear();
        cluster[2].RestartDaemon();
        cluster.Views([2, 3]);
        cluster.Run(0.1);

        cluster[2].KeeperAnswers();
        cluster.Run(2);

        Assert.Equal("db@2 running", cluster.Resources);
        Assert.Empty(cluster.Log);
    }

    [Fact]
    public void A_daemon_that_goes_on_with_all_its_keeper_has_may_say_the_word_again()
    {
        var cluster = new Cluster(2, "db prefer=1 exclusive; web prefer=2", alone: 2);
        cluster.Views([1, 2]);
        cluster.Run(2);
        cluster.Views([2]);
        cluster.Run(2);
        cluster.ConfirmDown(1);
        cluster.Run(2);
        var word = Assert.Single(cluster[2].Failover.State.Confirmed);

        cluster[2].RestartDaemon();
        cluster[2].KeeperAnswers();
        cluster.Views([2]);
        cluster.Run(2);
        Assert.False(cluster[2].Failover.State.IsClear);
        cluster.Operate(new Operation.ConfirmAbsence(word.Node, word.Since, false));
        cluster.Run(2);
        Assert.True(cluster[2].Failover.State.IsClear);
        Assert.Equal("db@2 running; web@2 running", cluster.Resources);

        cluster[1].Start();
        cluster.Views([1, 2]);
        cluster.Views([2]);
        cluster.Operate(new Operation.ConfirmAbsence(word.Node, word.Since, false));
        cluster.Run(2);
        Assert.False(cluster[2].Failover.State.IsClear);   // the old confirmation is stale, because node 1 rejoined meanwhile
    }

    private static void Read(Cluster cluster, string section, params int[] nodes)
    {
        foreach (var id in nodes)
        {
            cluster[id].Resources = SpecLine.Parse(section);
            cluster[id].ReadSection(section);
        }

        cluster.Settle();
    }

    [Fact]
    public void Of_two_sides_that_meet_what_one_has_is_not_forgotten_because_its_keeper_is_silent()
    {
        var cluster = new Cluster(2, "db exclusive", alone: 2);
        cluster.Views([2]);
        cluster.Run(2);
        cluster.ConfirmDown(1);   // node 1 is powered off
        cluster.Run(2);
        Assert.Equal("db@2 running", cluster.Resources);

        cluster[2].HasFrozenKeeper = true;
        cluster[2].RestartDaemon();
        cluster[2].KeeperIsGone();
        for (var times = 0; times < 5; times++) cluster.Views([1], [2]);   // node 1 is powered on in its own partition, and its table reaches the later era
        cluster.Views([1], []);
        cluster.Views([1, 2]);
        cluster.Run(5);

        Assert.Contains("whose keeper does not answer", cluster.Resources, StringComparison.Ordinal);
    }
}
