using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>Suites that drop each kind of message, at most twice, in the protocol phase that depends on it.</summary>
internal static class Losses
{
    private const string Safety = "I16 to I25: losing a message of any kind changes neither the order nor the set of delivered messages";
    private const string Liveness = "all three nodes are in one view and every accepted message is delivered";

    /// <summary>The time allowed for a clean shutdown, in nanoseconds. It ends at the token timeout at the latest, after which the leave message is repeated.</summary>
    private const long LeaveMax = 1_100_000_000;

    /// <summary>The time within which a silent node must be removed from the view, in nanoseconds. This is the lan profile's guarantee for an unplugged cable.</summary>
    private const long DeadMax = 1_000_000_000;

    public static IEnumerable<ClusterSuite> All =>
    [
        InOperation("loss-token", DatagramKind.Token, 20),
        InOperation("loss-data", DatagramKind.Data, 12),
        InOperation("loss-hold-cancel", DatagramKind.HoldCancel, 3),
        InOperation("loss-heartbeat", DatagramKind.Heartbeat, 12),
        InChange("loss-join", DatagramKind.Join, 16),
        InChange("loss-commit-token", DatagramKind.CommitToken, 8),
        InChange("loss-announce", DatagramKind.Announce, 3),
        InChange("loss-handshake", DatagramKind.Handshake, 6),
        new ClusterSuite(
            "loss-leave", Safety + "; removing a node that shuts down cleanly takes no longer than removing a dead one", "all three nodes are in one view after the node restarts", new Template { Options = Template.Options3 },
            play =>
            {
                var leaver = play.ChooseHost();
                var isAsked = false;
                play.Traffic(4);
                play.Lose(play.Choose() ? DatagramKind.Leave : DatagramKind.Leaving, play.Choose(3));
                play.Lose(DatagramKind.Leave, play.Choose(4));
                play.Offer(leaver.Position, () => { leaver.Leave(); isAsked = true; }, play.Choose(20));
                play.Explore(Deeds.Steps);
                if (isAsked) CheckGone(play, leaver);
                play.Settle();
            }),
        new ClusterSuite(
            "copies-and-overtaking", "I2, I16, I17, I20: duplicated and reordered datagrams have no effect", Liveness, new Template { Options = Template.Options3 },
            play =>
            {
                play.Window = 90_000_000;
                play.Traffic(7);
                for (var i = 0; i < 4; i++)
                {
                    var number = play.Choose(4);
                    play.Offer(play.Hosts.Count, () => play.Duplicate(number), play.Choose(Deeds.Steps));
                }
                play.Explore(80);
                play.Settle();
            }),
    ];

    private static void CheckGone(Play play, Host leaver)
    {
        play.Pass(LeaveMax);
        play.Assert(!leaver.IsRunning, $"D16: node {leaver.Id} is still running {LeaveMax / 1_000_000} ms after it was asked to leave");
        play.Pass(DeadMax);
        foreach (var host in play.Hosts)
        {
            if (host == leaver) continue;
            play.Assert(host.View is { } view && view.Members.All(member => member.Node != leaver.Id), $"D16: node {leaver.Id} has left, but {DeadMax / 1_000_000} ms later it is still a member of view {host.View?.Id} on node {host.Id}");
        }
    }

    private static ClusterSuite InOperation(string name, DatagramKind kind, int among) => new(
        name, Safety, Liveness, new Template { Options = Template.Options3 },
        play =>
        {
            play.Traffic(6);
            play.LoseSome(kind, among);
            if (play.Choose()) play.LetTimePass(1);
            play.Explore(80);
            play.Settle();
        });

    /// <summary>Creates a suite that drops messages during a view change, which it triggers by a partition or by a crash and restart.</summary>
    private static ClusterSuite InChange(string name, DatagramKind kind, int among) => new(
        name, Safety, Liveness, new Template { Options = Template.Options3 },
        play =>
        {
            play.Traffic(4);
            play.LoseSome(kind, among);
            if (play.Choose()) play.CrashAndReturn(20);
            else play.CutAndHeal(1, play.Shuffled(0, 0, 1));
            play.Explore(80);
            play.Settle();
        });
}
