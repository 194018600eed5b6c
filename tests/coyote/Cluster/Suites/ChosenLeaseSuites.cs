using Membership.Quorum;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>Suites in which the holder of a lock has chosen a long lease, while clients on all other nodes wait for the lock.</summary>
internal static class ChosenLeaseSuites
{
    private const string Safety = "I87: no other client gets a lock while its holder has a chosen lease";
    private const string LockName = "orders";
    private const string LaterLockName = "invoices";
    private const long Second = 1_000_000_000;

    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(10);

    public static IEnumerable<ClusterSuite> All =>
    [
        CreateSuite("lease-outage", "I88: the holder keeps its lock through a shorter disturbance", 3, quorum => quorum, RideThroughOutage),
        CreateSuite("lease-release", "a lock released during an outage is free after it", 3, quorum => quorum, ReleaseDuringOutage),
        CreateSuite("lease-stale-table", "the lease ends, and another client gets the lock", 3, quorum => quorum, LoseNewestTable),
        CreateSuite("lease-faults", "the lease ends, and another client gets the lock", 3, quorum => quorum, GrantWithFaults),
        CreateSuite(
            "lease-witness", "the lease ends, and another client gets the lock", 2,
            quorum => quorum with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 },
            run =>
            {
                run.World.History.RequiresPrimaryViewOverlap = false;
                _ = new VirtualWitness(run.World, WitnessAlgorithm.FiftyFiftySplit, 1);
                GrantWithFaults(run);
            }),
    ];

    private static ClusterSuite CreateSuite(
        string name, string liveness, int nodes, Func<QuorumOptions, QuorumOptions> settings, Action<ClusterIteration> script) =>
        new(name, Safety, liveness, new ClusterTemplate { Options = SplitBrainSuites.WithQuorum(nodes, settings) }, script);

    /// <summary>Creates the holder, and a rival with the ordinary lease on each other node.</summary>
    private static (ChosenLeaseClient Holder, ReclaimingLockClient[] Rivals) StartClients(ClusterIteration run, bool holdsAtFirst = true)
    {
        run.World.EnableOperatorCommandCheck();
        var holder = new ChosenLeaseClient(run.World, run.ChooseHost(), Lease, moves: run.Choose());
        ReclaimingLockClient[] rivals =
            [.. run.Hosts.Where(host => host != holder.Host).Select(host => new ReclaimingLockClient(run.World, host))];
        if (holdsAtFirst)
        {
            Acquire(run, holder, LockName);
            foreach (var rival in rivals) rival.Request(LockName);
        }

        run.OnConverged = () =>
        {
            holder.Stop();
            foreach (var rival in rivals[1..]) rival.Stop();
            rivals[0].Request(LockName);
            run.AdvanceTime(16 * Second, () => rivals[0].GetHeldMode(LockName) is not null);
            run.Assert(rivals[0].GetHeldMode(LockName) is not null, "I87: the lock is still blocked after the chosen lease");
            rivals[0].Stop();
        };
        return (holder, rivals);
    }

    private static void Acquire(ClusterIteration run, ChosenLeaseClient holder, string name)
    {
        holder.Request(name);
        run.AdvanceTime(4 * Second, () => holder.GetHeldMode(name) is not null);
    }

    private static void RideThroughOutage(ClusterIteration run)
    {
        var (holder, _) = StartClients(run);
        var kind = run.Choose(5);
        if (kind == 0) run.RunNow(() => run.Isolate(holder.Host), "partition");
        else if (kind == 1) run.RunNow(() => run.Partition([.. run.Hosts.Select(static host => host.NodeIndex)]), "partition");
        else if (kind == 2) holder.Freeze(4 * Second);
        else foreach (var host in run.Hosts.Where(host => kind == 3 || host == holder.Host)) run.RunNow(() => run.Crash(host), "crash");
        run.Explore(12);
        run.AdvanceTime((1 + run.Choose(4)) * Second);
        Action checkHolder = () =>
        {
            run.AdvanceTime(5 * Second);
            holder.Freeze(7 * Second);   // only a lease that has been renewed since the outage outlasts this
            run.AdvanceTime(9 * Second);
            run.Assert(
                holder is { GrantCount: 1, LossCount: 0 } && holder.GetHeldMode(LockName) is not null, "I88: the holder lost its lock");
        };
        run.OnConverged = checkHolder + run.OnConverged;
        run.HealAndAwaitConvergence();
    }

    /// <summary>The release cannot be ordered, and may come before or after the daemon's own lease expires.</summary>
    private static void ReleaseDuringOutage(ClusterIteration run)
    {
        var (holder, rivals) = StartClients(run);
        run.RunNow(() => run.Isolate(holder.Host), "partition");
        run.AdvanceTime(run.Choose(3) * run.Choose(4) * Second / 2);
        holder.Release(LockName);
        run.Explore(6);
        run.AdvanceTime(4 * Second);
        Action checkRivals = () =>
        {
            bool IsServed() => rivals.Any(static rival => rival.GetHeldMode(LockName) is not null);
            run.AdvanceTime(3 * Second, IsServed);
            run.Assert(IsServed(), "the released lock is still reserved");
        };
        run.OnConverged = checkRivals + run.OnConverged;
        run.HealAndAwaitConvergence();
    }

    /// <summary>The holder gains a lock while one node is away. That node's table is then the newest that the next quorum has.</summary>
    private static void LoseNewestTable(ClusterIteration run)
    {
        var (holder, rivals) = StartClients(run);
        var (away, crashing) = (rivals[0].Host, rivals[1].Host);
        run.RunNow(() => run.Isolate(away), "partition");
        if (run.Choose()) crashing.DiskLatency = Second / 2;
        run.AdvanceTime(2 * Second);
        Acquire(run, holder, LaterLockName);
        run.RunNow(() => run.Crash(crashing), "crash");
        crashing.DiskLatency = away.DiskLatency;
        run.RunNow(run.Heal);
        run.RunNow(() => run.Isolate(holder.Host), "partition");
        run.RunWithinSteps(4, crashing.NodeIndex, () => crashing.Start(hasDisk: true), "start");
        foreach (var rival in rivals) rival.Request(LaterLockName);
        run.Explore(12);
        run.AdvanceTime(5 * Second);
        run.HealAndAwaitConvergence();
    }

    private static void GrantWithFaults(ClusterIteration run)
    {
        var (holder, rivals) = StartClients(run, holdsAtFirst: false);
        var latency = holder.Host.DiskLatency;
        if (run.Choose()) run.RunNow(() => run.Crash(rivals[0].Host), "crash");
        if (run.Choose()) foreach (var rival in rivals) rival.Host.DiskLatency = Second / 2;
        Acquire(run, holder, LockName);
        foreach (var rival in rivals) rival.Request(LockName);
        run.AdvanceTime(run.Choose(4) * Second / 10);
        if (run.Choose()) holder.Freeze(8 * Second);
        foreach (var host in run.Hosts.Where(_ => run.Choose(4) > 0)) run.RunWithinSteps(4, host.NodeIndex, () => run.Crash(host), "crash");
        foreach (var host in run.Hosts.Where(host => host != holder.Host || run.Choose()))
        {
            host.DiskLatency = latency;
            run.RunWithinSteps(4, host.NodeIndex, () => host.Start(hasDisk: true), "start");
        }

        run.AdvanceTime(run.Choose(8) * Second / 4);
        if (run.Choose()) run.RunWithinSteps(12, run.Hosts.Count, () => run.Isolate(holder.Host));
        run.AdvanceTime(5 * Second);
        run.HealAndAwaitConvergence();
    }
}
