using Membership.Daemon.Views;
using Membership.Links;

namespace Membership.Daemon.Problems;

/// <summary>
/// The two-way connectivity between nodes, based on this node's own links and on the reports of the peers that it receives from. Nodes are
/// identified by their position in the configuration.
/// </summary>
internal sealed class ReportedConnectivity
{
    private readonly Dictionary<int, NodeSet> _rows = [];

    public ReportedConnectivity(RingSnapshot ring, NodeId self)
    {
        var table = ring.Configuration.NodeTable;
        // This node was removed from the configuration, so it has no peers.
        if (!table.TryGetPosition(self, out var localPosition)) return;
        _rows[localPosition] = ring.Reachable;
        foreach (var peer in ring.Peers)
        {
            if (peer.State is PeerState.Reachable or PeerState.OneWay && table.TryGetPosition(peer.Node, out var position))
                _rows[position] = peer.Hears & table.All;
        }

        RunningNodes = _rows.Aggregate(NodeSet.Empty, static (alive, row) => alive.With(row.Key) | row.Value);
        foreach (var left in RunningNodes)
        {
            foreach (var right in RunningNodes)
            {
                if (left < right && (_rows.ContainsKey(left) || _rows.ContainsKey(right)) && !AreConnected(left, right))
                    DisconnectedPairs.Add((left, right));
            }
        }
    }

    /// <summary>
    /// The nodes known to be running: this node, the peers that it receives from, and the nodes that those peers are connected to.
    /// </summary>
    public NodeSet RunningNodes { get; }

    /// <summary>The pairs of running nodes that have no two-way connectivity.</summary>
    public List<(int Left, int Right)> DisconnectedPairs { get; } = [];

    /// <summary>
    /// Returns true if a node reports that it receives from no other node. That points to its own cable, switch or firewall rather than to
    /// those of all its peers.
    /// </summary>
    public bool ReceivesNothing(int position) =>
        RunningNodes.Count > 2 && _rows.TryGetValue(position, out var row) && row.Without(position).IsEmpty;

    /// <summary>Returns a node that is connected to both given nodes, or null if there is none.</summary>
    public int? FindCommonPeer(int left, int right)
    {
        foreach (var third in RunningNodes)
        {
            if (third != left && third != right && AreConnected(third, left) && AreConnected(third, right)) return third;
        }

        return null;
    }

    private bool AreConnected(int left, int right) =>
        (_rows.TryGetValue(left, out var row) && row.Contains(right)) || (_rows.TryGetValue(right, out row) && row.Contains(left));
}
