using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>
/// Suites in which clients on several nodes contend for a lock while the view changes within the holder's lease. Mutual exclusion is
/// checked by the clients' own clocks.
/// </summary>
/// <remarks>
/// The invariants are the simulator's (SimulatedCluster.Locks.cs). These suites search the orderings of a few events, and also test each
/// grant's fencing token against a <see cref="FencingTokenStore"/>.
/// </remarks>
internal static class LockSuites
{
    private const string Safety = "I44, I45: two clients never hold a lock at the same instant by their own clocks, "
        + "and each holder's fencing token is greater than all earlier ones";
    private const string Liveness =
        "all nodes are in one view, a client that requests the lock gets it, and no unwanted lock is still held";

    private const string LockName = "orders";
    private const string SecondLockName = "invoices";

    /// <summary>
    /// The time allowed for a grant, in nanoseconds. It exceeds the wait for earlier leases to expire plus the clients' messages before and
    /// after it.
    /// </summary>
    private const long GrantTimeout = 2_000_000_000;

    public static IEnumerable<ClusterSuite> All =>
    [
        CreateSuite("lock-and-partition", Safety + "; this also holds across repeated partitions", PartitionRepeatedly),
        CreateSuite(
            "lock-and-pause",
            Safety
            + "; this also holds when the holder, its daemon or both freeze and then resume unaware, "
            + "in which case the holder's late writes are rejected",
            FreezeHolder),
        CreateSuite(
            "lock-and-view-change",
            Safety
            + "; this also holds when the lock is released and granted during a view change, and the next view has received only some of "
            + "those messages",
            GrantDuringViewChange),
        CreateSuite(
            "lock-and-restart", Safety + "; this also holds when all daemons crash and restart, after which no earlier lock is held",
            RestartAll),
        CreateSuite(
            "lock-and-old-table", Safety + "; this also holds when the holder is partitioned and no other node remembers the grant",
            LoseRecordOfGrant),
        CreateSuite(
            "lock-circle", "when two clients deadlock, exactly one of their requests is rejected, regardless of view changes",
            CreateDeadlock),
    ];

    private static ClusterSuite CreateSuite(string name, string safety, Action<ClusterIteration> script) =>
        new(name, safety, Liveness, new ClusterTemplate { Options = SplitBrainSuites.WithQuorum(3, quorum => quorum) }, script);

    /// <summary>Creates one client per node, in an order that the explorer chooses, and lets the first client acquire the lock.</summary>
    private static ModelLockClient[] StartClients(ClusterIteration run)
    {
        // No disk is lost and only one partition is quorate at a time, so fencing tokens must increase.
        run.World.EnableOperatorCommandCheck();
        var store = new FencingTokenStore();
        ModelLockClient[] clients =
            [.. run.ShufflePartitions(0, 1, 2).Select(position => new ModelLockClient(run.World, run.Hosts[position], store))];
        run.OnConverged = () => CheckLockIsAvailable(run, clients, new ModelLockClient(run.World, clients[0].Host, store));
        run.RunNow(() => clients[0].RequestLock(LockName));
        run.AdvanceTime(GrantTimeout, () => clients[0].GetHeldMode(LockName) is not null);
        return clients;
    }

    private static void CheckLockIsAvailable(ClusterIteration run, ModelLockClient[] clients, ModelLockClient last)
    {
        foreach (var client in clients) client.Stop();
        last.RequestLock(LockName);
        run.AdvanceTime(GrantTimeout, () => last.GetHeldMode(LockName) is not null);
        run.Assert(
            last.GetHeldMode(LockName) is not null,
            $"L1: a client on node {last.Host.Id} did not get {LockName}, although the cluster has converged and no other client wants it: "
            + $"{string.Join("; ", run.Hosts.Select(DescribeLockState))}");
        last.Stop();
    }

    private static string DescribeLockState(SimulatedHost host) => host.Node is not { } node ? $"{host.Id} is down"
        : $"{host.Id} {(node.Locks.EarlierLeasesExpired ? "knows that all earlier leases have expired" : node.Locks.HasCurrentTableInPrimaryView ? "is waiting for earlier leases to expire" : "has no lock table")} and lists ({string.Join(", ", node.Locks.Entries)})";

