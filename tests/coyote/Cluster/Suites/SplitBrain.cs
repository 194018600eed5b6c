using Membership.Links;
using Membership.Quorum;
using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>Suites that run every quorum mode under partitions and crashes. Two partitions must never both be quorate, unless the configuration allows it.</summary>
internal static class SplitBrain
{
    private const string OneSide = "I29, I30, I32: two disjoint partitions are never both quorate, each primary view shares a member with the previous one, and all members of a view agree on quorum";
    private const string Liveness = "all nodes are in one quorate view";

    /// <summary>The most votes that an operator assigns to one node. This is enough for one of three nodes to be a majority alone.</summary>
    private const int VotesAskedMax = 5;

    public static IEnumerable<ClusterSuite> All =>
    [
        Of("split-majority", 3, quorum => quorum, 0, 0, 1),
        Of("split-weighted", 3, quorum => quorum with { Voters = [new Voter(new NodeId(1), 3), new Voter(new NodeId(2), 1), new Voter(new NodeId(3), 1)] }, 0, 1, 1),
        Of("split-wait-for-all", 3, quorum => quorum with { WaitForAll = true }, 0, 0, 1),
        Of("split-last-man-standing", 4, quorum => quorum with { Mode = QuorumMode.LastManStanding, WaitForAll = true, LastManStandingWindow = TimeSpan.FromSeconds(10) }, 0, 0, 0, 1),
        Of("split-tie-breaker-lowest", 4, quorum => quorum with { TieBreaker = TieBreakerKind.Lowest }, 0, 0, 1, 1),
        Of("split-tie-breaker-highest", 4, quorum => quorum with { TieBreaker = TieBreakerKind.Highest }, 0, 0, 1, 1),
        Of("split-tie-breaker-list", 4, quorum => quorum with { TieBreaker = TieBreakerKind.List, TieBreakerNodes = [new NodeId(3), new NodeId(1)] }, 0, 0, 1, 1),
        Of("split-allow-downscale", 4, quorum => quorum with { AllowDownscale = true }, LeaveAndReturn, 0, 0, 1, 1),
        Of("split-votes-changed", 3, quorum => quorum, ChangeVotes, 0, 0, 1),
        new ClusterSuite(
            "split-two-node",
            "I32; two-node mode lets both partitions be quorate, as configured, but with wait-for-all a restarted node is not quorate until it has seen its peer",
            Liveness, new Template { Options = WithQuorum(2, quorum => quorum with { Mode = QuorumMode.TwoNode, WaitForAll = true }) },
            play =>
            {
                play.World.History.HasOneQuorateSide = false;
                var hasMet = new bool[play.Hosts.Count];
                var generation = new int[play.Hosts.Count];
                play.AfterEachStep = () => CheckMet(play, hasMet, generation);
                play.Traffic(3);
                play.CutAndHeal(1, 0, 1);
                play.CrashAndReturn(40);
                play.Explore(80);
                play.Settle();
            }),
        new ClusterSuite(
            "start-split", OneSide + "; this also holds during the cluster's first startup", Liveness, new Template { Options = WithQuorum(4, quorum => quorum with { TieBreaker = TieBreakerKind.Lowest }), IsFormed = false },
            play =>
            {
                foreach (var host in play.Hosts) play.Offer(host.Position, () => host.Start(hasDisk: true), play.Choose(15));
                play.CutAndHeal(1, play.Shuffled(0, 0, 1, 1));
                play.Traffic(3);
                play.Explore(90);
                play.Settle();
            }),
    ];

    public static WorldOptions WithQuorum(int nodes, Func<QuorumOptions, QuorumOptions> settings) => Template.Of(nodes) with
    {
        Quorum = settings(new QuorumOptions { Self = new NodeId(1), Voters = [.. Enumerable.Range(1, nodes).Select(number => new Voter(new NodeId((ushort)number), 1))] }),
    };

    private static ClusterSuite Of(string name, int nodes, Func<QuorumOptions, QuorumOptions> settings, params int[] sides) => Of(name, nodes, settings, static _ => { }, sides);

    private static ClusterSuite Of(string name, int nodes, Func<QuorumOptions, QuorumOptions> settings, Action<Play> deeds, params int[] sides) => new(
        name, OneSide, Liveness, new Template { Options = WithQuorum(nodes, settings) },
        play =>
        {
            deeds(play);
            play.Traffic(3);
            play.CutAndHeal(1, play.Shuffled([.. sides]));
            play.CutAndHeal(1, play.Shuffled([.. sides]));
            if (play.Choose()) play.CrashAndReturn();
            play.Explore(100);
            play.Settle();
        });

    /// <summary>Offers the clean shutdown of one or two nodes, which lowers the expected votes, and their restart at any later step.</summary>
    private static void LeaveAndReturn(Play play)
    {
        for (var i = 1 + play.Choose(2); i > 0; i--)
        {
            var leaver = play.ChooseHost();
            var from = play.Choose(40);
            var isAsked = false;
            play.Offer(leaver.Position, () => { leaver.Leave(); isAsked = true; }, from, () => leaver.IsRunning);
            play.Offer(leaver.Position, () => Deeds.Return(play, leaver), from + play.Choose(40), () => isAsked && !leaver.IsRunning);
        }
    }

    /// <summary>Offers operator commands that change a node's votes. Each may be sent through any node, in any partition.</summary>
    private static void ChangeVotes(Play play)
    {
        for (var i = 1 + play.Choose(3); i > 0; i--)
        {
            var (host, voter, votes) = (play.ChooseHost(), play.ChooseHost(), 1UL + (ulong)play.Choose(VotesAskedMax));
            play.Offer(host.Position, () => host.ChangeQuorum(new QuorumChange.SetVotes(voter.Id, votes)), play.Choose(60), () => host.IsRunning);
        }
    }

    private static void CheckMet(Play play, bool[] hasMet, int[] generation)
    {
        foreach (var host in play.Hosts)
        {
            if (generation[host.Position] != host.Generation)
            {
                hasMet[host.Position] = generation[host.Position] == 0; // The nodes formed a ring before the first step.
                generation[host.Position] = host.Generation;
            }
            if (host.Node is not { } node) continue;
            if (host.View is { Members.Count: > 1 }) hasMet[host.Position] = true;
            if (node.Quorum.IsQuorate) play.Assert(hasMet[host.Position], $"WAIT-FOR-ALL: node {host.Id} is quorate although it has not seen its peer since it restarted: {node.Quorum.Reason}");
        }
    }
}
