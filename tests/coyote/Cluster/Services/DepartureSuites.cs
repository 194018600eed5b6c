using Membership.Exploration.Cluster.Suites;
using Membership.Failover;
using Membership.Virtual;
using static Membership.Exploration.Cluster.Services.ServiceScenario;

namespace Membership.Exploration.Cluster.Services;

/// <summary>Suites in which a daemon stops for good. The explorer chooses the quorum mode.</summary>
internal static class DepartureSuites
{
    private const string Safety = "I41, I51: no resource runs twice when a node departs";
    private const string LockName = "orders";

    /// <summary>Longer than the first turn of a pair, in which a node that has lost its peer would fence it.</summary>
    private const long ObservationTime = 10 * Second;

    private static readonly ServiceSetup Setup = new(QuorumSetups.All) { HasWatchdogs = true };

    public static IEnumerable<ClusterSuite> All =>
    [
        Setup.CreateSuite(
            "departure", "I60: a node that stops cleanly is not fenced, and its resources move, even if a survivor restarts", Depart),
        Setup.CreateSuite("departure-and-faults", Safety + " and a partition or crash interrupts any step of that", InterruptDeparture),
        Setup.CreateSuite(
            "departure-and-return", Safety + " and restarts behind a partition, and it fences no node", ReturnBehindPartition),
        Setup.CreateSuite(
            "departure-and-locks", "I44, I60: a lock of a departing node is granted again, but only after its lease has expired",
            DepartWithLock),
        Setup.CreateSuite(
            "departure-without-exit", "I44: a daemon that has departed renews no lease, even if it never exits", DepartWithoutExit),
        Setup.CreateSuite("departure-on-hold", Safety + " and leaves a held service running, for which it is not fenced", DepartOnHold),
    ];

    private static void Depart(ServiceScenario scenario)
    {
        var run = scenario.Run;
        var leaver = BootAndChooseLeaver(scenario);
        run.World.IsFaultFree = true;
        StopCleanly(scenario, leaver);
        ExpectTakeover(scenario, leaver);
        if (run.Choose())
        {
            var survivor = scenario.ChooseOther(leaver);
            scenario.Interleave(survivor, () => survivor.LeaveForRestart(30 * Second));
            scenario.Expect("I60: the daemon does not leave", () => !survivor.IsRunning);
            run.RunNow(() => survivor.Start(hasDisk: true));
        }

        run.AdvanceTime(ObservationTime);
    }

    private static void InterruptDeparture(ServiceScenario scenario)
    {
        var run = scenario.Run;
        var leaver = BootAndChooseLeaver(scenario);
        scenario.PowersOnByHand = true;
        if (run.Choose()) scenario.Interleave(leaver, () => leaver.FreezeKeeper(3 * Second));
        run.RunNow(leaver.StopCleanly);
        // Stopping the resources takes many steps. The ordering of the departure follows it.
        if (run.Choose()) run.AdvanceTime(5 * Second, () => leaver.Node is not { HasReleasedResources: false });
        run.Explore(run.Choose(30));
        scenario.Lose(run.Choose() ? scenario.ChooseOther(leaver) : leaver);
        run.AdvanceByChosenTime();
        if (run.Choose()) scenario.Disturb();
        run.AdvanceTime(run.Choose(4) * Second);
    }

    private static void ReturnBehindPartition(ServiceScenario scenario)
    {
        var run = scenario.Run;
        var leaver = BootAndChooseLeaver(scenario);
        StopCleanly(scenario, leaver);
        if (run.Choose()) run.AdvanceByChosenTime();
        else ExpectTakeover(scenario, leaver);
        if (run.Choose()) run.RunNow(leaver.LosePower);
        run.RunNow(() => run.Isolate(leaver));
        scenario.Interleave(leaver, () => leaver.Start(hasDisk: true));
        run.AdvanceTime(ObservationTime + (3 * Second));
        if (QuorumSetups.IsEssential(leaver)) return;
        foreach (var host in run.Hosts.Where(host => host != leaver)) scenario.AssertNeverFenced(host, "the other node had departed");
    }

