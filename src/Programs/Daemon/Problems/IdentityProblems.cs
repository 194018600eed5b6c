using Membership.Daemon.Views;
using Membership.Links;

namespace Membership.Daemon.Problems;

/// <summary>Detects nodes that are kept apart by their configuration, which would otherwise look like a fault of the network.</summary>
internal static class IdentityProblems
{
    /// <summary>Every addition and removal of a node passes through these states.</summary>
    private static readonly TimeSpan SettlingTime = TimeSpan.FromSeconds(3);

    public static IEnumerable<Problem> Detect(ProblemFacts facts) => facts.Ring is not { } ring
        ? []
        : [.. ring.UnboundLinks.Select(link => DescribeUnboundLink(facts, link)).OfType<Problem>(), .. DetectUnknownNodes(facts, ring)];

    /// <summary>Returns true if this node's own configuration explains why it does not hear the others.</summary>
    public static bool ExplainsSilence(ProblemFacts facts, RingSnapshot ring) =>
        ListDisowning(ring).Count > 0 || IsFileOutdated(facts, ring)
        || ring.UnboundLinks.Count(link => DescribeUnboundLink(facts, link) is not null) == facts.Self.Links.Count;

    private static IEnumerable<Problem> DetectUnknownNodes(ProblemFacts facts, RingSnapshot ring)
    {
        var self = facts.Self.Name;
        if (ListDisowning(ring) is [_, ..] disowning)
            yield return CreateRemovedProblem(
                self,
                $"{self} is not in the configuration of {NameListFormatter.Join([.. disowning.Select(facts.NameOf)])}: "
                + "it was removed from the cluster, or has not been added there yet.");
        foreach (var node in ring.Configuration.Nodes.Where(node => node.IsNonVotingMember && IsMember(ring, node.Id)))
            yield return CreateRemovedProblem(node.Name, $"{node.Name} is not in the configuration, but its daemon is still a member.");

        var unknown = ListUnknown(ring);
        if (IsFileOutdated(facts, ring))
            yield return new Problem(
                ProblemKind.NodeFileOutdated, self,
                $"{self} cannot join: its configuration file is outdated. It lacks node {unknown[0]}, which is running.",
                facts.IsManaged
                    ? $"Run `mbr cluster leave --force` on {self}, and invite it again with `mbr cluster invite --node {self}`."
                    : $"Copy the configuration file from another node to {self}, then restart its daemon.");
        else if (unknown.Count > 0)
            yield return new Problem(
                ProblemKind.NodeUnknown, $"{unknown[0]}",
                $"A daemon runs as node {unknown[0]}, which is not in the configuration: it was removed, or has not been added yet.",
                "If it was removed, run `mbr cluster leave --force` on its host.")
            { ListedAfter = SettlingTime };
    }

    private static Problem CreateRemovedProblem(string node, string text) =>
        new(ProblemKind.NodeRemoved, node, text, $"If {node} was removed on purpose, stop its daemon. A managed node can leave for good.")
        {
            SuggestedCommand = "mbr cluster leave --force",
            NodeToRunCommandOn = node,
            ListedAfter = SettlingTime,
        };

    private static Problem? DescribeUnboundLink(ProblemFacts facts, LinkId link) =>
        facts.Self.Links.ElementAtOrDefault(link.Index) is { Address: not null } address
            ? new Problem(
                ProblemKind.LinkUnbound, $"{link}:{facts.Self.Name}",
                $"{facts.Self.Name} cannot use {address} for link {link}: the host does not have that address, or the port is taken.",
                $"Add the address to the host, or {(facts.IsManaged ? "run `mbr config rollback`" : "correct the configuration")}.")
            { IsObservedLocally = true }
            : null;

    /// <summary>The nodes that this node can reach know the running node that it lacks, because their configuration differs.</summary>
    private static bool IsFileOutdated(ProblemFacts facts, RingSnapshot ring) =>
        facts.Quorum is { IsQuorate: false } && ListUnknown(ring).Count > 0 && ring.Configuration.Digest is var digest
        && ring.Peers.Any(peer => peer is { State: PeerState.Reachable, ConfigurationDigest: not 0 } && peer.ConfigurationDigest != digest);

    private static List<NodeId> ListUnknown(RingSnapshot ring) =>
        [.. ring.UnconfiguredNodes.Where(node => ring.Configuration.FindNode(node) is null).Order()];

    /// <summary>A node that is a member with others is known to the cluster, whatever one outdated node says.</summary>
    private static List<NodeId> ListDisowning(RingSnapshot ring) =>
        ring.Quorum.IsQuorate && ring.View?.Members.Count > 1 ? [] : [.. ring.DisowningNodes.Where(node => !IsMember(ring, node)).Order()];

    private static bool IsMember(RingSnapshot ring, NodeId node) => ring.View?.Members.Any(member => member.Node == node) == true;
}
