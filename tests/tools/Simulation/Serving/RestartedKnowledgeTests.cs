using Membership.Failover;
using Membership.Simulation.Maintenance;
using Membership.Virtual;
using Xunit;
using static Membership.Simulation.Maintenance.MaintainedCluster;

namespace Membership.Simulation.Serving;

/// <summary>Tests what a new daemon may rely on: its predecessor's quorum, and the watchdogs on its disk.</summary>
public sealed class RestartedKnowledgeTests
{
    [Theory]
    [InlineData(QuorumSetup.TwoNode)]
    [InlineData(QuorumSetup.TwoNodeWithStartWait)]
    public void Restart_of_the_last_node_of_a_pair_restarts_nothing(QuorumSetup setup)
    {
        var cluster = Start(setup, static options => options);
        var last = cluster.GetOwner("database");
        cluster.StopDaemon(cluster.GetOther(last));
        cluster.Settle("the peer stopped");
        var processes = last.ListProcesses().ToList();

        last.StopForRestart();
        cluster.Wait(20 * Second);
        last.Start(hasDisk: true);

        cluster.Settle("the restart");
        cluster.Wait(30 * Second);
        Assert.Equal(processes, last.ListProcesses());
    }

    [Fact]
    public void Lease_that_a_hold_has_extended_gives_no_quorum_while_the_peer_serves()
    {
        var cluster = Start(QuorumSetup.TwoNode, static options => options);
        var leaver = cluster.GetOwner("database");
        cluster.Submit("database", ResourceAction.Hold);
        cluster.Settle("the hold");
        cluster.StopDaemon(leaver);
        Isolate(cluster, leaver);
        cluster.Wait(30 * Second);
        Assert.True(leaver.HoldsResource("database"));

        leaver.Start(hasDisk: true);
        cluster.Wait(10 * Second);

        Assert.False(leaver.Node!.Quorum.IsQuorate);
    }

    [Fact]
    public void Stored_watchdog_never_has_a_shorter_timeout_than_the_one_under_which_the_service_started()
    {
        var cluster = Start(
            QuorumSetup.Majority, static options =>
                options with { Fencing = CreateFencingOptions(3) with { PowerSupplyCounts = [0, 0, 0] } });
        var (owner, others) = (cluster.Hosts[0], cluster.Hosts.Skip(1).ToList());
        cluster.Reload(file => file.Where(static spec => spec.Name == "database").Select(spec => spec with { Prefer = [owner.Id] }));
        cluster.Submit("database", ResourceAction.Stop);
        cluster.Settle("the stop", stopped: ["database", "backup", "mail"]);
        cluster.World.IsFaultFree = false;

        // The other disks have the grant already when the timeout changes, and are slow to store that.
        owner.DiskLatency = Second;
        cluster.Submit("database", ResourceAction.Start);
        cluster.Wait(Second / 2);
        others.ForEach(static host => host.DiskLatency = 10 * Second);
        owner.ReplaceWatchdog(40 * Second);
        cluster.Await("the start", () => owner.ServesResource("database") ? null : "it does not run");
        owner.FreezeKeeper(1000 * Second);
        Isolate(cluster, owner);
        foreach (var host in others)
        {
            host.LosePower();
            host.DiskLatency = Second / 100;
            host.Start(hasDisk: true);
        }

        cluster.Wait(130 * Second);
        Assert.Equal(1, owner.WatchdogResetCount);
        Assert.NotEqual(owner, cluster.GetOwner("database"));
    }

    private static MaintainedCluster Start(QuorumSetup setup, Func<SimulatedClusterOptions, SimulatedClusterOptions> configure)
    {
        var cluster = new MaintainedCluster(setup, false, null, options => configure(options) with { Grace = TimeSpan.FromSeconds(8) });
        cluster.StartAll();
        return cluster;
    }

    private static void Isolate(MaintainedCluster cluster, SimulatedHost host)
    {
        foreach (var other in cluster.Hosts.Where(other => other != host))
        {
            cluster.World.Network.ChangeLinkBlockCount(host.NodeIndex, other.NodeIndex, 0, 1);
            cluster.World.Network.ChangeLinkBlockCount(other.NodeIndex, host.NodeIndex, 0, 1);
        }
    }
}
