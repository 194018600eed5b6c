using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Problems;

/// <summary>How many members of a cluster that survives every single failure may fail at the same time, whichever they are.</summary>
/// <param name="ForQuorum">The number of members whose loss leaves quorum.</param>
/// <param name="ForServices">The number of members whose loss is known to leave quorum and all services.</param>
internal readonly record struct FailureTolerance(int ForQuorum, int ForServices)
{
    /// <summary>
    /// The maximum number of multiple failures to simulate, because each runs the whole placement. It covers all cases of up to eight
    /// nodes with one service, or seven with any number. Beyond it, <see cref="ForServices"/> is a lower bound.
    /// </summary>
    private const int SimulationsMax = 64;

    /// <summary>Measures the tolerance of a cluster.</summary>
    /// <param name="quorum">The current quorum state.</param>
    /// <param name="input">The inputs from which the quorum state was computed.</param>
    /// <param name="owners">The members that have resources.</param>
    /// <param name="failingNodes">The members that will stop as well, whichever nodes fail.</param>
    /// <param name="isHarmless">Simulates the loss of some members, and returns true if quorum and all services survive it.</param>
    public static FailureTolerance Measure(
        QuorumState quorum,
        QuorumInput input,
        IReadOnlyCollection<NodeId> owners,
        IReadOnlyCollection<NodeId> failingNodes,
        Func<IReadOnlyCollection<NodeId>, bool> isHarmless)
    {
        var members = input.Present.Select(static node => node.Node).Except(failingNodes).ToList();
        var forQuorum = MeasureQuorum(quorum, input, members, failingNodes);

        // Only a loss that includes an owner can affect a service. With the owners first, those combinations come first.
        members = [.. members.OrderByDescending(owners.Contains)];
        var isOwnerFailing = failingNodes.Any(owners.Contains);
        var (forServices, simulationsLeft) = (1, SimulationsMax);
        for (; forServices < forQuorum; forServices++)
        {
            var losses = Combine(members, forServices + 1, 0)
                .TakeWhile(lost => isOwnerFailing || owners.Contains(lost[0]))
                .Take(simulationsLeft + 1)
                .ToList();
            simulationsLeft -= losses.Count;
            if (simulationsLeft < 0 || !losses.TrueForAll(lost => isHarmless([.. lost, .. failingNodes]))) break;
        }

        return new FailureTolerance(forQuorum, forServices);
    }

    /// <summary>
    /// Tries only the worst losses: the members with the most votes, preceded by any one member (which may be the tie-breaker) or by those
    /// that hold the witness's votes.
    /// </summary>
    private static int MeasureQuorum(QuorumState quorum, QuorumInput input, List<NodeId> members, IReadOnlyCollection<NodeId> failingNodes)
    {
        var votes = quorum.Members.ToDictionary(static member => member.Node, static member => member.Votes);
        var byVotes = members.OrderByDescending(node => votes.GetValueOrDefault(node)).ToList();
        var tolerated = members.Count - 1;
        var grantHolders = byVotes.Intersect(input.WitnessGrantHolders);
        foreach (var first in members.Select(static IEnumerable<NodeId> (node) => [node]).Append(grantHolders))
        {
            var order = first.Union(byVotes).ToList();
            while (tolerated > 1 && !QuorumRule.IsQuorate(input.WithoutMembers([.. order.Take(tolerated), .. failingNodes])))
                tolerated--;
        }

        return tolerated;
    }

    /// <summary>Returns all combinations of a given size from the nodes at and after an index, in lexicographic order.</summary>
    private static IEnumerable<NodeId[]> Combine(List<NodeId> nodes, int size, int from)
    {
        if (size == 0) return [[]];
        return Enumerable.Range(from, nodes.Count - from - size + 1)
            .SelectMany(index => Combine(nodes, size - 1, index + 1).Select(NodeId[] (rest) => [nodes[index], .. rest]));
    }
}