    private static void DepartWithLock(ServiceScenario scenario)
    {
        var run = scenario.Run;
        var leaver = BootAndChooseLeaver(scenario);
        run.World.IsFaultFree = true;
        var store = new FencingTokenStore();
        var local = new ModelLockClient(run.World, leaver, store);
        var remote = new ModelLockClient(run.World, scenario.ChooseOther(leaver), store);
        var (first, second) = run.Choose() ? (remote, local) : (local, remote);
        run.RunNow(() => first.RequestLock(LockName));
        scenario.Expect("L1: the lock is not granted", () => first.GetHeldMode(LockName) is not null);
        if (run.Choose()) run.RunNow(() => local.Freeze(Second));
        run.RunNow(leaver.StopCleanly);
        scenario.Interleave(second.Host, () => second.RequestLock(LockName));
        scenario.Expect("I60: the daemon does not stop", () => !leaver.IsRunning);
        if (!QuorumSetups.IsEssential(leaver))
            scenario.Expect("I60: the remaining client does not get the lock", () => remote.GetHeldMode(LockName) is not null);
        run.RunNow(local.Stop);
        run.RunNow(remote.Stop);
    }

    private static void DepartWithoutExit(ServiceScenario scenario)
    {
        var run = scenario.Run;
        var leaver = BootAndChooseLeaver(scenario);
        var store = new FencingTokenStore();
        var local = new ModelLockClient(run.World, leaver, store);
        var remote = new ModelLockClient(run.World, scenario.ChooseOther(leaver), store);
        run.RunNow(() => local.RequestLock(LockName));
        scenario.Expect("L1: the lock is not granted", () => local.GetHeldMode(LockName) is not null);
        run.RunNow(() => remote.RequestLock(LockName));
        run.RunNow(() => leaver.DeliverToNode(leaver.DaemonGeneration, node => node.ReleaseResources(leaver.LocalTime, leaver)));
        scenario.Expect("I60: the resources do not stop", () => leaver.Node is { HasReleasedResources: true });
        scenario.Interleave(leaver, () => leaver.DeliverToNode(leaver.DaemonGeneration, node => node.Depart(leaver.LocalTime, leaver)));
        scenario.Expect("I60: the departure is not ordered", () => leaver.Node is { IsDepartureComplete: true });
        scenario.Interleave(leaver, () => run.Isolate(leaver));
        run.AdvanceTime(4 * Second);
        run.Assert(local.GetHeldMode(LockName) is null, $"I44: a client on node {leaver.Id} still holds a lock after the departure");
        run.RunNow(leaver.Crash);
        run.RunNow(local.Stop);
        run.RunNow(remote.Stop);
    }

    private static void DepartOnHold(ServiceScenario scenario)
    {
        var run = scenario.Run;
        var leaver = BootAndChooseLeaver(scenario);
        run.World.IsFaultFree = true;
        scenario.ForbidSecondCopy();
        scenario.Hold();
        StopCleanly(scenario, leaver);
        run.AdvanceTime(ObservationTime);
        run.Assert(
            run.Hosts.Any(static host => host.RunsService(Database)) || QuorumSetups.IsEssential(leaver),
            "I60: the held service stopped");
        scenario.ExpectTruthfulStatus();
        if (!run.Choose()) return;

        // Once the hold is released, a node that still runs the service blocks it.
        run.World.IsFaultFree = !leaver.RunsService(Database);
        scenario.Command(ResourceAction.Release);
        run.AdvanceTime(ObservationTime);
    }

    private static SimulatedHost BootAndChooseLeaver(ServiceScenario scenario)
    {
        var owner = scenario.Boot();
        return scenario.Run.Choose(3) == 2 ? scenario.ChooseOther(owner) : owner;
    }

    private static void StopCleanly(ServiceScenario scenario, SimulatedHost leaver)
    {
        scenario.Interleave(leaver, leaver.StopCleanly);
        scenario.Run.AdvanceTime(5 * Second, () => leaver.Node is not { HasReleasedResources: false });
        scenario.Run.Explore(30);
        scenario.Expect("I60: the daemon does not stop", () => !leaver.IsRunning);
    }

    private static void ExpectTakeover(ServiceScenario scenario, SimulatedHost leaver)
    {
        if (!QuorumSetups.IsEssential(leaver)) scenario.ExpectTakeoverFrom(leaver, "I60");
    }
}
