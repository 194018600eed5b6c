using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>Suites that drop each kind of message, at most twice, in the protocol phase that depends on it.</summary>
internal static class MessageLossSuites
{
    private const string Safety = "I16 to I25: losing a message of any kind changes neither the order nor the set of delivered messages";
    private const string Liveness = "all three nodes are in one view and every accepted message is delivered";

    /// <summary>
    /// The time allowed for a clean shutdown, in nanoseconds. It ends at the token timeout at the latest, after which the leave message is
    /// repeated.
    /// </summary>
    private const long LeaveTimeout = 1_100_000_000;

    /// <summary>
    /// The time within which a silent node must be removed from the view, in nanoseconds. This is the lan profile's guarantee for an
    /// unplugged cable.
    /// </summary>
    private const long RemovalTimeout = 1_000_000_000;

    public static IEnumerable<ClusterSuite> All =>
    [
        CreateSteadyStateSuite("loss-token", DatagramKind.Token, 20),
        CreateSteadyStateSuite("loss-data", DatagramKind.Data, 12),
        CreateSteadyStateSuite("loss-hold-cancel", DatagramKind.HoldCancel, 3),
        CreateSteadyStateSuite("loss-heartbeat", DatagramKind.Heartbeat, 12),
        CreateViewChangeSuite("loss-join", DatagramKind.Join, 16),
        CreateViewChangeSuite("loss-commit-token", DatagramKind.CommitToken, 8),
        CreateViewChangeSuite("loss-announce", DatagramKind.Announce, 3),
        CreateViewChangeSuite("loss-handshake", DatagramKind.Handshake, 6),
        new ClusterSuite(
            "loss-leave", Safety + "; removing a node that shuts down cleanly takes no longer than removing a dead one",
            "all three nodes are in one view after the node restarts", new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                var leaver = run.ChooseHost();
                var isLeaveRequested = false;
                run.OfferTraffic(4);
                run.DropDatagram(run.Choose() ? DatagramKind.Leave : DatagramKind.Leaving, run.Choose(3));
                run.DropDatagram(DatagramKind.Leave, run.Choose(4));
                run.OfferAction(leaver.NodeIndex, () => { leaver.LeaveCluster(); isLeaveRequested = true; }, run.Choose(20));
                run.Explore(ScenarioActions.DefaultSteps);
                if (isLeaveRequested) CheckNodeHasLeft(run, leaver);
                run.HealAndAwaitConvergence();
            }),
        new ClusterSuite(
            "copies-and-overtaking", "I2, I16, I17, I20: duplicated and reordered datagrams have no effect", Liveness,
            new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                run.ReorderWindowNs = 90_000_000;
                run.OfferTraffic(7);
                for (var i = 0; i < 4; i++)
                {
                    var number = run.Choose(4);
                    run.OfferAction(run.Hosts.Count, () => run.DuplicateDatagram(number), run.Choose(ScenarioActions.DefaultSteps));
                }
                run.Explore(80);
                run.HealAndAwaitConvergence();
            }),
    ];

    private static void CheckNodeHasLeft(ClusterIteration run, SimulatedHost leaver)
    {
        run.AdvanceTime(LeaveTimeout);
        run.Assert(!leaver.IsRunning, $"D16: node {leaver.Id} is still running {LeaveTimeout / 1_000_000} ms after it was asked to leave");
        run.AdvanceTime(RemovalTimeout);
        foreach (var host in run.Hosts)
        {
            if (host == leaver) continue;
            run.Assert(
                host.LastRegularView is { } view && view.Members.All(member => member.Node != leaver.Id),
                $"D16: node {leaver.Id} has left, but {RemovalTimeout / 1_000_000} ms later it is still a member of view "
                + $"{host.LastRegularView?.Id} on node {host.Id}");
        }
    }

    private static ClusterSuite CreateSteadyStateSuite(string name, DatagramKind kind, int among) => new(
        name, Safety, Liveness, new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
        run =>
        {
            run.OfferTraffic(6);
            run.DropOneOrTwoDatagrams(kind, among);
            if (run.Choose()) run.OfferTimeJumps(1);
            run.Explore(80);
            run.HealAndAwaitConvergence();
        });

    /// <summary>
    /// Creates a suite that drops messages during a view change, which it triggers by a partition or by a crash and restart.
    /// </summary>
    private static ClusterSuite CreateViewChangeSuite(string name, DatagramKind kind, int among) => new(
        name, Safety, Liveness, new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
        run =>
        {
            run.OfferTraffic(4);
            run.DropOneOrTwoDatagrams(kind, among);
            if (run.Choose()) run.OfferCrashAndRestart(20);
            else run.OfferPartitionAndHeal(1, run.ShufflePartitions(0, 0, 1));
            run.Explore(80);
            run.HealAndAwaitConvergence();
        });
}
