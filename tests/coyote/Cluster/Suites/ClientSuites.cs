using Membership.Totem;
using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>
/// Suites in which clients join, leave, stall and disappear during view changes, and suites that rotate the cluster key under traffic.
/// </summary>
internal static class ClientSuites
{
    private const string GroupSafety =
        "I33 to I40: all group members see the same sequence of changes and messages, the reported reasons are correct, "
        + "only clients that joined are members, and every sender learns the outcome of its messages";

    public static IEnumerable<ClusterSuite> All =>
    [
        new ClusterSuite(
            "sessions", GroupSafety, "all nodes agree on the groups, whose members are the clients that joined",
            new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                OfferSessionRequests(run, 10);
                run.Explore(80);
                run.HealAndAwaitConvergence();
            }),
        new ClusterSuite(
            "sessions-across-views", GroupSafety, "all nodes agree on the groups, whose members are the clients that joined",
            new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                OfferSessionRequests(run, 8);
                if (run.Choose()) run.OfferCrashAndRestart(40);
                else run.OfferPartitionAndHeal(1, run.ShufflePartitions(0, 0, 1));
                run.Explore(100);
                run.HealAndAwaitConvergence();
            }),
        new ClusterSuite(
            "slow-and-vanishing-clients",
            GroupSafety + "; a node that is slowed down by its clients, or whose clients die, does not disrupt other nodes",
            "all nodes agree on the groups, whose members are the clients that joined",
            new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                var view = run.Hosts[0].LastRegularView;
                var isPartitioned = run.Choose();
                var slow = run.ChooseHost();
                OfferSessionRequests(run, 5);
                run.OfferAction(slow.NodeIndex, () => slow.BatchDelay = 30_000_000, run.Choose(30));
                for (var index = 0; index < SimulatedHost.SessionCount; index++)
                {
                    var session = index;
                    run.OfferAction(slow.NodeIndex, () => slow.EndSession(session), run.Choose(60), () => slow.IsRunning);
                }
                if (isPartitioned) run.OfferPartitionAndHeal(1, run.ShufflePartitions(0, 0, 1));
                else run.OfferTimeJumps(1);
                run.Explore(100);
                run.HealAndAwaitConvergence();
                if (!isPartitioned) run.AssertViewUnchanged(view, $"node {slow.Id} was busy and its clients died");
            }),
        new ClusterSuite(
            "key-rotation",
            "I15: a key rotation, with each phase completed on all nodes before the next, causes no view change and loses no message",
            "all three nodes are in one view", new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                var view = run.Hosts[0].LastRegularView;
                OfferKeyRotation(run);
                run.OfferTraffic(6);
                run.Explore(90);
                run.HealAndAwaitConvergence();
                run.AssertViewUnchanged(view, "the cluster key was rotated");
            }),
        new ClusterSuite(
            "key-rotation-and-crash",
            "I7 to I25 and I29 also hold during a key rotation, whichever node crashes or is partitioned between its phases",
            "all three nodes are in one view", new ClusterTemplate { Options = ClusterTemplate.ThreeNodeOptions },
            run =>
            {
                OfferKeyRotation(run);
                run.OfferTraffic(4);
                if (run.Choose()) run.OfferCrashAndRestart();
                else run.OfferPartitionAndHeal(1, run.ShufflePartitions(0, 0, 1));
                run.Explore(100);
                FinishRotation(run);
                run.HealAndAwaitConvergence();
            }),
    ];

    private static readonly string[] GroupNames = [ClusterTemplate.DefaultGroupName, "b"];

    private static void OfferSessionRequests(ClusterIteration run, int requests)
    {
        for (var i = 0; i < requests; i++)
        {
            var (host, session, group, requestKind) =
                (run.ChooseHost(), run.Choose(SimulatedHost.SessionCount), GroupNames[run.Choose(GroupNames.Length)], run.Choose(6));
            run.OfferAction(
                host.NodeIndex,
                () =>
                {
                    switch (requestKind)
                    {
                        case 0 or 1: host.JoinGroup(session, group); break;
                        case 2: host.LeaveGroup(session, group); break;
                        case 3: host.EndSession(session); break;
                        case 4: run.SendToGroups(host, DeliveryLevel.Agreed, session); break;
                        default: run.SendToGroups(host, DeliveryLevel.Safe, session); break;
                    }
                },
                run.Choose(ScenarioActions.DefaultSteps),
                () => host.IsRunning);
        }
    }

    private static readonly (byte Id, bool IsActive)[][] RotationPhases =
    [
        [(1, true), (2, false)],
        [(1, false), (2, true)],
        [(2, true)],
    ];

    /// <summary>
    /// Offers the phases of a key rotation in the documented order: all nodes accept the new key, then all activate it, then all remove the
    /// old key.
    /// </summary>
    private static void OfferKeyRotation(ClusterIteration run)
    {
        var step = 0;
        var done = 0;
        for (var number = 0; number < RotationPhases.Length; number++)
        {
            foreach (var host in run.Hosts)
            {
                var phase = number;
                run.OfferAction(
                    host.NodeIndex,
                    () =>
                    {
                        ClusterIteration.InstallKeys(host, RotationPhases[phase]);
                        if (++done % run.Hosts.Count == 0) step++;
                    },
                    run.Choose(8),
                    () => step == phase);
            }
        }
    }

    /// <summary>Completes an unfinished key rotation, as an operator would.</summary>
    private static void FinishRotation(ClusterIteration run)
    {
        foreach (var keys in RotationPhases)
        {
            foreach (var host in run.Hosts)
            {
                if (host.Keys.Count != 1 || host.Keys[0].Id != RotationPhases[^1][0].Id) ClusterIteration.InstallKeys(host, keys);
            }
        }
    }
}
