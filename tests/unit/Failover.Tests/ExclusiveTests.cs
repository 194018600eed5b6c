using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests what happens to the exclusive and non-exclusive resources of a lost node.</summary>
public sealed class ExclusiveTests
{
    private const string Lost = "it was on node 3, which is gone and must not run it at the same time; it starts when that node is back, or when an operator confirms that it is down";

    [Fact]
    public void Others_start_when_the_view_is_clear_and_an_exclusive_one_waits()
    {
        var cluster = Cluster.Formed(3, "db prefer=3 exclusive; web prefer=3");

        cluster.Views([1, 2]);
        cluster.Run(1.07);
        Assert.Equal($"db blocked: {Lost}; web blocked: a node that is gone may still hold it for a moment", cluster.Resources);
        cluster.Run(0.01);

        Assert.Equal($"db blocked: {Lost}; web@2 running", cluster.Resources);   // node 1 is reserved for db
    }

    [Fact]
    public void An_exclusive_resource_starts_when_an_operator_confirms_that_its_node_is_down()
    {
        var cluster = Cluster.Formed(3, "db prefer=3 exclusive");
        cluster.Views([1, 2]);
        cluster.Run(60);
        Assert.Equal($"db blocked: {Lost}", cluster.Resources);

        cluster.Operate(new Operation.ConfirmDown(new NodeId(3)));

        Assert.Equal("db@1 running", cluster.Resources);
    }

    [Fact]
    public void The_word_of_an_operator_does_not_shorten_the_wait_for_a_clear_view()
    {
        var cluster = Cluster.Formed(3, "db prefer=3 exclusive");
        cluster.Views([1, 2]);

        cluster.Operate(new Operation.ConfirmDown(new NodeId(3)));

        Assert.Equal("db blocked: a node that is gone may still hold it for a moment", cluster.Resources);
    }

    [Fact]
    public void An_exclusive_resource_starts_when_its_node_is_back()
    {
        var cluster = Cluster.Formed(3, "db prefer=3 exclusive");
        cluster.Views([1, 2]);
        cluster.Run(60);

        cluster[3].Start();
        cluster.Views([1, 2, 3]);
        cluster.Run(2);

        Assert.Equal("db@3 running", cluster.Resources);
    }

    [Fact]
    public void What_was_given_back_in_an_older_view_waits_for_a_clear_one()
    {
        var cluster = Cluster.Formed(3, "web");
        cluster.Act("web", ResourceAction.Stop);

        cluster.Views([1, 2]);
        cluster.Act("web", ResourceAction.Start);
        Assert.Equal("web blocked: a node that is gone may still hold it for a moment", cluster.Resources);
        cluster.Run(1.08);

        Assert.Equal("web@1 running", cluster.Resources);
    }

    [Fact]
    public void What_is_given_back_in_the_view_in_force_starts_elsewhere_at_once()
    {
        var cluster = Cluster.Formed(3, "web");
        cluster.Views([1, 2]);

        cluster.Standby(1);

        Assert.Equal("web@2 running", cluster.Resources);
    }

    [Fact]
    public void The_keeper_hears_that_what_it_runs_must_never_run_twice_from_now_on()
    {
        var cluster = Cluster.Formed(3, "db prefer=3; web prefer=3");
        foreach (var machine in cluster.Machines) machine.ReadSection("db prefer=3 exclusive; web prefer=3");
        cluster.Run(1);
        Assert.Equal(["3 marks db as exclusive"], cluster.Log);

        foreach (var machine in cluster.Machines) machine.ReadSection("db prefer=3; web prefer=3");
        cluster.Run(1);
        Assert.Equal("3 marks db as non-exclusive", cluster.Log[^1]);
    }

    [Fact]
    public void A_keeper_hears_it_also_when_the_daemon_was_away_while_that_changed()
    {
        var cluster = Cluster.Formed(3, "db prefer=3; web prefer=3");
        foreach (var machine in cluster.Machines) machine.Resources = SpecLine.Parse("db prefer=3 exclusive; web prefer=3");
        foreach (var machine in cluster.Machines) machine.RestartDaemon();
        cluster.Views([1, 2, 3]);
        foreach (var machine in cluster.Machines) machine.KeeperAnswers();
        cluster.Run(1);

        Assert.Equal(["3 marks db as exclusive"], cluster.Log);
    }
}
