using Membership.Quorum;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>Suites that change the voting configuration while the network partitions and heals. Two partitions must never both be quorate, whatever the configuration files contain.</summary>
internal static class Files
{
    private const string OneSide = "I29, I30, I32: two disjoint partitions are never both quorate, each primary view shares a member with the previous one, and all members of a view agree on quorum";
    private const string Liveness = "all nodes are in one quorate view, and the configuration that all files agree on is active";

    public static IEnumerable<ClusterSuite> All =>
    [
        new ClusterSuite("files-and-split", OneSide + "; this also holds when a change of the voter set races with a partition", Liveness, Of(4), play => ChangeAndSplit(play, files: 1)),
        new ClusterSuite("files-two-changes", OneSide + "; this also holds when half of the nodes have one new configuration and half another", Liveness, Of(4), play => ChangeAndSplit(play, files: 2)),
    ];

    private static Template Of(int nodes) => new() { Options = SplitBrain.WithQuorum(nodes, quorum => quorum) };

    private static void ChangeAndSplit(Play play, int files)
    {
        var first = play.World.FileOf(play.Hosts[0].Id);
        for (var file = 0; file < files; file++)
        {
            // Choose a node that the new configuration removes, or gives more votes than the other three together.
            var other = play.ChooseHost().Id;
            var isLeftOut = play.Choose() && other != first.Voters[0].Node;
            QuorumOptions next = first with
            {
                Voters = isLeftOut ? [.. first.Voters.Where(voter => voter.Node != other)] : [.. first.Voters.Select(voter => voter.Node == other ? voter with { Votes = 4 } : voter)],
            };
            foreach (var host in play.Hosts)
            {
                if (files == 1 || host.Position % files == file || play.Choose()) play.Offer(host.Position, () => host.ReadFile(next), play.Choose(30), () => host.IsRunning);
            }
        }

        play.Traffic(2);
        play.CutAndHeal(1, play.Shuffled(0, 0, 1, 1));
        play.CutAndHeal(1, play.Shuffled(0, 1, 1, 1));
        if (play.Choose()) play.CrashAndReturn();
        play.Explore(110);
        play.DoNow(() =>
        {
            foreach (var host in play.Hosts) host.ReadFile(play.World.FileOf(host.Id));
        });
        play.Settle();
    }
}