    /// <summary>Offers an action in which the client, if it holds the lock, releases it and requests it again.</summary>
    private static void OfferReleaseAndRequest(this ClusterIteration run, ModelLockClient client) => run.OfferAction(
        client.Host.NodeIndex,
        () =>
        {
            client.ReleaseLock(LockName);
            client.RequestLock(LockName);
        },
        run.ExploredStepCount, () => !client.IsFrozen && client.GetHeldMode(LockName) is not null, "release and request again");

    private static void PartitionRepeatedly(ClusterIteration run)
    {
        var clients = StartClients(run);
        run.RunNow(() => clients[1].RequestLock(LockName));
        for (var remaining = 2 + run.Choose(2); remaining > 0; remaining--)
        {
            var isolated = run.ChooseHost();
            if (run.Choose()) run.OfferReleaseAndRequest(clients[run.Choose(2)]);
            run.RunWithinSteps(12, run.Hosts.Count, () => run.Isolate(isolated));
            run.AdvanceByChosenTime();
        }

        if (run.Choose()) run.RunNow(run.Heal);
        run.Explore(12);
        run.HealAndAwaitConvergence();
    }

    private static void FreezeHolder(ClusterIteration run)
    {
        var clients = StartClients(run);
        run.RunNow(() => clients[1].RequestLock(LockName));
        for (var remaining = 1 + run.Choose(2); remaining > 0; remaining--)
        {
            // From 0.1 s to 2 s, which is long enough for another client to get the lock.
            var length = (1 + run.Choose(20)) * 100_000_000L;
            var (client, freezeTarget) = (clients[run.Choose(2)], run.Choose(3));
            if (freezeTarget != 1) run.OfferAction(client.Host.NodeIndex, () => client.Freeze(length), run.ExploredStepCount);
            if (freezeTarget != 0) run.OfferAction(client.Host.NodeIndex, () => client.Host.PauseDaemon(length), run.ExploredStepCount);
            run.Explore(15);
            if (run.Choose()) run.AdvanceByChosenTime();
            if (run.Choose()) run.OfferAction(run.Hosts.Count, () => run.Isolate(client.Host), run.ExploredStepCount);
            run.Explore(10);
            run.AdvanceByChosenTime();
        }

        run.HealAndAwaitConvergence();
    }

    /// <summary>
    /// Two clients request the lock while the holder releases it. A message from one of them is lost and its node is then isolated, so that
    /// each partition has a different wait queue.
    /// </summary>
    private static void GrantDuringViewChange(ClusterIteration run)
    {
        var clients = StartClients(run);
        var isolated = clients[1 + run.Choose(2)];
        var lost = run.Choose(3);
        foreach (var host in run.Hosts)
        {
            if (host != isolated.Host) run.DropDatagram(DatagramKind.Data, lost, host.NodeIndex);
        }

        run.OfferAction(clients[0].Host.NodeIndex, () => clients[0].ReleaseLock(LockName), run.ExploredStepCount + run.Choose(6));
        foreach (var client in clients[1..])
            run.OfferAction(client.Host.NodeIndex, () => client.RequestLock(LockName), run.ExploredStepCount + run.Choose(6));
        run.RunWithinSteps(30, run.Hosts.Count, () => run.Isolate(isolated.Host));
        run.Explore(15);
        run.AdvanceByChosenTime();
        run.Explore(15);
        run.HealAndAwaitConvergence();
    }

    private static void RestartAll(ClusterIteration run)
    {
        var clients = StartClients(run);
        run.RunNow(() => clients[1].RequestLock(LockName));
        foreach (var host in run.Hosts)
            run.OfferAction(host.NodeIndex, () => run.Crash(host), run.ExploredStepCount, () => host.IsRunning, "crash");
        run.Explore(12);
        foreach (var host in run.Hosts) run.RunNow(() => run.Crash(host), "crash");
        run.AfterEachStep = () => CheckNoEarlierLockSurvives(run);
        run.AdvanceByChosenTime();
        foreach (var host in run.Hosts)
            run.OfferAction(
                host.NodeIndex, () => host.Start(hasDisk: true), run.ExploredStepCount + run.Choose(10), () => !host.IsRunning, "start");
        run.Explore(40);
        run.AdvanceByChosenTime();
        run.HealAndAwaitConvergence();
    }

