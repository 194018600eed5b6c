using Membership.Links;

namespace Membership.Daemon.Ring;

/// <summary>
/// Tracks the nodes that were heard recently, although one side's configuration lacks the other. The claims are unauthenticated and are
/// used only for hints to the operator.
/// </summary>
internal sealed class UnconfiguredNodes
{
    /// <summary>How long a node stays listed after its last handshake. A waiting node sends several handshakes per second.</summary>
    private static readonly TimeSpan EntryLifetime = TimeSpan.FromSeconds(5);

    private readonly Dictionary<NodeId, Instant> _lastHandshakeAt = [];

    /// <summary>
    /// Records a datagram from a node. If the list already has the maximum cluster size, a new node is ignored and expired entries are
    /// removed.
    /// </summary>
    public void Record(NodeId node, Instant now)
    {
        if (_lastHandshakeAt.Count < NodeTable.NodesMax || _lastHandshakeAt.ContainsKey(node)) _lastHandshakeAt[node] = now;
        else
            foreach (var expired in _lastHandshakeAt.Where(entry => now - entry.Value > EntryLifetime)
                .Select(static entry => entry.Key)
                .ToList())
                _lastHandshakeAt.Remove(expired);
    }

    /// <summary>Returns the nodes that sent a handshake recently.</summary>
    public IReadOnlyList<NodeId> GetRecent(Instant now) =>
        [.. _lastHandshakeAt.Where(entry => now - entry.Value <= EntryLifetime).Select(static entry => entry.Key)];
}
