using Membership.Links;
using Membership.Node;
using Membership.Totem;
using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>Suites in which daemons crash, pause or shut down cleanly at any step of the protocol.</summary>
internal static class CrashSuites
{
    private const string VirtualSynchrony =
        "I22, I23, I25, I28: nodes that move to the next view together have delivered the same messages, "
        + "and a message delivered as safe on any node reaches all members";

    /// <summary>
    /// The longest pause that the lan timing profile tolerates without a view change, in nanoseconds. See the documentation on timing.
    /// </summary>
    private const long ToleratedPause = 300_000_000;

    /// <summary>A pause that, with one heartbeat interval and some reordering, is still shorter than link_down.</summary>
    private const long SlowAnswerPause = 400_000_000;

    public static IEnumerable<ClusterSuite> All =>
    [
        new ClusterSuite(
            "crash", VirtualSynchrony, "all three nodes are in one view after the crashed node restarts",
            new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                run.OfferTraffic(6);
                run.OfferCrashAndRestart();
                run.Explore(80);
                run.HealAndAwaitConvergence();
            }),
        new ClusterSuite(
            "crash-while-forming", VirtualSynchrony + "; a second crash that interrupts the recovery from the first loses no messages",
            "all four nodes are in one view after the crashed nodes restart",
            new ClusterTemplate { Options = ClusterTemplate.CreateOptions(4) },
            run =>
            {
                run.OfferTraffic(6, 30);
                run.OfferCrashAndRestart(16);
                run.OfferCrashAndRestart(when: () => IsAnyNodeFormingRing(run));
                run.Explore(90);
                run.HealAndAwaitConvergence();
            }),
        new ClusterSuite(
            "crash-while-synchronising",
            "I32, I33, I36: a crash during the exchange of group lists or quorum reports leaves no stale members or votes",
            "all three nodes are in one view and agree on the groups",
            new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions, ExtraSetup = world => FormationSuites.BeginMerge(world, 2) },
            run =>
            {
                run.OfferTraffic(4);
                run.OfferCrashAndRestart(10, () => IsAnyNodeSynchronizing(run));
                run.OfferCrashAndRestart(when: () => IsAnyNodeSynchronizing(run));
                run.Explore(90);
                run.HealAndAwaitConvergence();
            }),
        new ClusterSuite(
            "join-and-die",
            "I33, I34, I37: a node that joins and crashes during the state exchange is a member on all nodes or on none, "
            + "and leaves no stale group member",
            "all four nodes are in one view and agree on the groups",
            new ClusterTemplate { Options = ClusterTemplate.CreateOptions(4), AbsentNodeCount = 1 },
            run =>
            {
                var joiner = run.Hosts[^1];
                run.OfferAction(joiner.NodeIndex, () => ScenarioActions.RestartNode(run, joiner));
                run.OfferTraffic(4);
                var isPowerLoss = run.Choose();
                run.OfferAction(joiner.NodeIndex, () => run.Crash(joiner, isPowerLoss), run.Choose(70), () =>
                    IsAnyNodeSynchronizing(run) || IsAnyNodeFormingRing(run));
                run.Explore(90);
                run.HealAndAwaitConvergence();
            }),
        new ClusterSuite(
            "pause",
            "D15, I15: a node that pauses for at most half of link_down stays in the view, and one that pauses for longer than link_down "
            + "delivers nothing more from its old view",
            "all three nodes are in one view", new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                var view = run.Hosts[0].LastRegularView;
                var pausedHost = run.ChooseHost();
                var length = (1 + run.Choose(20)) * 50_000_000L;
                run.OfferTraffic(6);
                run.OfferAction(pausedHost.NodeIndex, () => pausedHost.PauseDaemon(length), run.Choose(50));
                run.OfferTimeJumps(1);
                run.Explore(80);
                run.HealAndAwaitConvergence();
                if (length <= ToleratedPause) run.AssertViewUnchanged(view, $"node {pausedHost.Id} paused for {length / 1_000_000} ms");
            }),
        new ClusterSuite(
            "slow-machine", "I16 to I25: a node that takes up to 50 ms per batch delays the others but breaks no ordering guarantee",
            "all three nodes are in one view", new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                var slow = run.ChooseHost();
                var cost = (1 + run.Choose(10)) * 5_000_000L;
                run.OfferTraffic(6);
                run.OfferAction(slow.NodeIndex, () => slow.BatchDelay = cost, run.Choose(20));
                run.OfferTimeJumps(1);
                run.OfferAction(slow.NodeIndex, () => slow.BatchDelay = 0, 50, () => slow.BatchDelay > 0);
                run.Explore(80);
                run.HealAndAwaitConvergence();
            }),
        new ClusterSuite(
            "slow-during-failure", "I75: a node that is slow to answer while another node fails is not declared dead",
            "all four nodes are in one view", new ClusterTemplate { Options = ClusterTemplate.CreateOptions(4) }, DelayAnswerToProbes),
        new ClusterSuite(
            "leave-and-crash",
            VirtualSynchrony + "; a clean shutdown that races with a crash loses no message that the remaining nodes accepted",
            "all three nodes are in one view after they restart", new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                var leaver = run.ChooseHost();
                var returns = run.Choose();
                run.OfferTraffic(5, 30);
                run.OfferAction(leaver.NodeIndex, leaver.LeaveCluster, run.Choose(30), () => leaver.IsRunning);
                run.OfferCrashAndRestart(40);
                run.OfferAction(leaver.NodeIndex, () => ScenarioActions.RestartNode(run, leaver), 40, () => returns && !leaver.IsRunning);
                run.Explore(80);
                run.HealAndAwaitConvergence();
            }),
        new ClusterSuite(
            "all-leave", "I22, I24: no accepted message is lost when all nodes shut down cleanly, in any order",
            "all three nodes are in one view after the service manager restarts them",
            new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                run.OfferTraffic(5, 20);
                foreach (var host in run.Hosts) run.OfferAction(host.NodeIndex, host.LeaveCluster, run.Choose(40), () => host.IsRunning);
                run.Explore(80);
                run.HealAndAwaitConvergence();
            }),
    ];

    private static void DelayAnswerToProbes(ClusterIteration run)
    {
        var (failed, slow) = (run.Hosts[0], run.Hosts[1 + run.Choose(3)]);
        var isDeclaredDead = false;
        run.World.LogEventReported = (host, logEvent) =>
            isDeclaredDead |= host != failed && logEvent is NodeLogEvent.Peer { State: PeerState.Dead } peer && peer.Node == slow.Id;
        run.AdvanceTime(2 * ToleratedPause);
        run.RunNow(() => run.Isolate(failed));
        run.AdvanceTime(run.Choose(8) * 40_000_000L);
        run.RunNow(() => slow.PauseDaemon(SlowAnswerPause));
        run.Explore(60);
        run.AdvanceTime(4 * ToleratedPause);
        run.Assert(!isDeclaredDead, $"I75: node {slow.Id} was declared dead after a pause of {SlowAnswerPause / 1_000_000} ms");
        run.HealAndAwaitConvergence();
    }

    private static bool IsAnyNodeFormingRing(ClusterIteration run) => IsAnyNodeFormingRing(run.Hosts);

    public static bool IsAnyNodeFormingRing(IReadOnlyList<SimulatedHost> hosts)
    {
        foreach (var host in hosts)
        {
            if (host.Node is { RingState: TotemState.Commit or TotemState.Recovery or TotemState.Gather }) return true;
        }
        return false;
    }

    public static bool IsAnyNodeSynchronizing(ClusterIteration run)
    {
        foreach (var host in run.Hosts)
        {
            if (host.Node is { View: not null } node && (node.Groups.IsExchangingJoinLists || node.Quorum.IsSynchronizing)) return true;
        }
        return false;
    }
}