    private static void CheckNoEarlierLockSurvives(ClusterIteration run)
    {
        foreach (var host in run.Hosts)
        {
            if (host.Node is not { Locks.HasCurrentTableInPrimaryView: true } node) continue;
            foreach (var entry in node.Locks.Entries)
            {
                var owner = run.Hosts.First(other => other.Id == entry.Session.Node);
                run.Assert(
                    entry.Session.Incarnation == owner.IncarnationId.ShortId,
                    $"I46: node {host.Id} still lists {entry} after all daemons crashed");
            }
        }
    }

    /// <summary>
    /// One node misses the grant, and the node that saw it restarts and forgets it. Those two then form a view while the holder is
    /// partitioned.
    /// </summary>
    private static void LoseRecordOfGrant(ClusterIteration run)
    {
        var clients = StartClients(run);
        var (holder, forgetful, absent) = (clients[0], clients[1], clients[2]);
        if (run.Choose()) IsolateBriefly(run, forgetful.Host);
        if (run.Choose()) run.RunNow(() => holder.ReleaseLock(LockName));
        run.RunWithinSteps(12, run.Hosts.Count, () => run.Isolate(absent.Host));
        run.AdvanceByChosenTime();
        run.OfferAction(
            holder.Host.NodeIndex, () => holder.RequestLock(LockName), run.ExploredStepCount, () => holder.GetHeldMode(LockName) is null);
        run.Explore(12);
        run.AdvanceByChosenTime();
        run.OfferAction(forgetful.Host.NodeIndex, () => run.Crash(forgetful.Host), run.ExploredStepCount);
        run.OfferAction(run.Hosts.Count, () => run.Isolate(holder.Host), run.ExploredStepCount);
        run.Explore(12);
        run.OfferAction(
            forgetful.Host.NodeIndex, () => forgetful.Host.Start(hasDisk: true), run.ExploredStepCount, () => !forgetful.Host.IsRunning);
        run.OfferAction(absent.Host.NodeIndex, () => absent.RequestLock(LockName), run.ExploredStepCount);
        run.Explore(20);
        run.AdvanceByChosenTime();
        run.Explore(12);
        run.HealAndAwaitConvergence();
    }

    /// <summary>
    /// Isolates a node briefly. In the resulting view of all nodes, earlier leases have not expired yet, so the cluster must remember a
    /// release that happens in it.
    /// </summary>
    private static void IsolateBriefly(ClusterIteration run, SimulatedHost missed)
    {
        run.RunNow(() => run.Isolate(missed));
        run.AdvanceTime(GrantTimeout, () => run.Hosts.Any(host => host.LastRegularView?.Members.Count == 2));
        run.RunNow(run.Heal);
        run.AdvanceTime(GrantTimeout, () =>
            run.Hosts.All(host => host.LastRegularView?.Members.Count == 3 && host.Node is { Locks.HasCurrentTableInPrimaryView: true }));
    }

    private static void CreateDeadlock(ClusterIteration run)
    {
        var clients = StartClients(run);
        var (one, other) = (clients[0], clients[1]);
        run.RunNow(() => other.RequestLock(SecondLockName));
        run.AdvanceTime(GrantTimeout, () => other.GetHeldMode(SecondLockName) is not null);
        var isolated = run.ChooseHost();
        if (run.Choose()) run.OfferAction(run.Hosts.Count, () => run.Isolate(isolated), run.ExploredStepCount);
        run.RunWithinSteps(10, one.Host.NodeIndex, () => one.RequestLock(SecondLockName));
        run.RunWithinSteps(10, other.Host.NodeIndex, () => other.RequestLock(LockName));
        run.Explore(10);
        run.AdvanceByChosenTime();
        var end = run.OnConverged;
        run.OnConverged = () =>
        {
            // A partitioned client loses its lock. In that case there is no deadlock, and the other client may hold both locks.
            run.AdvanceTime(
                GrantTimeout, () => one.DeadlockRejections + other.DeadlockRejections > 0 || HoldsBothLocks(one) || HoldsBothLocks(other));
            run.Assert(
                one.DeadlockRejections + other.DeadlockRejections > 0 || HoldsBothLocks(one) || HoldsBothLocks(other),
                "L9: two clients are deadlocked, but neither request was rejected");
            run.Assert(
                one.DeadlockRejections + other.DeadlockRejections < 2,
                "S16: the requests of both deadlocked clients were rejected, instead of one");
            end?.Invoke();
        };
        run.HealAndAwaitConvergence();
    }

    private static bool HoldsBothLocks(ModelLockClient client) =>
        client.GetHeldMode(LockName) is not null && client.GetHeldMode(SecondLockName) is not null;
}
