using Membership.Daemon.Views;
using Membership.Links;

namespace Membership.Daemon.Problems;

/// <summary>
/// Detects pairs of running nodes without two-way connectivity, which excludes one of them from the membership although it is healthy. All
/// nodes blame the same node for receiving nothing.
/// </summary>
internal static class ConnectivityProblems
{
    /// <summary>The maximum number of pairs reported. More broken pairs than this have one common cause.</summary>
    private const int ReportedPairsMax = 16;

    /// <summary>Returns the connectivity problems.</summary>
    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        if (facts.Ring is not { } ring || facts.Connectivity is not { } connectivity) return [];
        if (IdentityProblems.ExplainsSilence(facts, ring)) return [];
        var outdated = FindExcludedNodesWithOtherFile(facts, ring, connectivity);
        return connectivity.DisconnectedPairs
            .Where(pair => !outdated.Contains(pair.Left) && !outdated.Contains(pair.Right))
            .OrderBy(pair => connectivity.ReceivesNothing(pair.Left) || connectivity.ReceivesNothing(pair.Right) ? 0 : 1)
            .Take(ReportedPairsMax)
            .Select(pair =>
                connectivity.ReceivesNothing(pair.Left) ? CreateReceivesNothingProblem(ring, pair.Left)
                    : connectivity.ReceivesNothing(pair.Right) ? CreateReceivesNothingProblem(ring, pair.Right)
                    : CreateDisconnectedPairProblem(facts, ring, connectivity, pair.Left, pair.Right))
            .DistinctBy(static problem => problem.Id)
            .Concat(outdated.Select(position => CreateOtherFileProblem(facts, ring, connectivity, position)));
    }

    /// <summary>A node ignores the packets of a node that its file does not list. That looks like a broken path, but is none.</summary>
    private static List<int> FindExcludedNodesWithOtherFile(ProblemFacts facts, RingSnapshot ring, ReportedConnectivity connectivity)
    {
        if (facts.Quorum is not { IsQuorate: true }) return [];
        var digest = new Lazy<ulong>(() => ring.Configuration.Digest);   // It formats the whole configuration.
        return
        [
            .. from position in connectivity.DisconnectedPairs.SelectMany(static pair => new[] { pair.Left, pair.Right }).Distinct()
               where ring.NodeStates[position].NodeStates != NodeMembershipState.Member
               from peer in ring.Peers
               where peer.Node == ring.Configuration.Nodes[position].Id && peer.State == PeerState.Reachable
               where peer.ConfigurationDigest != 0 && peer.ConfigurationDigest != digest.Value
               select position,
        ];
    }

    private static Problem CreateOtherFileProblem(ProblemFacts facts, RingSnapshot ring, ReportedConnectivity connectivity, int position)
    {
        var node = ring.Configuration.Nodes[position].Name;
        List<string> unheard =
        [
            .. from pair in connectivity.DisconnectedPairs
               where pair.Left == position || pair.Right == position
               select ring.Configuration.Nodes[pair.Left == position ? pair.Right : pair.Left].Name,
        ];
        return new Problem(
            ProblemKind.NodeFileOutdated, node,
            $"{node} cannot join: its configuration file differs from the cluster's, and it does not talk to {NameListFormatter.Join(unheard)}.",
            $"Copy the configuration file from {facts.Self.Name} to {node}, {facts.RestartFromFiles}")
        {
            SuggestedCommand = "systemctl restart membershipd",
            NodeToRunCommandOn = node,
            IsObservedLocally = true,
            Supersedes =
            [
                .. unheard.Select(other => ProblemKind.NodePairDisconnected.FormatId(NameListFormatter.FormatUnorderedPair(node, other))),
            ],
        };
    }

    private static Problem CreateReceivesNothingProblem(RingSnapshot ring, int position)
    {
        var node = ring.Configuration.Nodes[position].Name;
        return new Problem(
            ProblemKind.NodeReceivesNothing, node,
            $"{node} receives no packets from the other nodes, although they receive its packets. "
            + $"The likely cause is its own cable, switch or firewall.",
            $"Check the network and the firewall of {node}: nft list ruleset.");
    }

    private static Problem CreateDisconnectedPairProblem(
        ProblemFacts facts, RingSnapshot ring, ReportedConnectivity connectivity, int left, int right)
    {
        var (first, second) = (ring.Configuration.Nodes[left], ring.Configuration.Nodes[right]);
        var involvesLocalNode = first.Id == facts.Self.Id || second.Id == facts.Self.Id;
        var commonPeerClause = connectivity.FindCommonPeer(left, right) is { } third
            ? $", although {ring.Configuration.Nodes[third].Name} can reach both"
            : "";
        var text = !involvesLocalNode ? $"{first.Name} and {second.Name} have no two-way connectivity{commonPeerClause}."
            : DescribeLocalPair(
                ring, facts.Self.Name, first.Id == facts.Self.Id ? second.Name : first.Name,
                first.Id == facts.Self.Id ? second.Id : first.Id, commonPeerClause);
        return new Problem(
            ProblemKind.NodePairDisconnected, NameListFormatter.FormatUnorderedPair(first.Name, second.Name), text,
            $"Check the firewalls of {first.Name} and {second.Name} and the network between them. "
            + $"Until this is fixed, only one of them can be a member.")
        { IsObservedLocally = involvesLocalNode };
    }

    private static string DescribeLocalPair(RingSnapshot ring, string self, string peer, NodeId node, string commonPeerClause) =>
        ring.Peers.Any(each => each.Node == node && each.Links.Any(static link => link is { IsReceiving: true, IsPeerReceiving: false }))
            ? $"{peer} receives no packets from {self}, but {self} receives packets from {peer}."
            : $"{self} receives no packets from {peer}{commonPeerClause}.";
}
