using Membership.Exploration.Cluster.Suites;
using Membership.Failover;
using Membership.Quorum;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Exploration.Cluster.Services;

/// <summary>One iteration on a cluster of a <see cref="ServiceSetup"/>: its boot, the operator's commands and the final recovery.</summary>
internal sealed class ServiceScenario(ClusterIteration run)
{
    /// <summary>One second in nanoseconds, the unit of all times in the simulation.</summary>
    public const long Second = 1_000_000_000;

    /// <summary>The name of the exclusive service.</summary>
    public const string Database = "db";

    /// <summary>The name of the resource that is not exclusive.</summary>
    public const string Address = "address";

    /// <summary>Covers a witness decision, a turn of a pair, a repeated fencing attempt and a periodic probe.</summary>
    private const long Timeout = 60 * Second;

    private const long FormationTimeout = 5 * Second;
    private const long PollInterval = Second / 50;
    private const int StepsPerAction = 12;

    public static ResourceSpec DatabaseSpec { get; } = new(Database, "systemd", "{}") { Exclusive = true, FencesOnStopFailure = true };

    public ClusterIteration Run => run;

    /// <summary>Whether the operator powers fenced hosts on during the recovery. Otherwise the cluster must do that.</summary>
    public bool PowersOnByHand { get; set; }

    /// <summary>Starts all nodes, moves the service to a node that the explorer chooses, and returns that node.</summary>
    public SimulatedHost Boot()
    {
        var quorum = run.Hosts[0].ConfigurationFile;
        run.World.History.RequiresSingleQuoratePartition = run.World.ChecksStartsBeforeFencing = quorum.Mode != QuorumMode.TwoNode;
        if (quorum.Witness != WitnessAlgorithm.None)
        {
            run.World.History.RequiresPrimaryViewOverlap = false;
            _ = new VirtualWitness(run.World, quorum.Witness, quorum.WitnessVotes);
        }

        foreach (var host in run.Hosts) run.RunNow(() => host.Start(hasDisk: true));
        var isFormed = TryAwait(FormationTimeout, () => run.Hosts.All(host => host.LastRegularView?.Members.Count == run.Hosts.Count));
        run.Assert(isFormed, "I14: the cluster does not form");
        Expect("I60: the resources do not start", IsSettled);
        var owner = run.ChooseHost();
        run.RunNow(() => owner.SubmitOperatorCommand(new Operation.ResourceCommand(Database, ResourceAction.Move, owner.Id)));
        Expect("I60: the service does not move", () => owner.ServesResource(Database) && IsSettled());
        Command(ResourceAction.Move);
        run.AdvanceTime(Second / 10);
        return owner;
    }

    /// <summary>Submits a command for the service to a node in a primary view, if there is one.</summary>
    public void Command(ResourceAction action) => run.RunNow(() => run.Hosts.FirstOrDefault(IsPrimaryMember)
        ?.SubmitOperatorCommand(new Operation.ResourceCommand(Database, action, default)));

    /// <summary>Puts the service on hold, and waits until all nodes report that.</summary>
    public void Hold()
    {
        Command(ResourceAction.Hold);
        Expect("I60: the hold does not take effect", () => run.Hosts.All(host => GetStatus(host) is { IsHeld: true }));
        run.AdvanceTime(Second / 10);
    }

    /// <summary>Runs an action at one of the next few steps, which the explorer chooses.</summary>
    public void Interleave(SimulatedHost host, Action action) => run.RunWithinSteps(StepsPerAction, host.NodeIndex, action);

    /// <summary>Lets the explorer choose a host other than the given one.</summary>
    public SimulatedHost ChooseOther(SimulatedHost host) =>
        run.Hosts[(host.NodeIndex + 1 + run.Choose(run.Hosts.Count - 1)) % run.Hosts.Count];

    /// <summary>Partitions a node, crashes its daemon or cuts its power. The explorer chooses the fault and the step.</summary>
    public void Lose(SimulatedHost host)
    {
        Action[] faults = [() => run.Isolate(host), host.Crash, host.LosePower];
        Interleave(host, faults[run.Choose(faults.Length)]);
    }

    /// <summary>Applies one more fault to any node, or repairs one.</summary>
    public void Disturb()
    {
        var host = run.ChooseHost();
        Action[] changes =
        [
            run.Heal,
            () => host.Start(hasDisk: true),
            () => run.Isolate(host),
            () => Restart(host),
            () => host.PauseDaemon(2 * Second),
            () => host.FreezeKeeper(4 * Second),
            () => host.DisableFenceDevices(5 * Second),
        ];
        Interleave(host, changes[run.Choose(changes.Length)]);
    }

    /// <summary>Advances time until the condition holds, and fails the iteration with the message if that takes too long.</summary>
    public void Expect(string failure, Func<bool> condition)
    {
        if (!TryAwait(Timeout, condition)) run.Assert(false, $"{failure}: {string.Join("; ", run.Hosts.Select(Describe))}");
    }

