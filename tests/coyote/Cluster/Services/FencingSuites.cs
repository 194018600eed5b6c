using Membership.Exploration.Cluster.Suites;
using Membership.Failover;
using Membership.Virtual;
using static Membership.Exploration.Cluster.Services.QuorumSetups;
using static Membership.Exploration.Cluster.Services.ServiceScenario;

namespace Membership.Exploration.Cluster.Services;

/// <summary>Suites in which fence devices, with one or two levels and power supplies, power off a lost node.</summary>
internal static class FencingSuites
{
    private const string Safety = "I51, I55, I57: an exclusive service never runs twice, and only a node that blocks it is fenced";
    private const string LockName = "orders";

    public static IEnumerable<ClusterSuite> All =>
    [
        new ServiceSetup(Majority, PairWithWitness).CreateSuite(
            "fence-lost-node", Safety + "; a lost owner is fenced and the service fails over", LoseOneNode),
        new ServiceSetup(Majority) { Fencing = options => options with { StaysOff = true } }.CreateSuite(
            "fence-stays-off", Safety + "; with after: off, only an operator powers the node on again", LoseOwnerThatStaysOff),
        new ServiceSetup(Majority, PairWithWitness) { Fencing = options => options with { FalseSuccessRate = 0.2 } }.CreateSuite(
            "fence-and-views", Safety + "; this also holds when devices lie and further faults interrupt the operation", InterruptFencing),
        new ServiceSetup(Pair, PairWithStartWait).CreateSuite(
            "fence-pair", "I51, I53, I54: the nodes of a partitioned pair never fence each other", RaceInPair),
        new ServiceSetup(Majority, Pair) { Fencing = options => options with { MaxLateSwitchDelay = ServiceSetup.LateSwitchDelayMax } }
            .CreateSuite("fence-late-device", Safety + "; this also holds when a device acts after its agent was killed", SwitchLate),
        new ServiceSetup(Majority) { Fencing = options => options with { HungStopRate = 0.3 } }.CreateSuite(
            "fence-failed-stop", Safety + "; a service whose stop hangs starts elsewhere only after its process is gone", HangStop),
        new ServiceSetup(Pair) { Fencing = options => options with { ForLocks = true } }.CreateSuite(
            "fence-for-locks", "I44, I54: with for_locks, a waiting client gets the lock of a lost node, but only after fencing",
            LoseLockHolder),
        new ServiceSetup(Majority, Pair) { CloneName = "dlm" }.CreateSuite(
            "fence-requested", "I54, I65: a client's request is answered only when the lost copy is gone", RequestFencing),
    ];

    /// <summary>Two copies lose each other, with or without a fault of a node, and each may ask for the other to be fenced.</summary>
    private static void RequestFencing(ServiceScenario scenario)
    {
        var run = scenario.Run;
        scenario.Boot();
        var lost = run.ChooseHost();
        var peer = scenario.ChooseOther(lost);
        if (run.Choose()) run.RunNow(() => lost.FreezeKeeper(30 * Second));
        if (run.Choose()) scenario.Lose(lost);
        scenario.Interleave(peer, () => peer.FencingClient.Request(lost, $"dlm@n{lost.Id}"));
        if (run.Choose()) scenario.Interleave(lost, () => lost.FencingClient.Request(peer, $"dlm@n{peer.Id}"));
        run.AdvanceByChosenTime();
        if (run.Choose()) scenario.Interleave(lost, run.Heal);
        scenario.Expect("I65: the request is never answered", () => peer.FencingClient.Proof is not null || peer.TimesFenced > 0);
        foreach (var host in run.Hosts) run.RunNow(host.FencingClient.Withdraw);
    }

    private static void LoseOneNode(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        var lost = run.Choose() ? scenario.ChooseOther(owner) : owner;
        scenario.Lose(lost);
        run.AdvanceTime(3 * Second);

        // The witness decides which half of a partitioned pair continues.
        if (run.Hosts.Count == 2 && lost.IsRunning)
        {
            scenario.Expect("I52: the service stays down", () => run.Hosts.Any(host => host.ServesResource(Database)));
            return;
        }

        scenario.ExpectTakeoverFrom(lost, "I52");
        if (run.Hosts.Count == 2) return;
        foreach (var host in run.Hosts.Where(host => host != owner || lost != owner))
            scenario.AssertNeverFenced(host, "it blocked nothing");
    }

