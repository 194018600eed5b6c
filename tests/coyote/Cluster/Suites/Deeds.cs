using System.Runtime.CompilerServices;
using Membership.Totem;
using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>Building blocks shared by the suites: traffic, crashes and partitions. Use few faults per iteration, because rare orderings of a few faults find more bugs than many faults at once.</summary>
internal static class Deeds
{
    /// <summary>The default number of explored steps over which a suite's actions are spread.</summary>
    public const int Steps = 60;

    private const int LargeBytes = 5000;

    /// <summary>Offers the given number of messages. The explorer chooses the kind, the sender and the step of each.</summary>
    public static void Traffic(this Play play, int messages, int steps = Steps)
    {
        for (var i = 0; i < messages; i++)
        {
            var host = play.ChooseHost();
            var kind = play.Choose(5);
            play.Offer(host.Position, () => Send(play, host, kind), play.Choose(steps), () => host.IsRunning);
        }
    }

    private static void Send(Play play, Host host, int kind)
    {
        switch (kind)
        {
            case 0: play.Submit(host, DeliveryLevel.Agreed); break;
            case 1: play.Submit(host, DeliveryLevel.Safe); break;
            case 2: play.SendToGroups(host, DeliveryLevel.Agreed); break;
            case 3: play.SendToGroups(host, DeliveryLevel.Safe); break;
            default: play.Submit(host, DeliveryLevel.Agreed, LargeBytes); break;
        }
    }

    /// <summary>Offers the crash of one node at any step, with or without a tripwire hint to its neighbors, and its later restart.</summary>
    public static void CrashAndReturn(this Play play, int steps = Steps, Func<bool>? when = null, [CallerArgumentExpression(nameof(when))] string? whenText = null)
    {
        var host = play.ChooseHost();
        var isPowerLoss = play.Choose();
        var from = play.Choose(steps);
        var isDown = false;
        if (play.Choose()) play.LetTimePass(1, steps);
        play.Offer(host.Position, () => { play.Crash(host, isPowerLoss); isDown = true; }, from, () => host.IsRunning && (when is null || when()), whenText is null ? "crash" : $"crash when {whenText}");
        play.Offer(host.Position, () => Return(play, host), from + play.Choose(steps / 2), () => isDown && !host.IsRunning, "return");
    }

    /// <summary>Restarts a node's daemon and lets its first session rejoin the group.</summary>
    public static void Return(Play play, Host host)
    {
        host.Start(hasDisk: true);
        host.JoinGroup(0, Template.Group);
        if (play.Choose()) play.SendToGroups(host, DeliveryLevel.Agreed);
    }

    /// <summary>Offers a network partition and its healing, each at any step, repeated the given number of times.</summary>
    public static void CutAndHeal(this Play play, int times, params int[] sides)
    {
        var done = 0;
        for (var i = 0; i < 2 * times; i++)
        {
            var turn = i;
            if (turn % 2 == 0) play.LetTimePass(1);
            play.Offer(
                play.Hosts.Count,
                () =>
                {
                    done++;
                    if (turn % 2 == 0) play.Split(sides);
                    else play.Heal();
                },
                play.Choose(Steps),
                () => done == turn,
                turn % 2 == 0 ? "cut" : "heal");
        }
    }

    /// <summary>Offers time jumps at any step. During a jump, events run in time order without choices, so that the nodes detect an earlier partition or crash.</summary>
    public static void LetTimePass(this Play play, int times, int steps = Steps)
    {
        for (var i = 0; i < times; i++)
        {
            var length = Lengths[play.Choose(Lengths.Length)];
            play.Offer(play.Hosts.Count, () => play.Pass(length), play.Choose(steps));
        }
    }

    /// <summary>The lengths of a time jump in nanoseconds: below link_down, just above link_down, above the token timeout, and above the token plus consensus timeouts.</summary>
    private static readonly long[] Lengths = [300_000_000, 650_000_000, 1_050_000_000, 2_300_000_000];

    /// <summary>Waiting times in nanoseconds, from 10 ms to more than a lease (0.9 s) plus the wait for earlier leases to expire (1.08 s). A silent node is declared dead after 0.6 s.</summary>
    private static readonly long[] LeaseLengths =
        [10_000_000, 100_000_000, 200_000_000, 300_000_000, 400_000_000, 500_000_000, 600_000_000, 700_000_000, 800_000_000, 950_000_000, 1_100_000_000, 2_300_000_000];

    /// <summary>Advances time by a duration that the explorer chooses. The longest outlasts any lease that was held at the start.</summary>
    public static void Wait(this Play play) => play.Pass(LeaseLengths[play.Choose(LeaseLengths.Length)]);

    /// <summary>Explores the given number of steps and runs an action at one of them, or at the end if the explorer did not choose it.</summary>
    public static void Within(this Play play, int steps, int place, Action deed, [CallerArgumentExpression(nameof(deed))] string name = "")
    {
        var isDone = false;
        play.Offer(place, Do, play.Steps, () => !isDone, name);
        play.Explore(steps);
        if (!isDone) play.DoNow(Do, name);

        void Do()
        {
            isDone = true;
            deed();
        }
    }

    /// <summary>Partitions one node from all others, replacing any previous partition.</summary>
    public static void Isolate(this Play play, Host alone)
    {
        var sides = new int[play.Hosts.Count];
        sides[alone.Position] = 1;
        play.Split(sides);
    }

    /// <summary>Shuffles the array in place and returns it, so that the explorer also chooses which node is in which partition.</summary>
    public static int[] Shuffled(this Play play, params int[] sides)
    {
        for (var i = sides.Length - 1; i > 0; i--)
        {
            var other = play.Choose(i + 1);
            (sides[i], sides[other]) = (sides[other], sides[i]);
        }
        return sides;
    }

    /// <summary>Checks that every node is still in the given view, because nothing that happened justified a view change (I15).</summary>
    public static void CheckStayed(this Play play, View? view, string happened)
    {
        foreach (var host in play.Hosts) play.Assert(host.View?.Id == view?.Id, $"I15: node {host.Id} changed from view {view?.Id} to {host.View?.Id}, although the only event was that {happened}");
    }

    /// <summary>Plans the loss of one or two datagrams of a kind, chosen from the next <paramref name="among"/> such datagrams.</summary>
    public static void LoseSome(this Play play, DatagramKind kind, int among)
    {
        for (var i = play.Choose(2); i < 2; i++) play.Lose(kind, play.Choose(among));
    }
}