    /// <summary>Advances time until the condition holds. Returns false if it still does not after the timeout.</summary>
    public bool TryAwait(long timeout, Func<bool> condition)
    {
        var (nextPoll, isMet) = (0L, false);
        run.AdvanceTime(timeout, () =>
        {
            if (run.World.Now < nextPoll) return false;
            nextPoll = run.World.Now + PollInterval;
            return isMet = condition();
        });
        return isMet || condition();
    }

    /// <summary>Waits until both resources run on nodes other than the given one, and the status shows that.</summary>
    public void ExpectTakeoverFrom(SimulatedHost lost, string invariant)
    {
        Expect(
            $"{invariant}: the resources stay down without node {lost.Id}",
            () => run.Hosts.Any(host => host != lost && host.ServesResource(Database))
                && run.Hosts.Any(host => host != lost && host.ServesResource(Address)));
        ExpectTruthfulStatus();
    }

    /// <summary>Checks I61 once failure detection and probes have had time to notice the latest change.</summary>
    public void ExpectTruthfulStatus()
    {
        if (TryAwait(Timeout, () => ResourceStatusChecker.FindMismatch(run.World) is null)) return;
        run.RunNow(() => ResourceStatusChecker.Check(run.World));
    }

    /// <summary>Checks after each step that the service has at most one copy, whoever started it.</summary>
    public void ForbidSecondCopy(string name = Database) => run.AfterEachStep = () =>
    {
        if (run.Hosts.Count(host => host.RunsService(name)) > 1) run.Assert(false, $"I51: {name} runs on two nodes at the same instant");
    };

    public void AssertNeverFenced(SimulatedHost host, string because) =>
        run.Assert(host.TimesFenced + host.WatchdogResetCount == 0, $"I55: node {host.Id} was fenced or reset although {because}");

    /// <summary>Ends all faults and holds, starts all nodes, and checks that the cluster recovers without further help.</summary>
    public void RepairAndAwaitRecovery()
    {
        run.RunNow(Repair);

        // The condition below is evaluated at events, and there are none without a daemon.
        if (!run.Hosts.Any(static host => host.IsRunning)) run.RunNow(() => StartHost(run.Hosts[0]));

        // A watchdog that has missed its feeds may still reset its host.
        if (run.Hosts[0].HasWatchdog) run.AdvanceTime(ServiceSetup.WatchdogTimeout);
        Expect("I52, I56: the cluster does not recover after the faults have ended", () =>
        {
            foreach (var host in run.Hosts.Where(static host => !host.IsRunning)) run.RunNow(() => StartHost(host));
            if (run.Hosts.All(IsPrimaryMember) && GetStatus(run.Hosts[0]) is { IsHeld: true }) Command(ResourceAction.Release);
            return IsSettled() && !TryAwait(Second, () => !IsSettled());
        });
        run.HealAndAwaitConvergence();
        run.RunNow(() => ResourceStatusChecker.Check(run.World));
    }

    /// <summary>Returns true if all nodes are in one view, report all resources as running, and are fencing no node.</summary>
    public bool IsSettled() => run.Hosts.All(host =>
        IsPrimaryMember(host) && host.LastRegularView?.Members.Count == run.Hosts.Count
        && host.Node?.Resources is { IsClear: true, Resources.Count: > 0, WithoutKeeper.Count: 0 } state
        && state.Resources.All(static resource => resource is { State: ResourceState.Running, IsHeld: false, UnmanagedOn.Count: 0 })
        && state.Fencing.All(static node => node.Executor is null));

    public static ResourceStatus? GetStatus(SimulatedHost host) =>
        host.Node?.Resources.Resources.FirstOrDefault(static resource => resource.Spec.Name == Database);

    private static bool IsPrimaryMember(SimulatedHost host) => host is { IsLeaving: false, Node.Resources.IsPrimary: true };

    private static void Restart(SimulatedHost host)
    {
        host.Crash();
        host.Start(hasDisk: true);
    }

    private void Repair()
    {
        run.Heal();
        run.World.EndFencingFaults();
        foreach (var host in run.Hosts)
        {
            host.RepairProbes();
            host.WakeKeeper();
            host.ResumeDaemon();
        }
    }

    private void StartHost(SimulatedHost host)
    {
        if (PowersOnByHand && host.IsPoweredOffByFencing) host.PowerOnManually();
        host.Start(hasDisk: true);
    }

    private static string Describe(SimulatedHost host)
    {
        if (host.Node?.Resources is not { } state) return $"node {host.Id} is {(host.IsPoweredOffByFencing ? "fenced" : "down")}";
        if (!state.IsPrimary) return $"node {host.Id} is in no primary view";
        var resources = state.Resources.Select(static resource => $"{resource.Spec.Name} {resource.State} ({resource.Reason})");
        return $"node {host.Id} reports {string.Join(", ", resources)}";
    }
}