    private static void LoseOwnerThatStaysOff(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        scenario.PowersOnByHand = true;
        scenario.Interleave(owner, () => run.Isolate(owner));
        scenario.Expect("I52: the lost owner is not fenced", () => owner.IsPoweredOffByFencing);
        if (run.Choose()) scenario.Interleave(owner, run.Heal);
        scenario.ExpectTakeoverFrom(owner, "I52");
        run.AdvanceTime(3 * Second);
        run.Assert(owner.IsPoweredOffByFencing, $"OFF: node {owner.Id} was powered on again although it has after: off");
    }

    private static void InterruptFencing(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        scenario.PowersOnByHand = true;
        scenario.Lose(owner);
        if (run.Choose()) AwaitFencingDecision(scenario);
        else run.AdvanceByChosenTime();
        for (var remaining = 1 + run.Choose(2); remaining > 0; remaining--)
        {
            scenario.Disturb();
            run.AdvanceByChosenTime();
        }
    }

    private static void RaceInPair(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        scenario.Interleave(owner, () => run.Isolate(owner));
        if (run.Choose())
        {
            scenario.PowersOnByHand = true;
            AwaitFencingDecision(scenario);
            scenario.Disturb();
            run.AdvanceByChosenTime();
            return;
        }

        scenario.Expect("I52: neither node is fenced", () => run.World.FencingStatistics.FencedHostCount > 0);
        // The loser boots behind the partition, and its turn passes.
        run.AdvanceTime(12 * Second);
        scenario.AssertNeverFenced(owner, "it had the first turn");
        scenario.ExpectTakeoverFrom(run.Hosts[1 - owner.NodeIndex], "I52");
    }

    private static void SwitchLate(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        scenario.PowersOnByHand = true;
        scenario.Interleave(owner, () => run.Isolate(owner));
        AwaitFencingDecision(scenario);
        run.AdvanceByChosenTime();
        if (run.Choose()) scenario.Interleave(owner, run.Heal);
        run.AdvanceTime(run.Choose(5) * Second);
        run.RunNow(run.World.EndFencingFaults);
        run.AdvanceTime(ServiceSetup.LateSwitchDelayMax);
    }

    private static void HangStop(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        scenario.PowersOnByHand = true;
        var target = scenario.ChooseOther(owner);
        scenario.Interleave(
            target, () => target.SubmitOperatorCommand(new Operation.ResourceCommand(Database, ResourceAction.Move, target.Id)));
        run.AdvanceByChosenTime();
        if (run.Choose()) scenario.Disturb();
        else scenario.Expect("I52: the service does not move", () => target.ServesResource(Database));
        run.AdvanceByChosenTime();
    }

    private static void LoseLockHolder(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        var (store, lost) = (new FencingTokenStore(), scenario.ChooseOther(owner));
        var (holder, waiter) = (new ModelLockClient(run.World, lost, store), new ModelLockClient(run.World, owner, store));
        run.RunNow(() => holder.RequestLock(LockName));
        scenario.Expect("L1: the lock is not granted", () => holder.GetHeldMode(LockName) is not null);
        scenario.Interleave(owner, () => waiter.RequestLock(LockName));
        scenario.Lose(lost);
        scenario.Expect("L1: the waiting client does not get the lock", () => waiter.GetHeldMode(LockName) is not null);
        run.RunNow(holder.Stop);
        run.RunNow(waiter.Stop);
    }

    private static void AwaitFencingDecision(ServiceScenario scenario) => scenario.TryAwait(
        10 * Second, () => scenario.Run.Hosts.Any(IsAwareOfFencing));

    private static bool IsAwareOfFencing(SimulatedHost host) =>
        host.Node?.Resources.Fencing.Any(static node => node.Executor is not null) == true;
}
