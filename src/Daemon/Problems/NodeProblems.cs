using Membership.Daemon.Views;
using Membership.Links;

namespace Membership.Daemon.Problems;

/// <summary>Detects missing nodes and the likely cause. A node that receives from no peer does not blame its peers, and a node that other members can still reach is not reported as lost.</summary>
internal static class NodeProblems
{
    private static readonly TimeSpan SealedOtherwiseLately = TimeSpan.FromSeconds(30);

    /// <summary>The time after which an unreachable node with an intact tripwire (idle TCP connection) counts as frozen. A dead host's tripwire has broken by then.</summary>
    private static readonly TimeSpan FrozenAfter = TimeSpan.FromSeconds(8);

    /// <summary>Returns the problems with nodes that are missing or excluded from the membership.</summary>
    public static IEnumerable<Problem> Of(ProblemFacts facts)
    {
        if (facts.Ring is not { } ring || facts.Contacts is not { } hearing) yield break;
        var nodes = ring.Configuration.Nodes;
        var others = nodes.Count - 1;
        var strangers = Strangers(ring);
        if (others > 1 && strangers.Count == others)
        {
            yield return HasOwnKey(facts);
            yield break;
        }

        var silent = Enumerable.Range(0, nodes.Count).Where(position => IsSilent(ring, hearing, strangers, position)).ToList();
        var hearsNobody = others > 1 && silent.Count == others;
        if (hearsNobody) yield return HearsNobody(facts.Self.Name, [.. silent.Select(position => nodes[position].Name)]);
        for (var position = 0; position < nodes.Count; position++)
        {
            var (standing, since) = ring.Standing[position];
            Problem? problem = null;
            if (ring.Absences[position] == "twins") problem = Twins(nodes[position].Name);
            else if (strangers.Contains(nodes[position].Id)) problem = HasOtherKey(facts, nodes[position].Name);
            else if (standing == NodeStanding.HeldOut && hearing.Cut.Count == 0) problem = HeldOut(nodes[position].Name);   // otherwise the disconnected pairs are reported instead
            else if (standing == NodeStanding.Unreachable && !hearing.Alive.Contains(position) && !hearsNobody) problem = Lost(ring, position, silent.Count);
            if (problem is not null) yield return problem with { Lasted = ring.Now - since };
        }
    }

    /// <summary>Returns true if neither this node nor its peers can reach a node, and the cause is unknown.</summary>
    private static bool IsSilent(RingSnapshot ring, Contacts hearing, HashSet<NodeId> strangers, int position) =>
        ring.Standing[position].Standing == NodeStanding.Unreachable && ring.Absences[position].Length == 0 && !strangers.Contains(ring.Configuration.Nodes[position].Id) && !hearing.Alive.Contains(position);

    /// <summary>Returns the non-members whose addresses recently sent packets that no known key decrypts.</summary>
    private static HashSet<NodeId> Strangers(RingSnapshot ring) =>
        [.. ring.Peers.Where(peer => peer.SealedOtherwise < SealedOtherwiseLately && peer.State is not (PeerState.Reachable or PeerState.OneWay)).Select(static peer => peer.Node)];

    private static Problem HearsNobody(string self, IReadOnlyList<string> others) => new(
        ProblemKind.NodeDeaf, self, $"{self} cannot reach any other node ({Names.Of(others)}). Either its own cable, switch or firewall is at fault, or those nodes are down.",
        $"Check the network of {self} first.");

    private static Problem Twins(string node) => new(
        ProblemKind.NodeTwins, node, $"Two hosts are alternately identifying themselves as {node}.", "Stop one of them. A cloned host needs its own name, id and addresses.");

    private static Problem HeldOut(string node) => new(
        ProblemKind.NodeHeldOut, node, $"{node} is reachable but not a member. It is joining, or it is temporarily excluded because its links were flapping.", "Wait. If this persists, read that node's log.");

    private static Problem HasOtherKey(ProblemFacts facts, string node) => new(
        ProblemKind.WrongKey, node, $"{node} uses a different cluster key from {facts.Self.Name}, so its packets cannot be decrypted.",
        $"Copy the key file ({facts.Configuration.KeyFile}) from another node to {node}, then restart its daemon.")
    { Command = "systemctl restart membershipd", On = node };

    private static Problem HasOwnKey(ProblemFacts facts) => HasOtherKey(facts, facts.Self.Name) with { Text = $"{facts.Self.Name} uses a different cluster key from the other nodes, so it cannot decrypt their packets." };

    private static Problem Lost(RingSnapshot ring, int position, int silent)
    {
        var node = ring.Configuration.Nodes[position].Name;
        switch (ring.Absences[position])
        {
            case "left":
                return new Problem(ProblemKind.NodeLost, node, $"{node} was stopped and left the cluster.", $"Start membershipd on {node}.") { Command = "systemctl start membershipd", On = node };
            case "ended":
                return new Problem(ProblemKind.NodeLost, node, $"The daemon on {node} is not running: it was killed or has crashed.", $"Read the daemon's log on {node}, then start it.") { Command = "systemctl start membershipd", On = node };
            case "configuration":
                return new Problem(ProblemKind.NodeLost, node, $"{node} is running but cannot join: its configuration differs in settings that must match on all nodes.", $"Copy the configuration file from another node to {node}, then restart its daemon.") { Command = "mbr doctor", On = node };
            default:
                if (ring.Wired.Contains(position) && ring.Now - ring.Standing[position].Since > FrozenAfter) return Frozen(node);
                return new Problem(ProblemKind.NodeLost, node, $"{node} is unreachable: {Guess(ring, silent)}.", $"Check the power of {node}, then its network cables. If the host is up, restart membershipd on it.");
        }
    }

    private static Problem Frozen(string node) => new(
        ProblemKind.NodeFrozen, node, $"The host of {node} responds, but its daemon does not. The daemon is frozen, or a firewall is blocking its UDP packets.", $"Restart membershipd on {node}.")
    { Command = "systemctl restart membershipd", On = node, IsOwn = true };

    /// <summary>Returns the likely cause of an unreachable node, based on how many nodes are missing.</summary>
    private static string Guess(RingSnapshot ring, int silent) => ring.Standing.Count == 2 ? "its daemon or host is down, or the link between the two nodes has failed"
        : silent > 1 ? "probably a network partition, or the missing nodes are down"
        : "probably the host is down or disconnected from the network";
}
