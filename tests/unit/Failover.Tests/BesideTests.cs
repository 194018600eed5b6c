namespace Membership.Failover.Tests;

/// <summary>Tests resources that were started outside the cluster's control, at boot or manually.</summary>
public sealed class BesideTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void What_runs_on_one_machine_is_taken_over_there(bool isFirstStart)
    {
        var cluster = new Cluster(3, "db type=systemd prefer=1 exclusive");
        cluster[2].See("db");
        if (!isFirstStart)
        {
            cluster.Views([1, 3]);
            cluster.Run(0.1);
            cluster.Views();
        }

        cluster.Views([1, 2, 3]);
        cluster.Run(2);

        Assert.Equal("db@2 running", cluster.Resources);
        Assert.Equal(["2 starts db"], cluster.Log);
    }

    [Fact]
    public void What_must_never_run_twice_waits_while_it_runs_on_two()
    {
        var cluster = new Cluster(3, "db type=systemd prefer=1 exclusive");
        cluster[2].See("db");
        cluster[3].See("db");
        cluster.Views([1, 2, 3]);
        cluster.Run(2);
        Assert.Equal("db blocked: it runs already on node 2 and node 3, where the cluster has not started it, and must not run twice; it starts when somebody stops it there", cluster.Resources);

        cluster[2].See();
        cluster.Run(1);

        Assert.Equal("db@3 running", cluster.Resources);
    }

    [Fact]
    public void Beside_one_that_the_cluster_runs_it_is_named_and_forgotten_when_it_has_ended_there()
    {
        var cluster = Cluster.Formed(3, "db type=systemd prefer=1 exclusive");
        cluster[2].See("db");
        cluster.Run(0.1);
        Assert.Equal("db@1 running", cluster.Resources);
        Assert.EndsWith("it also runs on node 2, where the cluster has not started it: stop it there, and keep the machine from starting it", cluster[3].Failover.State.Resources[0].Reason, StringComparison.Ordinal);

        cluster[2].See();
        cluster.Run(0.1);

        Assert.DoesNotContain("also runs", cluster[3].Failover.State.Resources[0].Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void An_ordinary_one_starts_all_the_same()
    {
        var cluster = new Cluster(3, "web type=systemd prefer=1");
        cluster[2].See("web");
        cluster[3].See("web");
        cluster.Views([1, 2, 3]);
        cluster.Run(2);

        Assert.Equal("web@1 running", cluster.Resources);
    }
}
