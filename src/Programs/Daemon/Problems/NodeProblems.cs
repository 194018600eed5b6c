using Membership.Daemon.Views;
using Membership.Links;

namespace Membership.Daemon.Problems;

/// <summary>
/// Detects missing nodes and the cause. A node that other members can still reach is not reported as lost.
/// <see cref="SilentNodeProblems"/> infers the cause where it is unknown.
/// </summary>
internal static class NodeProblems
{
    private static readonly TimeSpan WrongKeyWindow = TimeSpan.FromSeconds(30);

    /// <summary>Returns the problems with nodes that are missing or excluded from the membership.</summary>
    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        if (facts.Ring is not { } ring || facts.Connectivity is not { } connectivity) yield break;
        if (IdentityProblems.ExplainsSilence(facts, ring)) yield break;
        var nodes = ring.Configuration.Nodes;
        var others = nodes.Count - 1;
        var wrongKeyNodes = FindWrongKeyNodes(ring);
        if (others > 1 && wrongKeyNodes.Count == others)
        {
            yield return CreateLocalWrongKeyProblem(facts);
            yield break;
        }

        var silent = Enumerable.Range(0, nodes.Count)
            .Where(position => IsUnreachableWithoutCause(ring, connectivity, wrongKeyNodes, position))
            .Where(position => !HadStopped(facts, ring, position))
            .ToList();
        foreach (var problem in SilentNodeProblems.Detect(facts, ring, silent)) yield return problem;
        for (var position = 0; position < nodes.Count; position++)
        {
            var (standing, since) = ring.NodeStates[position];
            Problem? problem = null;
            if (ring.AbsenceReasons[position] == "twins") problem = CreateDuplicateNodeProblem(nodes[position].Name);
            else if (wrongKeyNodes.Contains(nodes[position].Id)) problem = CreateWrongKeyProblem(facts, nodes[position].Name);
            else if (ring.AbsenceReasons[position] == "configuration" && HasNoCommonWireVersion(ring, nodes[position].Id))
                problem = CreateOtherReleaseProblem(nodes[position].Name);
            // Otherwise the disconnected pairs are reported instead.
            else if (standing == NodeMembershipState.HeldOut && connectivity.DisconnectedPairs.Count == 0)
                problem = CreateNotAdmittedProblem(nodes[position].Name);
            else if (standing == NodeMembershipState.Unreachable && !connectivity.RunningNodes.Contains(position))
                problem = DescribeKnownAbsence(
                    facts, nodes[position].Name, HadStopped(facts, ring, position) ? "left" : ring.AbsenceReasons[position]);
            if (problem is not null) yield return problem with { Duration = ring.Now - since };
        }
    }

    /// <summary>Returns true if neither this node nor its peers can reach a node, and the cause is unknown.</summary>
    private static bool IsUnreachableWithoutCause(
        RingSnapshot ring, ReportedConnectivity connectivity, HashSet<NodeId> wrongKeyNodes, int position) =>
        ring.NodeStates[position].NodeStates == NodeMembershipState.Unreachable && ring.AbsenceReasons[position].Length == 0
        && !wrongKeyNodes.Contains(ring.Configuration.Nodes[position].Id) && !connectivity.RunningNodes.Contains(position);

    /// <summary>Returns true if the resource table knows that a node left cleanly, and this daemon has had no contact with it.</summary>
    private static bool HadStopped(ProblemFacts facts, RingSnapshot ring, int position) =>
        ring.NodeStates[position].Since == default && ring.AbsenceReasons[position].Length == 0
        && !ring.ConnectedTripwires.Contains(position)
        && facts.Resources?.State.LeftCleanly.Contains(ring.Configuration.Nodes[position].Id) == true;

    /// <summary>Returns the non-members whose addresses recently sent packets that no known key decrypts.</summary>
    private static HashSet<NodeId> FindWrongKeyNodes(RingSnapshot ring) =>
        [
            .. ring.Peers
                .Where(peer => peer.TimeSinceKeyMismatch < WrongKeyWindow && peer.State is not (PeerState.Reachable or PeerState.OneWay))
                .Select(static peer => peer.Node),
        ];

    private static bool HasNoCommonWireVersion(RingSnapshot ring, NodeId node) =>
        ring.Peers.Any(peer => peer.Node == node && peer is { WireVersion: 0, ProductVersion.Length: > 0 });

    private static Problem CreateOtherReleaseProblem(string node) => new(
        ProblemKind.NodeLost, node,
        $"{node} is running but cannot join: its release has no wire version in common with this one. It may have its own quorum.",
        $"Stop the daemon on {node}, and install the release of the other nodes before it starts again. Do not override quorum meanwhile.");

    private static Problem CreateDuplicateNodeProblem(string node) => new(
        ProblemKind.DuplicateNodeId, node, $"Two hosts are alternately identifying themselves as {node}.",
        "Stop one of them. A cloned host needs its own name, id and addresses.");

    private static Problem CreateNotAdmittedProblem(string node) => new(
        ProblemKind.NodeNotAdmitted, node,
        $"{node} is reachable but not a member. It is joining, its links were flapping, or its disk hangs.",
        "If this lasts for more than a minute, run `mbr status` on that node and read its log.");

    private static Problem CreateWrongKeyProblem(ProblemFacts facts, string node) => new(
        ProblemKind.WrongKey, node, $"{node} uses a different cluster key from {facts.Self.Name}, so its packets cannot be decrypted.",
        $"Copy the key file ({facts.Configuration.KeyFile}) from another node to {node}, {facts.RestartFromFiles}"
        + (facts.IsManaged ? " If that host was replaced, run `mbr cluster leave --force` on it instead." : ""))
    { SuggestedCommand = "systemctl restart membershipd", NodeToRunCommandOn = node };

    private static Problem CreateLocalWrongKeyProblem(ProblemFacts facts) =>
        CreateWrongKeyProblem(facts, facts.Self.Name) with
        {
            Text = $"{facts.Self.Name} uses a different cluster key from the other nodes, so it cannot decrypt their packets.",
        };

    /// <summary>Returns the problem of a node whose reason for being absent is known, or null if the reason is unknown.</summary>
    private static Problem? DescribeKnownAbsence(ProblemFacts facts, string node, string reason) => reason switch
    {
        "left" => new Problem(ProblemKind.NodeLost, node, $"{node} was stopped and left the cluster.", $"Start membershipd on {node}.")
        {
            SuggestedCommand = "systemctl start membershipd",
            NodeToRunCommandOn = node,
        },
        "ended" => new Problem(
            ProblemKind.NodeLost, node, $"The daemon on {node} is not running: it was killed, has crashed or has stopped after an error.",
            $"Read the daemon's log on {node}, then start it.")
        {
            SuggestedCommand = "systemctl start membershipd",
            NodeToRunCommandOn = node,
        },
        "configuration" => new Problem(
            ProblemKind.NodeLost, node,
            $"{node} is running but cannot join: its configuration differs in settings that must match on all nodes.",
            $"Copy the configuration file from another node to {node}, {facts.RestartFromFiles}")
        {
            SuggestedCommand = "mbr doctor",
            NodeToRunCommandOn = node,
        },
        _ => null,
    };
}
