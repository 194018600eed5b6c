using Membership.Totem;
using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>Suites in which daemons crash, pause or shut down cleanly at any step of the protocol.</summary>
internal static class Crashes
{
    private const string Together = "I22, I23, I25, I28: nodes that move to the next view together have delivered the same messages, and a message delivered as safe on any node reaches all members";

    /// <summary>The longest pause that the lan timing profile tolerates without a view change, in nanoseconds. See the documentation on timing.</summary>
    private const long PauseSurvived = 300_000_000;

    public static IEnumerable<ClusterSuite> All =>
    [
        new ClusterSuite(
            "crash", Together, "all three nodes are in one view after the crashed node restarts", new Template { Options = Template.Options3 },
            play =>
            {
                play.Traffic(6);
                play.CrashAndReturn();
                play.Explore(80);
                play.Settle();
            }),
        new ClusterSuite(
            "crash-while-forming", Together + "; a second crash that interrupts the recovery from the first loses no messages", "all four nodes are in one view after the crashed nodes restart", new Template { Options = Template.Of(4) },
            play =>
            {
                play.Traffic(6, 30);
                play.CrashAndReturn(16);
                play.CrashAndReturn(when: () => SomebodyForms(play));
                play.Explore(90);
                play.Settle();
            }),
        new ClusterSuite(
            "crash-while-synchronising", "I32, I33, I36: a crash during the exchange of group lists or quorum reports leaves no stale members or votes",
            "all three nodes are in one view and agree on the groups", new Template { Options = Template.Options3, Prepare = world => Formation.BeginMerge(world, 2) },
            play =>
            {
                play.Traffic(4);
                play.CrashAndReturn(10, () => SomebodySynchronises(play));
                play.CrashAndReturn(when: () => SomebodySynchronises(play));
                play.Explore(90);
                play.Settle();
            }),
        new ClusterSuite(
            "join-and-die", "I33, I34, I37: a node that joins and crashes during the state exchange is a member on all nodes or on none, and leaves no stale group member",
            "all four nodes are in one view and agree on the groups", new Template { Options = Template.Of(4), Absent = 1 },
            play =>
            {
                var late = play.Hosts[^1];
                play.Offer(late.Position, () => Deeds.Return(play, late));
                play.Traffic(4);
                var isPowerLoss = play.Choose();
                play.Offer(late.Position, () => play.Crash(late, isPowerLoss), play.Choose(70), () => SomebodySynchronises(play) || SomebodyForms(play));
                play.Explore(90);
                play.Settle();
            }),
        new ClusterSuite(
            "pause", "D15, I15: a node that pauses for at most half of link_down stays in the view, and one that pauses for longer than link_down delivers nothing more from its old view", "all three nodes are in one view", new Template { Options = Template.Options3 },
            play =>
            {
                var view = play.Hosts[0].View;
                var sleeper = play.ChooseHost();
                var length = (1 + play.Choose(20)) * 50_000_000L;
                play.Traffic(6);
                play.Offer(sleeper.Position, () => sleeper.Pause(length), play.Choose(50));
                play.LetTimePass(1);
                play.Explore(80);
                play.Settle();
                if (length <= PauseSurvived) play.CheckStayed(view, $"node {sleeper.Id} paused for {length / 1_000_000} ms");
            }),
        new ClusterSuite(
            "slow-machine", "I16 to I25: a node that takes up to 50 ms per batch delays the others but breaks no ordering guarantee", "all three nodes are in one view", new Template { Options = Template.Options3 },
            play =>
            {
                var slow = play.ChooseHost();
                var cost = (1 + play.Choose(10)) * 5_000_000L;
                play.Traffic(6);
                play.Offer(slow.Position, () => slow.SlowBy = cost, play.Choose(20));
                play.LetTimePass(1);
                play.Offer(slow.Position, () => slow.SlowBy = 0, 50, () => slow.SlowBy > 0);
                play.Explore(80);
                play.Settle();
            }),
        new ClusterSuite(
            "leave-and-crash", Together + "; a clean shutdown that races with a crash loses no message that the remaining nodes accepted", "all three nodes are in one view after they restart", new Template { Options = Template.Options3 },
            play =>
            {
                var leaver = play.ChooseHost();
                var returns = play.Choose();
                play.Traffic(5, 30);
                play.Offer(leaver.Position, leaver.Leave, play.Choose(30), () => leaver.IsRunning);
                play.CrashAndReturn(40);
                play.Offer(leaver.Position, () => Deeds.Return(play, leaver), 40, () => returns && !leaver.IsRunning);
                play.Explore(80);
                play.Settle();
            }),
        new ClusterSuite(
            "all-leave", "I22, I24: no accepted message is lost when all nodes shut down cleanly, in any order", "all three nodes are in one view after the service manager restarts them", new Template { Options = Template.Options3 },
            play =>
            {
                play.Traffic(5, 20);
                foreach (var host in play.Hosts) play.Offer(host.Position, host.Leave, play.Choose(40), () => host.IsRunning);
                play.Explore(80);
                play.Settle();
            }),
    ];

    private static bool SomebodyForms(Play play) => SomebodyForms(play.Hosts);

    public static bool SomebodyForms(IReadOnlyList<Host> hosts)
    {
        foreach (var host in hosts)
        {
            if (host.Node is { State: TotemState.Commit or TotemState.Recovery or TotemState.Gather }) return true;
        }
        return false;
    }

    public static bool SomebodySynchronises(Play play)
    {
        foreach (var host in play.Hosts)
        {
            if (host.Node is { View: not null } node && (node.Groups.IsSynchronising || node.Quorum.IsSynchronizing)) return true;
        }
        return false;
    }
}
