using Membership.Links;

namespace Membership.Totem;

/// <summary>Applies the clique rule (deviation D7) to a hypothetical network.</summary>
public static class MembershipForecast
{
    /// <summary>Returns the best ring that the members can form without the broken paths.</summary>
    /// <param name="votes">The votes of all configured nodes.</param>
    /// <param name="members">The running nodes, with their ranks.</param>
    /// <param name="brokenPaths">The pairs of configured nodes that cannot reach each other.</param>
    public static IReadOnlyList<NodeId> FindBestRing(
        IReadOnlyDictionary<NodeId, ulong> votes, IReadOnlyDictionary<NodeId, NodeRank> members,
        IEnumerable<(NodeId One, NodeId Other)> brokenPaths)
    {
        var nodes = new NodeTable(votes.Keys.Union(members.Keys).Order());
        var ids = nodes.ToNodeIds(nodes.All);
        var present = members.Keys.Aggregate(NodeSet.Empty, (set, node) => set.With(nodes.GetPosition(node)));
        var contacts = Enumerable.Repeat(present, nodes.Count).ToArray();
        foreach (var (one, other) in brokenPaths) contacts[nodes.GetPosition(one)] -= NodeSet.FromPosition(nodes.GetPosition(other));
        var matrix = new ConnectivityMatrix();
        matrix.ConnectMutualContacts(present, contacts);
        matrix.SetRanks(present, [.. ids.Select(node => members.GetValueOrDefault(node))]);
        var finder = new MembershipCliqueFinder(nodes.Count, [.. ids.Select(node => votes.GetValueOrDefault(node))]);
        return nodes.ToNodeIds(finder.FindBestClique(present, matrix));
    }
}
