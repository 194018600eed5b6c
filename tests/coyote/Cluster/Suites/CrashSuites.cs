using Membership.Totem;
using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>Suites in which daemons crash, pause or shut down cleanly at any step of the protocol.</summary>
internal static class CrashSuites
{
    private const string VirtualSynchrony = "I22, I23, I25, I28: nodes that move to the next view together have delivered the same messages, and a message delivered as safe on any node reaches all members";

    /// <summary>The longest pause that the lan timing profile tolerates without a view change, in nanoseconds. See the documentation on timing.</summary>
    private const long ToleratedPause = 300_000_000;

    public static IEnumerable<ClusterSuite> All =>
    [
        new ClusterSuite(
            "crash", VirtualSynchrony, "all three nodes are in one view after the crashed node restarts", new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                run.OfferTraffic(6);
                run.OfferCrashAndRestart();
                run.Explore(80);
                run.Settle();
            }),
        new ClusterSuite(
            "crash-while-forming", VirtualSynchrony + "; a second crash that interrupts the recovery from the first loses no messages", "all four nodes are in one view after the crashed nodes restart", new ClusterTemplate { Options = ClusterTemplate.CreateOptions(4) },
            run =>
            {
                run.OfferTraffic(6, 30);
                run.OfferCrashAndRestart(16);
                run.OfferCrashAndRestart(when: () => IsAnyNodeFormingRing(run));
                run.Explore(90);
                run.Settle();
            }),
        new ClusterSuite(
            "crash-while-synchronising", "I32, I33, I36: a crash during the exchange of group lists or quorum reports leaves no stale members or votes",
            "all three nodes are in one view and agree on the groups", new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions, Prepare = world => FormationSuites.BeginMerge(world, 2) },
            run =>
            {
                run.OfferTraffic(4);
                run.OfferCrashAndRestart(10, () => IsAnyNodeSynchronizing(run));
                run.OfferCrashAndRestart(when: () => IsAnyNodeSynchronizing(run));
                run.Explore(90);
                run.Settle();
            }),
        new ClusterSuite(
            "join-and-die", "I33, I34, I37: a node that joins and crashes during the state exchange is a member on all nodes or on none, and leaves no stale group member",
            "all four nodes are in one view and agree on the groups", new ClusterTemplate { Options = ClusterTemplate.CreateOptions(4), AbsentNodes = 1 },
            run =>
            {
                var joiner = run.Hosts[^1];
                run.Offer(joiner.Position, () => ScenarioActions.RestartNode(run, joiner));
                run.OfferTraffic(4);
                var isPowerLoss = run.Choose();
                run.Offer(joiner.Position, () => run.Crash(joiner, isPowerLoss), run.Choose(70), () => IsAnyNodeSynchronizing(run) || IsAnyNodeFormingRing(run));
                run.Explore(90);
                run.Settle();
            }),
        new ClusterSuite(
            "pause", "D15, I15: a node that pauses for at most half of link_down stays in the view, and one that pauses for longer than link_down delivers nothing more from its old view", "all three nodes are in one view", new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                var view = run.Hosts[0].View;
                var pausedHost = run.ChooseHost();
                var length = (1 + run.Choose(20)) * 50_000_000L;
                run.OfferTraffic(6);
                run.Offer(pausedHost.Position, () => pausedHost.Pause(length), run.Choose(50));
                run.OfferTimeJumps(1);
                run.Explore(80);
                run.Settle();
                if (length <= ToleratedPause) run.AssertViewUnchanged(view, $"node {pausedHost.Id} paused for {length / 1_000_000} ms");
            }),
        new ClusterSuite(
            "slow-machine", "I16 to I25: a node that takes up to 50 ms per batch delays the others but breaks no ordering guarantee", "all three nodes are in one view", new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                var slow = run.ChooseHost();
                var cost = (1 + run.Choose(10)) * 5_000_000L;
                run.OfferTraffic(6);
                run.Offer(slow.Position, () => slow.BatchDelay = cost, run.Choose(20));
                run.OfferTimeJumps(1);
                run.Offer(slow.Position, () => slow.BatchDelay = 0, 50, () => slow.BatchDelay > 0);
                run.Explore(80);
                run.Settle();
            }),
        new ClusterSuite(
            "leave-and-crash", VirtualSynchrony + "; a clean shutdown that races with a crash loses no message that the remaining nodes accepted", "all three nodes are in one view after they restart", new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                var leaver = run.ChooseHost();
                var returns = run.Choose();
                run.OfferTraffic(5, 30);
                run.Offer(leaver.Position, leaver.Leave, run.Choose(30), () => leaver.IsRunning);
                run.OfferCrashAndRestart(40);
                run.Offer(leaver.Position, () => ScenarioActions.RestartNode(run, leaver), 40, () => returns && !leaver.IsRunning);
                run.Explore(80);
                run.Settle();
            }),
        new ClusterSuite(
            "all-leave", "I22, I24: no accepted message is lost when all nodes shut down cleanly, in any order", "all three nodes are in one view after the service manager restarts them", new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                run.OfferTraffic(5, 20);
                foreach (var host in run.Hosts) run.Offer(host.Position, host.Leave, run.Choose(40), () => host.IsRunning);
                run.Explore(80);
                run.Settle();
            }),
    ];

    private static bool IsAnyNodeFormingRing(ClusterRun run) => IsAnyNodeFormingRing(run.Hosts);

    public static bool IsAnyNodeFormingRing(IReadOnlyList<Host> hosts)
    {
        foreach (var host in hosts)
        {
            if (host.Node is { State: TotemState.Commit or TotemState.Recovery or TotemState.Gather }) return true;
        }
        return false;
    }

    public static bool IsAnyNodeSynchronizing(ClusterRun run)
    {
        foreach (var host in run.Hosts)
        {
            if (host.Node is { View: not null } node && (node.Groups.IsSynchronising || node.Quorum.IsSynchronizing)) return true;
        }
        return false;
    }
}
