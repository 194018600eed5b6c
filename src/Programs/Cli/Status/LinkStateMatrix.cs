using Membership.V1;

namespace Membership.Cli.Status;

/// <summary>Whether one node receives packets from another, as far as the queried daemon knows.</summary>
internal enum PacketReceptionState
{
    /// <summary>No report from the receiving node is available.</summary>
    Unknown,

    /// <summary>The node receives packets from the other node.</summary>
    Yes,

    /// <summary>The node receives no packets from the other node.</summary>
    No,
}

/// <summary>A pair of nodes between which packets flow in only one direction.</summary>
/// <param name="Receiver">The node that receives nothing from the other.</param>
/// <param name="Sender">The node whose packets are lost, although it receives the other's packets.</param>
/// <param name="Links">The affected links, or empty if the queried daemon does not know them.</param>
internal sealed record OneWayConnectivity(NodeStatus Receiver, NodeStatus Sender, IReadOnlyList<string> Links);

/// <summary>
/// The connectivity matrix of the cluster. The local node's row and column come from its own links, and the other cells from the peers'
/// reports.
/// </summary>
/// <remarks>
/// Each node reports the peers it has two-way contact with. If only one node of a pair reports contact, the pair is treated as one-way.
/// </remarks>
internal sealed class LinkStateMatrix
{
    private readonly GetStatusResponse _status;

    /// <summary>Builds the matrix from a status response.</summary>
    public LinkStateMatrix(GetStatusResponse status)
    {
        _status = status;
        Nodes = status.Nodes;
    }

    /// <summary>The nodes in configuration order. Rows are receivers and columns are senders.</summary>
    public IReadOnlyList<NodeStatus> Nodes { get; }

    /// <summary>Returns whether <paramref name="receiver"/> receives packets from <paramref name="sender"/>.</summary>
    public PacketReceptionState GetReception(NodeStatus receiver, NodeStatus sender)
    {
        if (receiver.Node == _status.Node)
            return ToReception(sender.Links.Any(static link => link.Hears));
        if (sender.Node == _status.Node && receiver.State != NodeState.Unreachable)
            return ToReception(receiver.Links.Any(static link => link.HeardByPeer));
        if (receiver.State == NodeState.Unreachable || receiver.Hears.Count == 0)
            return PacketReceptionState.Unknown;
        return ToReception(receiver.Hears.Contains(sender.Node));
    }

    /// <summary>Returns the local node's links on which nothing is received from <paramref name="peer"/>.</summary>
    public static IEnumerable<LinkStatus> GetSilentLinks(NodeStatus peer) => peer.Links.Where(static link => !link.Hears);

    /// <summary>
    /// Returns the lowest measured round-trip time between the local node and a peer in microseconds, or null if there is none.
    /// </summary>
    public long? RoundTripUs(NodeStatus receiver, NodeStatus sender)
    {
        if (receiver.Node != _status.Node && sender.Node != _status.Node)
            return null;
        var peer = receiver.Node == _status.Node ? sender : receiver;
        var measured = peer.Links.Where(static link => link.State == LinkState.Up && link.RttUs > 0)
            .Select(static link => link.RttUs)
            .ToList();
        return measured.Count > 0 ? measured.Min() : null;
    }

    /// <summary>Finds every node pair with one-way connectivity, and every one-way link of the local node.</summary>
    public IReadOnlyList<OneWayConnectivity> FindOneWayPairs()
    {
        var found = new List<OneWayConnectivity>();
        foreach (var receiver in Nodes)
            foreach (var sender in Nodes)
                if (receiver.Node != sender.Node && FindOneWayPair(receiver, sender) is { } oneWay)
                    found.Add(oneWay);
        return found;
    }

    private OneWayConnectivity? FindOneWayPair(NodeStatus receiver, NodeStatus sender)
    {
        if (receiver.Node == _status.Node || sender.Node == _status.Node)
        {
            var selfIsReceiver = receiver.Node == _status.Node;
            var links = (selfIsReceiver ? sender : receiver).Links
                .Where(link =>
                    link.State == LinkState.OneWay && (selfIsReceiver ? !link.Hears && link.HeardByPeer : link.Hears && !link.HeardByPeer))
                .Select(static link => link.Name).ToList();
            return links.Count > 0 ? new OneWayConnectivity(receiver, sender, links) : null;
        }
        return GetReception(receiver, sender) == PacketReceptionState.No && GetReception(sender, receiver) == PacketReceptionState.Yes
            ? new OneWayConnectivity(receiver, sender, [])
            : null;
    }

    private static PacketReceptionState ToReception(bool isReceiving) => isReceiving ? PacketReceptionState.Yes : PacketReceptionState.No;
}
