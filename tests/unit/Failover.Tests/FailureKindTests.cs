using Membership.KeeperContract;

namespace Membership.Failover.Tests;

/// <summary>Tests that the kind of a failure is replicated.</summary>
public sealed class FailureKindTests
{
    [Fact]
    public void Kind_reaches_the_members_and_a_node_that_joins_later()
    {
        var cluster = new FailoverTestCluster(3, "web only=1");
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(5);
        var stopped = new KeeperEvent.Stopped("web", cluster.StatusOf("web").StartNumber, "it hangs", Failed: true, LeaseEnded: false);

        cluster[1].Failover.OnKeeperEvent(stopped with { Failure = RunFailureKind.CheckFailed }, cluster[1]);
        cluster.Settle();
        cluster.FormViews([1, 2, 3]);

        Assert.All(
            cluster.Nodes,
            node => Assert.Equal(RunFailureKind.CheckFailed, Assert.Single(node.Failover.State.Resources[0].Failures).Value.Kind));
    }

    [Fact]
    public void Output_of_a_program_is_shown_as_it_was_written()
    {
        var cluster = FailoverTestCluster.CreateFormed(1, "web restarts=0");
        var stopped = new KeeperEvent.Stopped("web", cluster.StatusOf("web").StartNumber, "NUMA node 1", Failed: true, LeaseEnded: false);

        cluster[1].Failover.OnKeeperEvent(stopped, cluster[1]);
        cluster.Settle();

        Assert.Contains("on node alpha (NUMA node 1)", cluster.StatusOf("web").Reason.Format(_ => "alpha"), StringComparison.Ordinal);
    }
}
