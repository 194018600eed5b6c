using Membership.Links;

namespace Membership.Daemon.Ring;

/// <summary>
/// Simulates packet loss between the ring loop and the sockets. Exists only in a daemon started with --allow-fault-injection.
/// </summary>
/// <remarks>Use only on the ring thread. If several rules match a datagram, each rule can drop it independently.</remarks>
internal sealed class PacketLossInjector(NodeTable nodes, int seed)
{
    private readonly Random _random = new(seed);
    private readonly List<(NodeSet Peers, byte Links, FaultDirection Direction, double Loss)> _rules = [];
    private IReadOnlyList<FaultRule> _requestedRules = [];
    private NodeTable _nodes = nodes;

    /// <summary>True if no fault injection rule is active.</summary>
    public bool IsEmpty => _rules.Count == 0;

    /// <summary>Replaces all fault injection rules.</summary>
    public void SetRules(IReadOnlyList<FaultRule> rules)
    {
        _requestedRules = rules;
        _rules.Clear();
        foreach (var rule in rules)
        {
            var peers = rule.Peer is not { } peer ? _nodes.All
                : _nodes.TryGetPosition(peer, out var position) ? NodeSet.FromPosition(position)
                : NodeSet.Empty;
            var links = rule.Link is { } link ? (byte)(1 << link.Index) : byte.MaxValue;
            _rules.Add((peers, links, rule.Direction, rule.Loss));
        }
    }

    /// <summary>
    /// Reapplies the rules to a new node table. A rule for a node that is not in the table matches nothing until that node is added.
    /// </summary>
    public void Reconfigure(NodeTable nodes)
    {
        _nodes = nodes;
        SetRules(_requestedRules);
    }

    /// <summary>Decides at random whether to drop one datagram from or to the peer at a node table position.</summary>
    public bool ShouldDrop(LinkId link, int position, FaultDirection direction)
    {
        if (position == PeerAddressBook.NoPeer) return false;
        foreach (var (peers, links, ruleDirection, loss) in _rules)
        {
            if ((ruleDirection & direction) != 0 && (links >> link.Index & 1) != 0 && peers.Contains(position)
                && _random.NextDouble() < loss)
                return true;
        }

        return false;
    }
}
