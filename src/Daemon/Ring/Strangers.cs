using Membership.Links;

namespace Membership.Daemon.Ring;

/// <summary>Tracks nodes that send handshakes but are not in this node's configuration yet, so they are running and waiting to join. The claims are unauthenticated and are used only for hints to the operator.</summary>
internal sealed class Strangers
{
    /// <summary>How long a node stays listed after its last handshake. A waiting node sends several handshakes per second.</summary>
    private static readonly TimeSpan Lately = TimeSpan.FromSeconds(5);

    private readonly Dictionary<NodeId, Instant> _greeted = [];

    /// <summary>Records a handshake from a node. If the list already has the maximum cluster size, a new node is ignored and expired entries are removed.</summary>
    public void Add(NodeId node, Instant now)
    {
        if (_greeted.Count < NodeTable.Max || _greeted.ContainsKey(node)) _greeted[node] = now;
        else foreach (var silent in _greeted.Where(greeted => now - greeted.Value > Lately).Select(static greeted => greeted.Key).ToList()) _greeted.Remove(silent);
    }

    /// <summary>Returns the nodes that sent a handshake recently.</summary>
    public IReadOnlyList<NodeId> At(Instant now) => [.. _greeted.Where(greeted => now - greeted.Value <= Lately).Select(static greeted => greeted.Key)];
}
