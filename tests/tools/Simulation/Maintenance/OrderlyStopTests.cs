using Membership.Failover;
using Membership.Virtual;
using Xunit;
using static Membership.Simulation.Maintenance.MaintainedCluster;

namespace Membership.Simulation.Maintenance;

/// <summary>Tests that planned stops kill nothing (I97), and that a restart does no more harm than a crash (I98).</summary>
public sealed class OrderlyStopTests
{
    public static TheoryData<QuorumSetup> Setups => [.. Enum.GetValues<QuorumSetup>()];

    [Theory]
    [MemberData(nameof(Setups))]
    public void Stopping_all_nodes_at_any_pace_kills_nothing(QuorumSetup setup)
    {
        foreach (var pause in (long[])[0, Second / 50, 2 * Second])
        {
            var cluster = Start(setup);

            foreach (var host in ListOwnerLast(cluster))
            {
                host.StopCleanly();
                cluster.Wait(pause);
            }

            AwaitExit(cluster);
            AssertStoppedInOrder(cluster);
        }
    }

    [Theory]
    [MemberData(nameof(Setups))]
    public void Cluster_stop_moves_nothing_and_ends_no_daemon_before_the_last_resource(QuorumSetup setup)
    {
        var cluster = Start(setup);
        var starts = cluster.StartCount;

        cluster.Hosts[^1].StopCluster();

        cluster.Await("the cluster stop", () => cluster.Hosts.All(static host => host.IsRunning) ? "all daemons run" : null);
        AssertStoppedInOrder(cluster);
        AwaitExit(cluster);
        Assert.Equal(starts, cluster.StartCount);
    }

    [Fact]
    public void Later_majority_does_not_wait_for_an_owner_whose_resources_stopped_in_order()
    {
        var cluster = Start(QuorumSetup.Majority);
        var others = ListOwnerLast(cluster)[..^1];
        foreach (var host in others) host.DiskLatency = Second;
        foreach (var host in others) cluster.StopDaemon(host);
        foreach (var host in cluster.Hosts) host.LosePower();

        foreach (var host in others) host.Start(hasDisk: true);

        cluster.Settle("the other nodes booted");
    }

    [Theory]
    [InlineData(0)]
    [InlineData(20 * Second)]
    public void Node_that_replaces_a_lost_witness_stays_until_the_resources_have_stopped(long pause)
    {
        var cluster = Start(QuorumSetup.FiftyFiftyWitness);
        var leaver = ListOwnerLast(cluster)[0];
        foreach (var host in cluster.Hosts) cluster.Witness?.SetReachable(host.NodeIndex, false);
        leaver.Node?.OnWitnessSessionChanged(leaver.LocalTime + TimeSpan.FromSeconds(20));
        cluster.Wait(pause);

        cluster.StopDaemon(leaver);

        AssertStoppedInOrder(cluster);
        leaver.Start(hasDisk: true);
        cluster.Settle("the node returned");
    }

    [Fact]
    public void Hold_does_not_keep_the_last_needed_vote()
    {
        var cluster = Start(QuorumSetup.Majority);
        cluster.Submit("backup", ResourceAction.Hold);
        cluster.Settle("the hold");
        var (hosts, began) = (ListOwnerLast(cluster), cluster.World.Now);

        foreach (var host in hosts[..^1]) cluster.StopDaemon(host);

        Assert.InRange(cluster.World.Now - began, 0, 30 * Second);
        Assert.Equal(["backup", "database"], hosts[^1].ListProcesses().Select(static each => each.Spec.Name).Order(StringComparer.Ordinal));
    }

    [Theory]
    [MemberData(nameof(Setups))]
    public void Group_of_a_departed_node_starts_without_waiting_for_its_lease(QuorumSetup setup) =>
        AssertHandoverAwaitsNoLease(setup, CreateChain());

    [Theory]
    [MemberData(nameof(Setups))]
    public void Exclusive_group_of_a_departed_node_starts_without_waiting_for_its_lease(QuorumSetup setup) =>
        AssertHandoverAwaitsNoLease(setup, CreateChain().ConvertAll(static spec => spec with { Exclusive = true }));

    [Fact]
    public void Group_that_serves_both_partitions_starts_without_waiting_for_the_lease_of_a_departed_node() =>
        AssertHandoverAwaitsNoLease(
            QuorumSetup.TwoNode, CreateChain().ConvertAll(static spec => spec with { ServesBothPartitions = true }));

