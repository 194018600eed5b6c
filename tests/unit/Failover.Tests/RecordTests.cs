using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests which resource state survives a restart of the whole cluster.</summary>
public sealed class RecordTests
{
    [Fact]
    public void What_operators_said_is_in_force_after_a_stop_of_all_machines()
    {
        var cluster = Cluster.Formed(3, "web prefer=1; db prefer=2; log prefer=3; mail prefer=3");
        cluster.Act("web", ResourceAction.Stop);
        cluster.Act("db", ResourceAction.Move, 3);
        cluster.Act("log", ResourceAction.Stop);
        cluster.Act("log", ResourceAction.Hold);
        cluster.Standby(1);

        RestartAll(cluster);

        Assert.Equal("web stopped: an operator stopped it; db@3 running; log stopped: an operator holds it: nothing is done to it; mail@3 running", cluster.Resources);
        Assert.Equal([new NodeId(1)], cluster[2].Failover.State.Standby);
    }

    [Fact]
    public void The_newest_word_is_in_force_although_one_machine_missed_it()
    {
        var cluster = Cluster.Formed(3, "web prefer=1");
        cluster.Act("web", ResourceAction.Stop);
        cluster.Views([2, 3]);
        cluster.Act("web", ResourceAction.Start);
        cluster.Run(2);

        RestartAll(cluster);

        Assert.Equal("web@1 running", cluster.Resources);
    }

    [Fact]
    public void A_machine_that_comes_back_takes_what_the_others_have_now()
    {
        var cluster = Cluster.Formed(3, "web prefer=1; db prefer=1 failback=always");
        cluster.Views([2, 3]);
        cluster.Run(2);

        cluster[1].Start();
        cluster.Views([1, 2, 3]);
        cluster.Run(2);

        Assert.Equal("web@2 running; db@1 running", cluster.Resources);
    }

    [Fact]
    public void What_was_on_disk_replaces_nothing_that_running_machines_know()
    {
        var cluster = new Cluster(3, "web prefer=1 restarts=0 failback=always");
        cluster[1].Broken.Add("web");
        cluster.Views([1, 2, 3]);
        cluster.Run(2);
        cluster[1].Broken.Clear();
        cluster.Standby(3);   // the last operation, so node 3's disk record has the same log position as the others' tables

        cluster[3].Start();
        cluster.Views([1, 2, 3]);
        cluster.Run(2);

        Assert.Equal("web@2 running", cluster.Resources);   // the failure on node 1 is still known
    }

    [Fact]
    public void The_section_in_force_goes_on_until_all_files_say_the_same_again()
    {
        var cluster = Cluster.Formed(3, "web prefer=1");

        cluster[2].Resources = SpecLine.Parse("web prefer=2; new");
        RestartAll(cluster);
        Assert.Equal("web@1 running", cluster.Resources);

        cluster[1].Resources = cluster[3].Resources = cluster[2].Resources;
        RestartAll(cluster);
        Assert.Equal("web@2 running; new@1 running", cluster.Resources);
    }

    [Fact]
    public void What_must_never_run_twice_waits_for_its_node_also_after_a_stop_of_the_others()
    {
        var cluster = Cluster.Formed(3, "db prefer=3 exclusive; web prefer=3");

        cluster.Views([], [3]);   // nodes 1 and 2 lose power, and node 3 keeps running alone
        foreach (var id in new[] { 1, 2 }) cluster[id].Start();
        cluster.Views([1, 2], [3]);
        cluster.Run(2);
        Assert.Contains("db blocked: it was on node 3, which is gone", cluster.Resources, StringComparison.Ordinal);

        cluster.Operate(new Operation.ConfirmDown(new NodeId(3)));
        Assert.Contains("db@1 running", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void An_operator_hears_that_it_is_done_when_it_is_on_disk()
    {
        var cluster = Cluster.Formed(1, "web");
        var done = cluster[1].Told.Count;
        cluster[1].HasSilentDisk = true;

        cluster.Act("web", ResourceAction.Stop);
        Assert.Equal("web stopped: an operator stopped it", cluster.Resources);
        Assert.Equal(done, cluster[1].Told.Count);
    }

    /// <summary>A single node that has persisted the command could be partitioned in the next moment, while the other nodes restart.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_operator_hears_that_it_is_done_when_nobody_can_go_on_without_it(bool breaksUp)
    {
        var cluster = Cluster.Formed(3, "web");
        cluster[2].HasSilentDisk = cluster[3].HasSilentDisk = true;
        var first = Stop(cluster, breaksUp);
        Assert.Equal("web stopped: an operator stopped it", cluster.Resources);
        Assert.DoesNotContain(first, cluster[1].Told);

        cluster = Cluster.Formed(3, "web");
        cluster[3].HasSilentDisk = true;
        Assert.Contains(Stop(cluster, breaksUp), cluster[1].Told);
    }

    [Fact]
    public void Of_two_machines_one_alone_starts_something_when_an_operator_confirms_that_the_other_is_down()
    {
        var cluster = new Cluster(2, "db prefer=1 exclusive", alone: 2);
        cluster.Views([1, 2]);
        cluster.Run(2);
        Assert.Equal("db@1 running", cluster.Resources);

        cluster.Views([2]);
        cluster.Run(60);
        Assert.Contains("db blocked", cluster.Resources, StringComparison.Ordinal);

        cluster.Operate(new Operation.ConfirmDown(new NodeId(1)));
        cluster.Run(0.1);
        Assert.Equal("db@2 running", cluster.Resources);
    }

    [Fact]
    public void The_word_on_the_side_that_had_the_votes_of_the_witness_last_is_in_force()
    {
        var cluster = Cluster.Formed(2, "web");
        var rings = cluster.Rings;
        cluster.Rings += 2000;   // a restarted node skips all ring sequences that may have been used
        cluster.Views([1]);
        cluster.Judge(1, isQuorate: true, grant: 1, leastEra: cluster.Rings);
        cluster.Act("web", ResourceAction.Stop);
        cluster.Rings = rings + 1;
        cluster.Views([2]);
        cluster.Judge(2, isQuorate: true, grant: 2, leastEra: rings + 2016);
        cluster.Act("web", ResourceAction.Stop);
        cluster.Act("web", ResourceAction.Start);
        cluster.Run(2);

        cluster.Views([1, 2]);
        cluster.Run(2);

        Assert.Equal("web@2 running", cluster.Resources);
    }

    /// <summary>Submits a stop command that is ordered either in the regular view or in the transitional view, and returns its operation number.</summary>
    private static ulong Stop(Cluster cluster, bool breaksUp)
    {
        var number = cluster[1].Operate(new Operation.Act("web", ResourceAction.Stop, default));
        if (breaksUp) cluster.Part([1, 2, 3]);
        cluster.Settle();
        if (breaksUp) cluster.Install();
        cluster.Settle();
        return number;
    }

    private static void RestartAll(Cluster cluster)
    {
        foreach (var machine in cluster.Machines) machine.Start();
        cluster.Views([.. Enumerable.Range(1, cluster.Machines.Count)]);
        cluster.Run(2);
    }
}
