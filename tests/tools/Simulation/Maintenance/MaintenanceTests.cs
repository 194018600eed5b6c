using Membership.Failover;
using Membership.Quorum;
using Xunit;
using Xunit.Abstractions;

namespace Membership.Simulation.Maintenance;

/// <summary>
/// Runs the maintenance procedures of the manual in every quorum mode, with and without fence devices. No node may be fenced, no service
/// may stay down (I60), and the reported status must agree with what runs (I61).
/// </summary>
public sealed class MaintenanceTests(ITestOutputHelper output)
{
    /// <summary>Longer than any wait that precedes fencing, including the wait for a lock.</summary>
    private const long Absence = 25 * MaintainedCluster.Second;

    private const int TraceLinesShown = 150;

    private static readonly string[] DatabaseGroup = ["database", "backup"];
    private static readonly ResourceSpec Queue = new("queue", "systemd", "{}") { Exclusive = true };

    public static TheoryData<QuorumSetup, bool> Setups
    {
        get
        {
            var setups = new TheoryData<QuorumSetup, bool>();
            foreach (var setup in Enum.GetValues<QuorumSetup>())
            {
                setups.Add(setup, false);
                setups.Add(setup, true);
            }

            return setups;
        }
    }

    [Theory]
    [MemberData(nameof(Setups))]
    public void Each_node_is_stopped_and_rebooted(QuorumSetup setup, bool hasFenceDevices) => Run(setup, hasFenceDevices, cluster =>
    {
        foreach (var host in cluster.Hosts)
        {
            cluster.StopDaemon(host);
            host.LosePower();
            cluster.Settle($"node {host.Id} stopped");
            cluster.Wait(Absence);
            host.Start(hasDisk: true);
            cluster.Settle($"node {host.Id} returned");
        }
    });

    [Theory]
    [MemberData(nameof(Setups))]
    public void All_nodes_are_stopped_and_started(QuorumSetup setup, bool hasFenceDevices) => Run(setup, hasFenceDevices, cluster =>
    {
        foreach (var host in cluster.Hosts) cluster.StopDaemon(host);
        cluster.Wait(Absence);
        cluster.StartAll();
    });

    [Theory]
    [MemberData(nameof(Setups))]
    public void Daemon_restarts_move_nothing(QuorumSetup setup, bool hasFenceDevices) => Run(setup, hasFenceDevices, cluster =>
    {
        var starts = cluster.StartCount;
        RestartEachDaemon(cluster);
        Assert.Equal(starts, cluster.StartCount);
    });

    [Theory]
    [MemberData(nameof(Setups))]
    public void Rolling_upgrade_moves_nothing(QuorumSetup setup, bool hasFenceDevices) => Run(setup, hasFenceDevices, cluster =>
    {
        var starts = cluster.StartCount;
        foreach (var host in cluster.Hosts) host.SupportedProtocolVersion = ProtocolVersions.Newest;
        RestartEachDaemon(cluster);
        Assert.All(cluster.Hosts, static host => Assert.Equal(ProtocolVersions.Newest, host.ActiveProtocolVersion));
        Assert.Equal(starts, cluster.StartCount);
    }, ProtocolVersions.Oldest);

    [Theory]
    [MemberData(nameof(Setups))]
    public void Daemon_restarts_while_another_node_is_stopped(QuorumSetup setup, bool hasFenceDevices) =>
        Run(setup, hasFenceDevices, cluster =>
        {
            var stopped = cluster.GetOwner("database");
            cluster.StopDaemon(stopped);
            cluster.Settle("the owner stopped");
            cluster.RestartDaemon(cluster.GetOwner("database"));
            cluster.Wait(Absence);
            // In two-node mode, a daemon that starts waits for its peer.
            if (setup is not (QuorumSetup.TwoNode or QuorumSetup.TwoNodeWithStartWait)) cluster.Settle("the new owner's daemon restarted");
            stopped.Start(hasDisk: true);
            cluster.Settle("the first owner returned");
        });

    [Theory]
    [MemberData(nameof(Setups))]
    public void Resources_are_moved_stopped_and_started(QuorumSetup setup, bool hasFenceDevices) => Run(setup, hasFenceDevices, cluster =>
    {
        var first = cluster.GetOwner("database");
        cluster.Submit(new Operation.Standby(first.Id, true));
        cluster.Await("standby", () => first.Keeper.Processes.All.Any() ? "the node still runs resources" : null);
        cluster.Settle("standby");
        cluster.Submit(new Operation.Standby(first.Id, false));
        cluster.Settle("online");
        cluster.Submit("database", ResourceAction.Move, first.Id);
        cluster.Await("a move", () => first.ServesResource("backup") ? null : "the group has not moved");
        cluster.Settle("a move");
        cluster.Submit("database", ResourceAction.Stop);
        cluster.Settle("a stop", stopped: DatabaseGroup);
        cluster.Submit("database", ResourceAction.Start);
        cluster.Settle("a start");
    });

    [Theory]
    [MemberData(nameof(Setups))]
    public void Held_service_is_restarted_and_moved_by_hand(QuorumSetup setup, bool hasFenceDevices) =>
        Run(setup, hasFenceDevices, cluster =>
        {
            var owner = cluster.GetOwner("mail");
            cluster.Submit("mail", ResourceAction.Hold);
            cluster.Settle("a hold");
            owner.StopServiceByHand("mail");
            cluster.Settle("a stop by hand", stopped: ["mail"]);
            owner.StartServiceByHand("mail");
            cluster.Settle("a start by hand");
            owner.StopServiceByHand("mail");
            var other = cluster.GetOther(owner);
            other.StartServiceByHand("mail");
            cluster.Submit("mail", ResourceAction.Release);
            cluster.Await("the release", () => other.ServesResource("mail") ? null : "the copy was not adopted");
            cluster.Settle("the release");
        });

