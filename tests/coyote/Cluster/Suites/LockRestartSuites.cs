using Membership.Quorum;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>Suites in which the holder's daemon gives a restart lease, while clients on all other nodes wait for the lock.</summary>
internal static class LockRestartSuites
{
    private const string Safety = "I74: no other client gets a lock while its holder has a restart lease";
    private const string LockName = "orders";
    private const long Second = 1_000_000_000;

    public static IEnumerable<ClusterSuite> All =>
    [
        new(
            "lock-reclaim", Safety, "the holder keeps its lock while all daemons restart in turn",
            new ClusterTemplate { Options = SplitBrainSuites.WithQuorum(3, quorum => quorum) }, RestartInTurn),
        CreateFaultSuite("lock-reclaim-faults", 3, quorum => quorum, RestartWithFaults),
        CreateFaultSuite(
            "lock-reclaim-witness", 4, quorum => quorum with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 },
            run =>
            {
                run.World.History.RequiresPrimaryViewOverlap = false;
                _ = new VirtualWitness(run.World, WitnessAlgorithm.FiftyFiftySplit, 1);
                RestartWithFaults(run);
            }),
    ];

    private static ClusterSuite CreateFaultSuite(
        string name, int nodes, Func<QuorumOptions, QuorumOptions> settings, Action<ClusterIteration> script) => new(
        name, Safety + ", even if the other daemons crash or are partitioned", "the lease ends, and another client gets the lock",
        new ClusterTemplate { Options = SplitBrainSuites.WithQuorum(nodes, settings) }, script);

    /// <summary>Creates one client per node. The first one holds the lock.</summary>
    private static ReclaimingLockClient[] StartClients(ClusterIteration run)
    {
        run.World.EnableOperatorCommandCheck();
        var first = run.ChooseHost();
        ReclaimingLockClient[] clients =
            [.. run.Hosts.OrderBy(host => host != first).Select(host => new ReclaimingLockClient(run.World, host))];
        clients[0].Request(LockName);
        run.AdvanceTime(3 * Second, () => clients[0].GrantCount > 0);
        foreach (var client in clients) client.Request(LockName);
        run.OnConverged = () =>
        {
            foreach (var client in clients[..^1]) client.Stop();
            run.AdvanceTime(8 * Second, () => clients[^1].GetHeldMode(LockName) is not null);
            run.Assert(clients[^1].GetHeldMode(LockName) is not null, "I74: the lock is still blocked after the restart lease");
            clients[^1].Stop();
        };
        return clients;
    }

    private static void RestartInTurn(ClusterIteration run)
    {
        var holder = StartClients(run)[0];
        foreach (var host in run.Hosts)
        {
            run.RunNow(() => SimulatedLockRestart.Begin(run.World, host), "restart");
            run.Explore(12);
            run.AdvanceTime(2 * Second, () => !host.IsRunning);
            run.AdvanceTime(run.Choose(3) * Second);
            run.RunNow(() => host.Start(hasDisk: true), "start");
            run.Explore(12);
            run.AdvanceTime(2 * Second, () => run.Hosts.All(other => other.LastRegularView?.Members.Count == run.Hosts.Count));
        }

        Action checkHolder = () => run.Assert(
            holder is { GrantCount: 1, ReclaimCount: 1 } && holder.GetHeldMode(LockName) is not null,
            "I74: the holder lost its lock in a rolling restart");
        run.OnConverged = checkHolder + run.OnConverged;
        run.HealAndAwaitConvergence();
    }

    private static void RestartWithFaults(ClusterIteration run)
    {
        var clients = StartClients(run);
        var host = clients[0].Host;
        if (run.Choose())
        {
            run.RunNow(() => run.Partition([.. run.Hosts.Select(other => other == host || other == clients[1].Host ? 0 : 1)]), "partition");
            run.AdvanceByChosenTime();
        }

        if (run.Choose()) foreach (var client in clients[1..]) client.Host.DiskLatency = Second / 2;
        run.RunNow(() => SimulatedLockRestart.Begin(run.World, host), "restart");
        run.Explore(20);
        if (run.Choose(4) > 0) run.AdvanceTime(2 * Second, () => !host.IsRunning);
        foreach (var other in run.Hosts.Where(other => other != host && run.Choose(4) > 0))
            run.RunWithinSteps(4, other.NodeIndex, () => run.Crash(other), "crash");
        if (run.Choose()) run.RunNow(run.Heal);
        foreach (var other in run.Hosts.Where(other => other != host || run.Choose()))
        {
            other.DiskLatency = host.DiskLatency;
            run.RunWithinSteps(4, other.NodeIndex, () => other.Start(hasDisk: true), "start");
        }

        run.AdvanceTime(run.Choose(8) * Second / 25);
        if (run.Choose()) run.RunWithinSteps(12, run.Hosts.Count, () => run.Isolate(host));
        run.AdvanceTime(4 * Second);
        run.HealAndAwaitConvergence();
    }
}
