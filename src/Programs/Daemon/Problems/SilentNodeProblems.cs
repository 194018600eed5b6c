using Membership.Daemon.Outlooks;
using Membership.Daemon.Views;

namespace Membership.Daemon.Problems;

/// <summary>
/// Infers why nodes are unreachable without a known cause. Several nodes with a common cause get one problem. A restart is suggested only
/// if the silent node cannot be the one that runs the services.
/// </summary>
internal static class SilentNodeProblems
{
    /// <summary>
    /// The time after which a silent node with an intact tripwire (idle TCP connection) counts as up. A dead host's tripwire has broken by
    /// then.
    /// </summary>
    private static readonly TimeSpan HostRespondsAfter = TimeSpan.FromSeconds(8);

    /// <summary>
    /// Nodes that fall silent within this time of each other have a common cause. It is long enough for a firewall change that is applied
    /// host by host.
    /// </summary>
    private static readonly TimeSpan TogetherWithin = TimeSpan.FromSeconds(30);

    /// <summary>Returns the problems that explain the silent nodes, which are given by their positions in the configuration.</summary>
    public static IReadOnlyList<Problem> Detect(ProblemFacts facts, RingSnapshot ring, IReadOnlyList<int> silent)
    {
        if (silent.Count == 0) return [];
        if (facts.Quorum is { IsFirstStart: true }) return [CoverNodes(ring, silent, CreateNotJoinedProblem(GetNames(ring, silent)))];
        if (silent.Count > 1 && silent.Count == ring.NodeStates.Count - 1)
            return [CoverNodes(ring, silent, CreateIsolatedProblem(facts.Self.Name, GetNames(ring, silent)))];
        var together = silent.Where(one => silent.Any(other => other != one && FellSilentTogether(ring, one, other))).ToList();
        List<Problem> problems = [.. silent.Except(together).Select(position => CreateSingleNodeProblem(facts, ring, position))];
        if (together.Count > 0) problems.Add(CoverNodes(ring, together, CreatePartitionProblem(facts, ring, together)));
        return problems;
    }

    private static bool FellSilentTogether(RingSnapshot ring, int one, int other) =>
        (GetSilence(ring, one) - GetSilence(ring, other)).Duration() <= TogetherWithin;

    /// <summary>Makes a problem the only one about these nodes, whatever a member with another view of them reports.</summary>
    private static Problem CoverNodes(RingSnapshot ring, IReadOnlyList<int> positions, Problem problem) => problem with
    {
        Duration = positions.Min(position => GetSilence(ring, position)),
        Supersedes = [.. GetNames(ring, positions).Select(ProblemKind.NodeFrozen.FormatId)],
    };

    private static Problem CreateNotJoinedProblem(List<string> nodes)
    {
        var names = NameListFormatter.Join(nodes);
        return new Problem(
            ProblemKind.NodeLost, nodes[0], $"{names} {(nodes.Count == 1 ? "has" : "have")} not joined the cluster yet.",
            $"Start membershipd on {names}. If it is already running there, check the network and the firewalls.")
        { SuggestedCommand = "systemctl start membershipd", NodeToRunCommandOn = nodes[0] };
    }

    private static Problem CreateIsolatedProblem(string self, List<string> others) => new(
        ProblemKind.NodeReceivesNothing, self,
        $"{self} cannot reach any other node ({NameListFormatter.Join(others)}): network partition or firewall, or those nodes are down.",
        $"Check the cable, the switch and the firewall of {self} first. The other nodes may have quorum, so leave them running.");

    private static Problem CreatePartitionProblem(ProblemFacts facts, RingSnapshot ring, List<int> silent)
    {
        var names = GetNames(ring, silent);
        var observation = silent.TrueForAll(position => ring.NodeStates[position].Since == default)
            ? $"have been unreachable since the daemon on {facts.Self.Name} started"
            : "became unreachable together";
        var advice = GetNames(ring, silent.Where(position => HostResponds(ring, position))) is [var responding, ..]
            ? $"The host of {responding} still responds over TCP, so look for a firewall that drops UDP."
            : "Check the switches and firewalls on the way to these nodes, and that their hosts are up.";
        var caution = facts.Quorum is { IsQuorate: true } ? "" : " They may have quorum, so leave them running.";
        return new Problem(
            ProblemKind.Partition, facts.Configuration.ClusterName,
            $"{NameListFormatter.Join(names)} {observation}: probably a network partition or firewall.",
            $"{advice}{caution} Compare the status on the other side.")
        { SuggestedCommand = "mbr status", NodeToRunCommandOn = names[0] };
    }

    private static Problem CreateSingleNodeProblem(ProblemFacts facts, RingSnapshot ring, int position)
    {
        var node = ring.Configuration.Nodes[position].Name;
        var problem = HostResponds(ring, position) ? CreateFrozenProblem(facts, ring, node) : CreateLostProblem(facts, ring, node);
        return problem with { Duration = GetSilence(ring, position) };
    }

    private static Problem CreateLostProblem(ProblemFacts facts, RingSnapshot ring, string node)
    {
        var cause = ring.NodeStates.Count == 2
            ? "its daemon or host is down, or the link between the two nodes has failed"
            : "probably the host is down or disconnected from the network";
        return new Problem(
            ProblemKind.NodeLost, node, $"{node} is unreachable: {cause}.",
            $"Check the power of {node}, then its network cables and firewall. If the host is up, run `mbr doctor` on it. If it is lost "
            + $"for good, power it off, and then run {RemedyCatalogue.DescribeRetirement(node, facts.IsManaged)}.")
        {
            // Only the ring neighbours of a node have a tripwire to it, so another member may know better.
            SupersededBy = ProblemKind.NodeFrozen.FormatId(node),
        };
    }

    private static Problem CreateFrozenProblem(ProblemFacts facts, RingSnapshot ring, string node)
    {
        var problem = new Problem(
            ProblemKind.NodeFrozen, node,
            $"The host of {node} responds, but its daemon does not. The daemon is frozen, or a firewall is blocking its UDP packets.",
            $"If `mbr status` responds on {node}, check the firewalls. Otherwise restart membershipd on it.")
        { SuggestedCommand = "systemctl restart membershipd", NodeToRunCommandOn = node, IsObservedLocally = true };

        // Without quorum, or alone as in a pair, this node may be the one that is cut off, while the silent node runs the services.
        var hasMajorityView = facts.Quorum is { IsQuorate: true }
            && ring.NodeStates.Count(static state => state.NodeStates == NodeMembershipState.Member) > 1;
        return hasMajorityView
            ? problem
            : problem with
            {
                NextStep = $"Check whether the daemon on {node} responds. If it does, leave it running and check the firewalls.",
                SuggestedCommand = "mbr doctor",
            };
    }

    private static bool HostResponds(RingSnapshot ring, int position) =>
        ring.ConnectedTripwires.Contains(position) && GetSilence(ring, position) > HostRespondsAfter;

    private static TimeSpan GetSilence(RingSnapshot ring, int position) => ring.Now - ring.NodeStates[position].Since;

    private static List<string> GetNames(RingSnapshot ring, IEnumerable<int> positions) =>
        [.. positions.Select(position => ring.Configuration.Nodes[position].Name)];
}
