namespace Membership.Links;

/// <summary>The configured nodes, sorted by id. A node's index in this table is its position in a <see cref="NodeSet"/>.</summary>
/// <remarks>
/// Nodes can have different tables while the cluster grows or shrinks, so a set must be translated when it moves between tables.
/// </remarks>
public sealed class NodeTable
{
    /// <summary>The maximum number of configured nodes.</summary>
    public const int NodesMax = 64;

    private readonly NodeId[] _nodes;
    private readonly sbyte[] _positions;   // indexed by node id

    /// <summary>Creates a table from <paramref name="nodes"/>, which may be in any order.</summary>
    /// <exception cref="ArgumentException">There are no nodes or more than 64, or an id is 0 or duplicated.</exception>
    public NodeTable(IEnumerable<NodeId> nodes)
    {
        _nodes = [.. nodes.Order()];
        if (_nodes.Length is 0 or > NodesMax)
            throw new ArgumentException($"expected 1 to {NodesMax} nodes, got {_nodes.Length}", nameof(nodes));
        _positions = new sbyte[_nodes[^1].Value + 1];
        Array.Fill(_positions, (sbyte)-1);
        for (var i = 0; i < _nodes.Length; i++)
        {
            if (_nodes[i].Value == 0 || _positions[_nodes[i].Value] >= 0)
                throw new ArgumentException($"node id {_nodes[i]} is zero or a duplicate", nameof(nodes));
            _positions[_nodes[i].Value] = (sbyte)i;
        }
        All = new NodeSet(_nodes.Length == 64 ? ulong.MaxValue : (1UL << _nodes.Length) - 1);
    }

    /// <summary>The number of configured nodes.</summary>
    public int Count => _nodes.Length;

    /// <summary>Every configured node.</summary>
    public NodeSet All { get; }

    /// <summary>The node at a position.</summary>
    public NodeId this[int position] => _nodes[position];

    /// <summary>Gets the position of a node. Returns false if the node is not configured.</summary>
    public bool TryGetPosition(NodeId node, out int position)
    {
        position = node.Value < _positions.Length ? _positions[node.Value] : -1;
        return position >= 0;
    }

    /// <summary>The position of a node that is known to be configured.</summary>
    /// <exception cref="ArgumentException">The node is not configured.</exception>
    public int GetPosition(NodeId node) =>
        TryGetPosition(node, out var position) ? position : throw new ArgumentException($"node {node} is not configured", nameof(node));

    /// <summary>Returns true if both tables contain the same nodes, so that sets need no translation between them.</summary>
    public bool HasSameNodes(NodeTable other) => _nodes.AsSpan().SequenceEqual(other._nodes);

    /// <summary>
    /// Converts <paramref name="set"/> from another table's positions to this table's. Nodes missing from this table are omitted.
    /// </summary>
    public NodeSet TranslateSetFrom(NodeSet set, NodeTable from)
    {
        var translated = NodeSet.Empty;
        foreach (var position in set & from.All)
        {
            if (TryGetPosition(from[position], out var here)) translated = translated.With(here);
        }

        return translated;
    }

    /// <summary>Returns the node ids in a set, in ascending order.</summary>
    public NodeId[] ToNodeIds(NodeSet set)
    {
        var nodes = new NodeId[set.Count];
        var i = 0;
        foreach (var position in set) nodes[i++] = _nodes[position];
        return nodes;
    }

    /// <summary>Creates the set that contains the given nodes.</summary>
    public NodeSet ToNodeSet(IEnumerable<NodeId> nodes) => nodes.Aggregate(NodeSet.Empty, (set, node) => set.With(GetPosition(node)));
}