    [Theory]
    [MemberData(nameof(Setups))]
    public void Restarting_all_daemons_together_leaves_exclusive_resources_alone(QuorumSetup setup)
    {
        var cluster = Start(setup);
        foreach (var pause in (long[])[0, Second / 50, Second / 3])
        {
            foreach (var host in ListOwnerLast(cluster))
            {
                host.StopForRestart();
                cluster.Wait(pause);
            }

            for (var waiting = cluster.Hosts.ToList(); waiting.Count > 0; cluster.Wait(Second / 4))
            {
                if (waiting.Find(static host => !host.IsRunning) is { } ended && waiting.Remove(ended)) ended.Start(hasDisk: true);
            }

            cluster.Settle("all daemons restarted");
            Assert.Equal(1, cluster.Hosts.Sum(static host => host.CountStarts("database")));
        }
    }

    [Fact]
    public void Hung_disk_of_another_node_does_not_disturb_a_restart()
    {
        var cluster = Start(QuorumSetup.Majority);
        var (hosts, starts) = (ListOwnerLast(cluster), cluster.StartCount);
        hosts[0].DiskLatency = 1000 * Second;

        hosts[^1].StopForRestart();
        cluster.Wait(15 * Second);

        Assert.True(hosts[^1].HoldsResource("database"));
        Assert.Equal((false, starts), (hosts[^1].IsRunning, cluster.StartCount));
    }

    [Theory]
    [InlineData(QuorumSetup.Majority, false)]
    [InlineData(QuorumSetup.FiftyFiftyWitness, true)]
    public void Hung_disk_of_the_owner_moves_a_service_only_if_the_other_disks_are_enough(QuorumSetup setup, bool stays)
    {
        var cluster = Start(setup);
        var owner = cluster.GetOwner("database");

        owner.DiskLatency = 1000 * Second;
        owner.Node?.OnStateDisk(owner.LocalTime, isFull: false, isHung: true, owner);
        cluster.Wait(30 * Second);

        Assert.Equal(stays, cluster.GetOwner("database") == owner);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(Second)]
    public void Leaving_node_waits_for_a_restarting_one_and_stops_nothing(long pause)
    {
        var cluster = Start(QuorumSetup.Majority);
        var hosts = ListOwnerLast(cluster);
        hosts[0].StopForRestart();
        cluster.Wait(pause);

        hosts[1].StopCleanly();
        cluster.Wait(15 * Second);
        hosts[0].Start(hasDisk: true);

        cluster.Settle("the restart");
        Assert.Equal((false, 1), (hosts[1].IsRunning, cluster.Hosts.Sum(static host => host.CountStarts("database"))));
    }

    private static MaintainedCluster Start(QuorumSetup setup)
    {
        var cluster = new MaintainedCluster(setup, hasFenceDevices: false, trace: null, static options => options with
        {
            Grace = TimeSpan.FromSeconds(8),
            KeeperTiming = new KeeperDelays { MaxResponseTime = Second / 2, MaxStartTime = Second / 2, MaxStopTime = 5 * Second },
        });
        cluster.StartAll();
        return cluster;
    }

    private static List<ResourceSpec> CreateChain() =>
        [.. Enumerable.Range(0, 8).Select(static i => new ResourceSpec($"r{i}", "process", "{}") { With = i > 0 ? $"r{i - 1}" : null })];

    private static void AssertHandoverAwaitsNoLease(QuorumSetup setup, List<ResourceSpec> chain)
    {
        var delays = new KeeperDelays { MaxResponseTime = 0, MaxStartTime = 0, MaxStopTime = 0 };
        var cluster = new MaintainedCluster(setup, false, null, options => options with { Resources = chain, KeeperTiming = delays });
        cluster.StartAll();
        var owner = cluster.GetOwner("r0");
        SimulatedHost? FindSuccessor() => cluster.Hosts.FirstOrDefault(host => host != owner && host.RunsService(chain[^1].Name));

        owner.StopCleanly();
        cluster.Wait(Second / 2);   // less than a lease

        Assert.NotNull(FindSuccessor());
    }

    private static SimulatedHost[] ListOwnerLast(MaintainedCluster cluster) =>
        [.. cluster.Hosts.OrderBy(static host => host.RunsService("database"))];

    private static void AwaitExit(MaintainedCluster cluster) =>
        cluster.Await("the stop", () => cluster.Hosts.Any(static host => host.IsRunning) ? "a daemon still runs" : null);

    private static void AssertStoppedInOrder(MaintainedCluster cluster) =>
        Assert.All(cluster.Hosts, static host => Assert.Equal((0, 0), (host.KilledProcessCount, host.ListProcesses().Count())));
}
