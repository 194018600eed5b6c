using System.Runtime.CompilerServices;
using Membership.Totem;
using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>
/// Building blocks shared by the suites: traffic, crashes and partitions. Use few faults per iteration, because rare orderings of a few
/// faults find more bugs than many faults at once.
/// </summary>
internal static class ScenarioActions
{
    /// <summary>The default number of explored steps over which a suite's actions are spread.</summary>
    public const int DefaultSteps = 60;

    private const int LargeMessageBytes = 5000;

    /// <summary>Offers the given number of messages. The explorer chooses the kind, the sender and the step of each.</summary>
    public static void OfferTraffic(this ClusterIteration run, int messages, int steps = DefaultSteps)
    {
        for (var i = 0; i < messages; i++)
        {
            var host = run.ChooseHost();
            var kind = run.Choose(5);
            run.OfferAction(host.NodeIndex, () => Send(run, host, kind), run.Choose(steps), () => host.IsRunning);
        }
    }

    private static void Send(ClusterIteration run, SimulatedHost host, int kind)
    {
        switch (kind)
        {
            case 0: run.SendRingMessage(host, DeliveryLevel.Agreed); break;
            case 1: run.SendRingMessage(host, DeliveryLevel.Safe); break;
            case 2: run.SendToGroups(host, DeliveryLevel.Agreed); break;
            case 3: run.SendToGroups(host, DeliveryLevel.Safe); break;
            default: run.SendRingMessage(host, DeliveryLevel.Agreed, LargeMessageBytes); break;
        }
    }

    /// <summary>
    /// Offers the crash of one node at any step, with or without a tripwire hint to its neighbors, and its later restart.
    /// </summary>
    public static void OfferCrashAndRestart(
        this ClusterIteration run,
        int steps = DefaultSteps,
        Func<bool>? when = null,
        [CallerArgumentExpression(nameof(when))] string? whenText = null)
    {
        var host = run.ChooseHost();
        var isPowerLoss = run.Choose();
        var from = run.Choose(steps);
        var isDown = false;
        if (run.Choose()) run.OfferTimeJumps(1, steps);
        run.OfferAction(
            host.NodeIndex, () => { run.Crash(host, isPowerLoss); isDown = true; }, from, () => host.IsRunning && (when is null || when()),
            whenText is null ? "crash" : $"crash when {whenText}");
        run.OfferAction(
            host.NodeIndex, () => RestartNode(run, host), from + run.Choose(steps / 2), () => isDown && !host.IsRunning, "return");
    }

    /// <summary>Restarts a node's daemon and lets its first session rejoin the group.</summary>
    public static void RestartNode(ClusterIteration run, SimulatedHost host)
    {
        host.Start(hasDisk: true);
        host.JoinGroup(0, ClusterTemplate.DefaultGroupName);
        if (run.Choose()) run.SendToGroups(host, DeliveryLevel.Agreed);
    }

    /// <summary>Offers a network partition and its healing, each at any step, repeated the given number of times.</summary>
    public static void OfferPartitionAndHeal(this ClusterIteration run, int times, params int[] partitions)
    {
        var done = 0;
        for (var i = 0; i < 2 * times; i++)
        {
            var turn = i;
            if (turn % 2 == 0) run.OfferTimeJumps(1);
            run.OfferAction(
                run.Hosts.Count,
                () =>
                {
                    done++;
                    if (turn % 2 == 0) run.Partition(partitions);
                    else run.Heal();
                },
                run.Choose(DefaultSteps),
                () => done == turn,
                turn % 2 == 0 ? "cut" : "heal");
        }
    }

    /// <summary>
    /// Offers time jumps at any step. During a jump, events run in time order without choices, so that the nodes detect an earlier
    /// partition or crash.
    /// </summary>
    public static void OfferTimeJumps(this ClusterIteration run, int times, int steps = DefaultSteps)
    {
        for (var i = 0; i < times; i++)
        {
            var length = TimeJumpLengths[run.Choose(TimeJumpLengths.Length)];
            run.OfferAction(run.Hosts.Count, () => run.AdvanceTime(length), run.Choose(steps));
        }
    }

    /// <summary>
    /// The lengths of a time jump in nanoseconds: below link_down, just above link_down, above the token timeout, and above the token plus
    /// consensus timeouts.
    /// </summary>
    private static readonly long[] TimeJumpLengths = [300_000_000, 650_000_000, 1_050_000_000, 2_300_000_000];

    /// <summary>
    /// Waiting times in nanoseconds, from 10 ms to more than a lease (0.9 s) plus the wait for earlier leases to expire (1.08 s). A silent
    /// node is declared dead after 0.6 s.
    /// </summary>
    private static readonly long[] LeaseWaitLengths =
        [
            10_000_000, 100_000_000, 200_000_000, 300_000_000, 400_000_000, 500_000_000, 600_000_000, 700_000_000, 800_000_000, 950_000_000,
            1_100_000_000, 2_300_000_000,
        ];

    /// <summary>Advances time by a duration that the explorer chooses. The longest outlasts any lease that was held at the start.</summary>
    public static void AdvanceByChosenTime(this ClusterIteration run) =>
        run.AdvanceTime(LeaseWaitLengths[run.Choose(LeaseWaitLengths.Length)]);

    /// <summary>
    /// Explores the given number of steps and runs an action at one of them, or at the end if the explorer did not choose it.
    /// </summary>
    public static void RunWithinSteps(
        this ClusterIteration run, int steps, int hostPosition, Action action, [CallerArgumentExpression(nameof(action))] string name = "")
    {
        var isDone = false;
        run.OfferAction(hostPosition, Do, run.ExploredStepCount, () => !isDone, name);
        run.Explore(steps);
        if (!isDone) run.RunNow(Do, name);

        void Do()
        {
            isDone = true;
            action();
        }
    }

    /// <summary>Partitions one node from all others, replacing any previous partition.</summary>
    public static void Isolate(this ClusterIteration run, SimulatedHost isolated)
    {
        var partitions = new int[run.Hosts.Count];
        partitions[isolated.NodeIndex] = 1;
        run.Partition(partitions);
    }

    /// <summary>Shuffles the array in place and returns it, so that the explorer also chooses which node is in which partition.</summary>
    public static int[] ShufflePartitions(this ClusterIteration run, params int[] partitions)
    {
        for (var i = partitions.Length - 1; i > 0; i--)
        {
            var other = run.Choose(i + 1);
            (partitions[i], partitions[other]) = (partitions[other], partitions[i]);
        }
        return partitions;
    }

    /// <summary>Checks that every node is still in the given view, because nothing that happened justified a view change (I15).</summary>
    public static void AssertViewUnchanged(this ClusterIteration run, View? view, string eventDescription)
    {
        foreach (var host in run.Hosts)
            run.Assert(
                host.LastRegularView?.Id == view?.Id,
                $"I15: node {host.Id} changed from view {view?.Id} to {host.LastRegularView?.Id}, "
                + $"although the only event was that {eventDescription}");
    }

    /// <summary>Plans the loss of one or two datagrams of a kind, chosen from the next <paramref name="among"/> such datagrams.</summary>
    public static void DropOneOrTwoDatagrams(this ClusterIteration run, DatagramKind kind, int among)
    {
        for (var i = run.Choose(2); i < 2; i++) run.DropDatagram(kind, run.Choose(among));
    }
}
