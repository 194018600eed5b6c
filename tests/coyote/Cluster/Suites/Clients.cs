using Membership.Totem;
using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>Suites in which clients join, leave, stall and disappear during view changes, and suites that rotate the cluster key under traffic.</summary>
internal static class Clients
{
    private const string Groups = "I33 to I40: all group members see the same sequence of changes and messages, the reported reasons are correct, only clients that joined are members, and every sender learns the outcome of its messages";

    public static IEnumerable<ClusterSuite> All =>
    [
        new ClusterSuite(
            "sessions", Groups, "all nodes agree on the groups, whose members are the clients that joined", new Template { Options = Template.Options3 },
            play =>
            {
                Sessions(play, 10);
                play.Explore(80);
                play.Settle();
            }),
        new ClusterSuite(
            "sessions-across-views", Groups, "all nodes agree on the groups, whose members are the clients that joined", new Template { Options = Template.Options3 },
            play =>
            {
                Sessions(play, 8);
                if (play.Choose()) play.CrashAndReturn(40);
                else play.CutAndHeal(1, play.Shuffled(0, 0, 1));
                play.Explore(100);
                play.Settle();
            }),
        new ClusterSuite(
            "slow-and-vanishing-clients", Groups + "; a node that is slowed down by its clients, or whose clients die, does not disrupt other nodes", "all nodes agree on the groups, whose members are the clients that joined",
            new Template { Options = Template.Options3 },
            play =>
            {
                var view = play.Hosts[0].View;
                var isCut = play.Choose();
                var slow = play.ChooseHost();
                Sessions(play, 5);
                play.Offer(slow.Position, () => slow.SlowBy = 30_000_000, play.Choose(30));
                for (var place = 0; place < Host.Sessions; place++)
                {
                    var session = place;
                    play.Offer(slow.Position, () => slow.EndSession(session), play.Choose(60), () => slow.IsRunning);
                }
                if (isCut) play.CutAndHeal(1, play.Shuffled(0, 0, 1));
                else play.LetTimePass(1);
                play.Explore(100);
                play.Settle();
                if (!isCut) play.CheckStayed(view, $"node {slow.Id} was busy and its clients died");
            }),
        new ClusterSuite(
            "key-rotation", "I15: a key rotation, with each phase completed on all nodes before the next, causes no view change and loses no message", "all three nodes are in one view", new Template { Options = Template.Options3 },
            play =>
            {
                var view = play.Hosts[0].View;
                RotateKeys(play);
                play.Traffic(6);
                play.Explore(90);
                play.Settle();
                play.CheckStayed(view, "the cluster key was rotated");
            }),
        new ClusterSuite(
            "key-rotation-and-crash", "I7 to I25 and I29 also hold during a key rotation, whichever node crashes or is partitioned between its phases", "all three nodes are in one view", new Template { Options = Template.Options3 },
            play =>
            {
                RotateKeys(play);
                play.Traffic(4);
                if (play.Choose()) play.CrashAndReturn();
                else play.CutAndHeal(1, play.Shuffled(0, 0, 1));
                play.Explore(100);
                FinishRotation(play);
                play.Settle();
            }),
    ];

    private static readonly string[] Names = [Template.Group, "b"];

    private static void Sessions(Play play, int requests)
    {
        for (var i = 0; i < requests; i++)
        {
            var (host, session, group, what) = (play.ChooseHost(), play.Choose(Host.Sessions), Names[play.Choose(Names.Length)], play.Choose(6));
            play.Offer(
                host.Position,
                () =>
                {
                    switch (what)
                    {
                        case 0 or 1: host.JoinGroup(session, group); break;
                        case 2: host.LeaveGroup(session, group); break;
                        case 3: host.EndSession(session); break;
                        case 4: play.SendToGroups(host, DeliveryLevel.Agreed, session); break;
                        default: play.SendToGroups(host, DeliveryLevel.Safe, session); break;
                    }
                },
                play.Choose(Deeds.Steps),
                () => host.IsRunning);
        }
    }

    private static readonly (byte Id, bool IsActive)[][] KeySteps =
    [
        [(1, true), (2, false)],
        [(1, false), (2, true)],
        [(2, true)],
    ];

    /// <summary>Offers the phases of a key rotation in the documented order: all nodes accept the new key, then all activate it, then all remove the old key.</summary>
    private static void RotateKeys(Play play)
    {
        var step = 0;
        var done = 0;
        for (var number = 0; number < KeySteps.Length; number++)
        {
            foreach (var host in play.Hosts)
            {
                var mine = number;
                play.Offer(
                    host.Position,
                    () =>
                    {
                        Play.GiveKeys(host, KeySteps[mine]);
                        if (++done % play.Hosts.Count == 0) step++;
                    },
                    play.Choose(8),
                    () => step == mine);
            }
        }
    }

    /// <summary>Completes an unfinished key rotation, as an operator would.</summary>
    private static void FinishRotation(Play play)
    {
        foreach (var keys in KeySteps)
        {
            foreach (var host in play.Hosts)
            {
                if (host.Keys.Count != 1 || host.Keys[0].Id != KeySteps[^1][0].Id) Play.GiveKeys(host, keys);
            }
        }
    }
}
