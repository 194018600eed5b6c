using Membership.V1;

namespace Membership.Cli.Status;

/// <summary>Whether one node receives packets from another, as far as the queried daemon knows.</summary>
internal enum Hearing
{
    /// <summary>No report from the receiving node is available.</summary>
    Unknown,

    /// <summary>The node receives packets from the other node.</summary>
    Yes,

    /// <summary>The node receives no packets from the other node.</summary>
    No,
}

/// <summary>A pair of nodes between which packets flow in only one direction.</summary>
/// <param name="Deaf">The node that receives nothing from the other.</param>
/// <param name="Unheard">The node whose packets are lost, although it receives the other's packets.</param>
/// <param name="Links">The affected links, or empty if the queried daemon does not know them.</param>
internal sealed record OneWay(NodeStatus Deaf, NodeStatus Unheard, IReadOnlyList<string> Links);

/// <summary>The connectivity matrix of the cluster. The local node's row and column come from its own links, and the other cells from the peers' reports.</summary>
/// <remarks>Each node reports the peers it has two-way contact with. If only one node of a pair reports contact, the pair is treated as one-way.</remarks>
internal sealed class HearingTable
{
    private readonly GetStatusResponse _status;

    /// <summary>Builds the matrix from a status response.</summary>
    public HearingTable(GetStatusResponse status)
    {
        _status = status;
        Nodes = status.Nodes;
    }

    /// <summary>The nodes in configuration order. Rows are receivers and columns are senders.</summary>
    public IReadOnlyList<NodeStatus> Nodes { get; }

    /// <summary>Returns whether <paramref name="listener"/> receives packets from <paramref name="speaker"/>.</summary>
    public Hearing Of(NodeStatus listener, NodeStatus speaker)
    {
        if (listener.Node == _status.Node)
            return From(speaker.Links.Any(static link => link.Hears));
        if (speaker.Node == _status.Node && listener.State != NodeState.Unreachable)
            return From(listener.Links.Any(static link => link.HeardByPeer));
        if (listener.State == NodeState.Unreachable || listener.Hears.Count == 0)
            return Hearing.Unknown;
        return From(listener.Hears.Contains(speaker.Node));
    }

    /// <summary>Returns the local node's links on which nothing is received from <paramref name="peer"/>.</summary>
    public static IEnumerable<LinkStatus> Silent(NodeStatus peer) => peer.Links.Where(static link => !link.Hears);

    /// <summary>Returns the lowest measured round-trip time between the local node and a peer in microseconds, or null if there is none.</summary>
    public long? RoundTripUs(NodeStatus listener, NodeStatus speaker)
    {
        if (listener.Node != _status.Node && speaker.Node != _status.Node)
            return null;
        var peer = listener.Node == _status.Node ? speaker : listener;
        var measured = peer.Links.Where(static link => link.State == LinkState.Up && link.RttUs > 0).Select(static link => link.RttUs).ToList();
        return measured.Count > 0 ? measured.Min() : null;
    }

    /// <summary>Finds every node pair with one-way connectivity, and every one-way link of the local node.</summary>
    public IReadOnlyList<OneWay> OneWays()
    {
        var found = new List<OneWay>();
        foreach (var deaf in Nodes)
            foreach (var unheard in Nodes)
                if (deaf.Node != unheard.Node && Find(deaf, unheard) is { } oneWay)
                    found.Add(oneWay);
        return found;
    }

    private OneWay? Find(NodeStatus deaf, NodeStatus unheard)
    {
        if (deaf.Node == _status.Node || unheard.Node == _status.Node)
        {
            var selfIsDeaf = deaf.Node == _status.Node;
            var links = (selfIsDeaf ? unheard : deaf).Links
                .Where(link => link.State == LinkState.OneWay && (selfIsDeaf ? !link.Hears && link.HeardByPeer : link.Hears && !link.HeardByPeer))
                .Select(static link => link.Name).ToList();
            return links.Count > 0 ? new OneWay(deaf, unheard, links) : null;
        }
        return Of(deaf, unheard) == Hearing.No && Of(unheard, deaf) == Hearing.Yes ? new OneWay(deaf, unheard, []) : null;
    }

    private static Hearing From(bool hears) => hears ? Hearing.Yes : Hearing.No;
}