    [Theory]
    [MemberData(nameof(Setups))]
    public void Held_service_outlives_its_stopped_daemon(QuorumSetup setup, bool hasFenceDevices) => Run(setup, hasFenceDevices, cluster =>
    {
        var owner = cluster.GetOwner("mail");
        cluster.Submit("mail", ResourceAction.Hold);
        cluster.Settle("a hold");
        cluster.StopDaemon(owner);
        cluster.Settle("the owner stopped", ignored: ["mail"]);
        cluster.Wait(Absence);
        Assert.Same(owner, cluster.GetOwner("mail"));
        owner.Start(hasDisk: true);
        cluster.Settle("the owner returned");
        cluster.Submit("mail", ResourceAction.Release);
        cluster.Settle("the release");
    });

    [Theory]
    [MemberData(nameof(Setups))]
    public void Hold_is_released_while_another_node_is_stopped(QuorumSetup setup, bool hasFenceDevices) =>
        Run(setup, hasFenceDevices, cluster =>
        {
            var owner = cluster.GetOwner("mail");
            cluster.Submit("mail", ResourceAction.Hold);
            cluster.Settle("a hold");
            cluster.StopDaemon(cluster.GetOther(owner));
            owner.StopServiceByHand("mail");
            cluster.Settle("a stop by hand", stopped: ["mail"]);
            cluster.Submit("mail", ResourceAction.Release);
            cluster.Settle("the release");
        });

    [Theory]
    [MemberData(nameof(Setups))]
    public void Resource_is_added_redefined_renamed_and_removed(QuorumSetup setup, bool hasFenceDevices) =>
        Run(setup, hasFenceDevices, cluster =>
        {
            cluster.Reload(static file => file.Append(Queue));
            cluster.Settle("adding");
            cluster.Reload(static file => [.. file.SkipLast(1), Queue with { Settings = """{"unit":"other"}""" }]);
            cluster.Settle("new settings");
            cluster.Reload(static file =>
                file.Select(static spec => spec.Name is "web" or "address" ? spec with { Exclusive = true } : spec));
            cluster.Settle("making a group exclusive");
            cluster.Reload(static file => [.. file.SkipLast(1), Queue with { Name = "jobs" }]);
            cluster.Settle("renaming", stopped: ["queue"]);
            cluster.Reload(static file => file.SkipLast(1));
            cluster.Settle("removing", stopped: ["jobs"]);
        });

    [Theory]
    [MemberData(nameof(Setups))]
    public void Running_service_is_added_and_adopted(QuorumSetup setup, bool hasFenceDevices) => Run(setup, hasFenceDevices, cluster =>
    {
        var host = cluster.Hosts[^1];
        host.StartServiceByHand(Queue.Name);
        cluster.Reload(static file => file.Append(Queue));
        cluster.Settle("adding");
        Assert.True(host.ServesResource(Queue.Name));
    });

    [Theory]
    [MemberData(nameof(Setups))]
    public void Resource_that_is_added_while_a_node_is_stopped_starts_once_its_probe_is_skipped(QuorumSetup setup, bool hasFenceDevices) =>
        Run(setup, hasFenceDevices, cluster =>
        {
            var stopped = cluster.Hosts[^1];
            cluster.StopDaemon(stopped);
            cluster.Reload(static file => file.Append(Queue));
            cluster.Wait(Absence);
            cluster.Settle("adding", stopped: [Queue.Name]);
            cluster.Submit(new Operation.SkipProbe(Queue.Name, stopped.Id));
            cluster.Settle("skipping the probe");
            stopped.Start(hasDisk: true);
            cluster.Settle("the node returned");
        });

    [Theory]
    [MemberData(nameof(Setups))]
    public void Lock_is_granted_while_a_node_is_stopped(QuorumSetup setup, bool hasFenceDevices) => Run(setup, hasFenceDevices, cluster =>
    {
        // The first round is also the first use of the lock service.
        foreach (var stopped in cluster.Hosts.Take(2))
        {
            var client = cluster.GetOther(stopped);
            cluster.StopDaemon(stopped);
            client.StartLockClients(1, migrate: false);
            cluster.Await("a lock request", () => client.LockGrantCount > 0 ? null : "no lock was granted");
            client.StopLockClients();
            stopped.Start(hasDisk: true);
            cluster.Settle("the node returned");
        }
    });

    private static void RestartEachDaemon(MaintainedCluster cluster)
    {
        foreach (var host in cluster.Hosts)
        {
            cluster.RestartDaemon(host);
            cluster.Settle($"the daemon of node {host.Id} restarted");
        }
    }

    /// <summary>Runs a procedure on a new cluster. If it fails, runs it again with tracing, and prints the end of the trace.</summary>
    private void Run(QuorumSetup setup, bool hasFenceDevices, Action<MaintainedCluster> procedure, uint version = ProtocolVersions.Newest)
    {
        try
        {
            RunOnce(trace: null);
        }
        catch (Exception)
        {
            var trace = new List<string>();
            _ = Record.Exception(() => RunOnce(trace.Add));
            output.WriteLine(string.Join('\n', trace.TakeLast(TraceLinesShown)));
            throw;
        }

        void RunOnce(Action<string>? trace)
        {
            var cluster = new MaintainedCluster(setup, hasFenceDevices, trace);
            foreach (var host in cluster.Hosts) host.SupportedProtocolVersion = version;
            cluster.StartAll();
            procedure(cluster);
        }
    }
}
