using Membership.Failover;
using Membership.Links;
using Xunit;
using static Membership.Simulation.Maintenance.MaintainedCluster;

namespace Membership.Simulation.Maintenance;

/// <summary>Tests the judgement of which absent nodes may still do what a command ends.</summary>
public sealed class AbsentNodesTests
{
    private static readonly NodeId[] Peer = [new NodeId(2)];

    [Theory]
    [InlineData("cut off", true)]
    [InlineData("left cleanly", false)]
    [InlineData("confirmed down", false)]
    public void Peer_of_a_pair_misses_a_stop_unless_it_is_accounted_for(string fate, bool misses)
    {
        var cluster = new MaintainedCluster(QuorumSetup.TwoNode, hasFenceDevices: false, trace: null, static options => options with
        {
            Resources =
            [
                new("web", "process", "{}") { ServesBothPartitions = true, Prefer = Peer },
                new("idle", "process", "{}") { ServesBothPartitions = true },
            ],
        });
        cluster.StartAll();
        cluster.Submit("idle", ResourceAction.Stop);
        cluster.Settle("the early stop", stopped: ["idle"]);
        Lose(cluster, fate);
        var asked = cluster.Hosts[0].Node!;   // not null: it is running

        cluster.Submit("web", ResourceAction.Stop);
        cluster.Wait(5 * Second);

        Assert.Equal(misses, cluster.Hosts[1].RunsService("web"));
        Assert.Equal([misses ? Peer : [], []], asked.Resources.Resources.Select(static each => each.UnreachedOn));
    }

    [Theory]
    [InlineData("cut off", true)]
    [InlineData("left cleanly", false)]
    [InlineData("confirmed down", false)]
    public void Absent_node_misses_a_cluster_stop_unless_it_is_accounted_for(string fate, bool misses)
    {
        var cluster = new MaintainedCluster(QuorumSetup.Majority, hasFenceDevices: false, trace: null, static options =>
            options with { Resources = [new("db", "process", "{}") { Exclusive = true, Prefer = Peer }] });
        cluster.StartAll();
        Lose(cluster, fate);
        var asked = cluster.Hosts[0].Node!;   // not null: it is running
        Assert.Equal(misses ? Peer : [], asked.Resources.Resources[0].LostOn);

        cluster.Hosts[0].StopCluster();
        cluster.Await("the stop", () => cluster.Hosts[0].IsRunning ? "its daemon still runs" : null);

        Assert.Equal(misses ? Peer : [], asked.ListNodesMissedByStop());
    }

    private static void Lose(MaintainedCluster cluster, string fate)
    {
        if (fate == "left cleanly") cluster.StopDaemon(cluster.Hosts[1]);
        else if (fate == "cut off") cluster.Isolate(cluster.Hosts[1]);
        else cluster.Hosts[1].LosePower();
        cluster.Wait(20 * Second);
        if (fate == "confirmed down") cluster.Submit(new Operation.ConfirmDown(Peer[0]));
        cluster.Wait(10 * Second);
    }
}
