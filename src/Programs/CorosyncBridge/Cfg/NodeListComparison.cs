using System.Net;
using Membership.KeeperContract;
using Membership.V1;

namespace Membership.Corosync.Cfg;

/// <summary>Compares two versions of corosync.conf with the cluster. Performs no I/O.</summary>
/// <param name="Resolved">The addresses of the host names in <paramref name="After"/>.</param>
internal sealed record NodeListComparison(CorosyncConf Before, CorosyncConf After, IReadOnlyDictionary<string, IPAddress[]> Resolved)
{
    /// <summary>Returns the changes that the cluster lacks. A difference that both versions have is none of them.</summary>
    public IEnumerable<NodeListChange> ListUnapplied(IReadOnlyList<ConfiguredNode> cluster)
    {
        foreach (var node in After.Nodes)
        {
            if (FindUnapplied(Before.Nodes.FirstOrDefault(old => old.Key == node.Key), node, Find(cluster, node)) is { } kind)
                yield return Create(kind, node.Label);
        }

        var kept = After.Nodes.Select(node => Find(cluster, node)).ToList();
        foreach (var gone in Before.Nodes.ExceptBy(After.Nodes.Select(static node => node.Key), static node => node.Key))
        {
            if (Find(cluster, gone) is { } active && !kept.Contains(active)) yield return Create(NodeListChangeKind.Removed, active.Name);
        }
    }

    private NodeListChangeKind? FindUnapplied(ListedNode? old, ListedNode node, ConfiguredNode? active)
    {
        if (active is null) return old is null ? NodeListChangeKind.Added : null;
        if (old?.Links.SequenceEqual(node.Links) != true && !HasLinks(active, node)) return NodeListChangeKind.Links;
        if (old?.Votes != node.Votes && active.Votes != node.Votes) return NodeListChangeKind.Votes;
        return node.Name is not null && old?.Name != node.Name && active.Name != node.Name ? NodeListChangeKind.Name : null;
    }

    /// <summary>The id comes last, because an import replaces large ids, and a join chooses its own.</summary>
    private ConfiguredNode? Find(IReadOnlyList<ConfiguredNode> cluster, ListedNode node) =>
        cluster.FirstOrDefault(each => each.Name == node.Label)
        ?? cluster.FirstOrDefault(each => HasLinks(each, node))
        ?? cluster.FirstOrDefault(each => each.Node == node.Id);

    private bool HasLinks(ConfiguredNode active, ListedNode node) =>
        active.Addresses.Count == node.Links.Count && node.Links.Zip(active.Addresses, IsSameHost).All(static isSame => isSame);

    private bool IsSameHost(string listed, string active) => listed == active
        || (IPAddress.TryParse(active, out var address)
            && (IPAddress.TryParse(listed, out var literal) ? [literal] : Resolved.GetValueOrDefault(listed, [])).Contains(address));

    private static NodeListChange Create(NodeListChangeKind kind, string name) =>
        new(kind, string.Concat(name.Take(byte.MaxValue).Select(static letter => letter is > ' ' and <= '~' ? letter : '?')));
}
