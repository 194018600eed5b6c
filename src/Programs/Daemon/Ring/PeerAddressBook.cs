using System.Numerics;
using System.Runtime.InteropServices;
using Membership.Links;
using Membership.Linux;

namespace Membership.Daemon.Ring;

/// <summary>Maps each node to its route on one link, and source addresses back to nodes. Lookups do not allocate.</summary>
/// <remarks>
/// A running node is contacted at the address from which it was last heard, even if the configuration has changed, because its daemon
/// applies new addresses only when it restarts. The two ends may even use different link ids for the same path while one of them still runs
/// with the old link configuration. A node with a host name has no route until it is heard, and is sought at its candidate addresses.
/// </remarks>
internal sealed unsafe class PeerAddressBook : IDisposable
{
    /// <summary>The position returned when an address belongs to no peer or, in a lookup that ignores the port, to several peers.</summary>
    public const int NoPeer = -1;

    private const int SlotsPerPeer = 4;

    private readonly LinkId _link;
    private readonly short[] _addressHashSlots = new short[BitOperations.RoundUpToPowerOf2(NodeTable.NodesMax * SlotsPerPeer)];
    private readonly byte* _nativeAddresses = (byte*)NativeMemory.AllocZeroed(NodeTable.NodesMax * Libc.AddressBytes);
    private readonly SocketEndpoint[][] _candidates = new SocketEndpoint[NodeTable.NodesMax][];
    private NodeTable _nodes;
    private PeerRoute[] _routes = [];
    private PeerRoute[] _configuredRoutes = [];

    public PeerAddressBook(NodeTable nodes, IReadOnlyList<RingPeer> peers, LinkId link)
    {
        (_link, _nodes) = (link, nodes);
        Reconfigure(nodes, peers);
    }

    /// <summary>
    /// Applies a new set of nodes and addresses. A node that was already known keeps its route until it is heard from another address.
    /// </summary>
    public void Reconfigure(NodeTable nodes, IReadOnlyList<RingPeer> peers)
    {
        var (oldNodes, oldRoutes) = (_nodes, _routes);
        (_nodes, _configuredRoutes) = (nodes, new PeerRoute[nodes.Count]);
        foreach (var peer in peers)
            _configuredRoutes[nodes.GetPosition(peer.Node)] = new PeerRoute(_link, SocketEndpoint.From(peer.Links[_link.Index]));
        SoughtPeers = NodeSet.Empty;
        _routes = [.. _configuredRoutes];
        for (var old = 0; old < oldRoutes.Length; old++)
        {
            if (oldRoutes[old].Address.IsKnown && nodes.TryGetPosition(oldNodes[old], out var position)) _routes[position] = oldRoutes[old];
        }

        RebuildIndex();
    }

    /// <summary>True if the current route to at least one node is unknown or differs from its configured route.</summary>
    public bool HasRouteOverrides { get; private set; }

    /// <summary>The nodes that have candidate addresses.</summary>
    public NodeSet SoughtPeers { get; private set; }

    /// <summary>The current address of the node at a node table position.</summary>
    public SocketEndpoint this[int position] => _routes[position].Address;

    /// <summary>Returns the current route to the node at a node table position.</summary>
    public PeerRoute GetRoute(int position) => _routes[position];

    /// <summary>Returns the configured route to the node at a node table position.</summary>
    public PeerRoute GetConfiguredRoute(int position) => _configuredRoutes[position];

    /// <summary>
    /// Returns a pointer to the native sockaddr of the node at a node table position. Valid until this object is disposed.
    /// </summary>
    public void* GetNativeAddress(int position) => _nativeAddresses + (position * Libc.AddressBytes);

    /// <summary>Finds a node's position in the node table. Returns false if the node is unknown.</summary>
    public bool TryGetPosition(NodeId node, out int position) => _nodes.TryGetPosition(node, out position);

    /// <summary>Returns the position of the node with this address and port, or <see cref="NoPeer"/>.</summary>
    public int FindPeer(in SocketEndpoint source)
    {
        for (var slot = Hash(source); ; slot = slot + 1 & (_addressHashSlots.Length - 1))
        {
            var position = _addressHashSlots[slot];
            if (position == NoPeer || _routes[position].Address.IsSameEndpoint(source)) return position;
        }
    }

    /// <summary>
    /// Finds the node with this IP address, ignoring the port (as needed for an incoming TCP connection). Returns false if no node has it.
    /// Sets the position to <see cref="NoPeer"/> if several nodes share it.
    /// </summary>
    public bool TryFindPeerByHost(in SocketEndpoint source, out int position)
    {
        position = NoPeer;
        var owners = 0;
        for (var i = 0; i < _routes.Length; i++)
        {
            if (!_routes[i].Address.IsSameHost(source) && !_configuredRoutes[i].Address.IsSameHost(source)) continue;
            position = i;
            owners++;
        }

        if (owners > 1) position = NoPeer;
        return owners > 0;
    }

    /// <summary>
    /// Switches a node to a route on which it has authenticated itself. Any other node that used that address reverts to its configured
    /// route.
    /// </summary>
    public void UpdateRoute(int position, in PeerRoute route)
    {
        for (var other = 0; other < _routes.Length; other++)
        {
            if (other != position && _routes[other].Address.IsSameEndpoint(route.Address)) _routes[other] = _configuredRoutes[other];
        }

        _routes[position] = route;
        RebuildIndex();
    }

    /// <summary>Returns the unverified addresses at which a node is sought.</summary>
    public ReadOnlySpan<SocketEndpoint> GetCandidates(int position) => SoughtPeers.Contains(position) ? _candidates[position] : [];

    /// <summary>Replaces the unverified addresses at which a node is sought. Its route stays unchanged.</summary>
    public void SetCandidates(int position, SocketEndpoint[] addresses)
    {
        _candidates[position] = addresses;
        SoughtPeers = addresses.Length > 0 ? SoughtPeers.With(position) : SoughtPeers.Without(position);
    }

    /// <summary>Replaces the address of the local node.</summary>
    public void SetLocalAddress(int position, in SocketEndpoint address)
    {
        _configuredRoutes[position] = new PeerRoute(_link, address);
        UpdateRoute(position, _configuredRoutes[position]);
    }

    public void Dispose() => NativeMemory.Free(_nativeAddresses);

    private void RebuildIndex()
    {
        HasRouteOverrides = false;
        Array.Fill(_addressHashSlots, (short)NoPeer);
        for (var position = 0; position < _routes.Length; position++)
        {
            var address = _routes[position].Address;
            HasRouteOverrides |= _routes[position] != _configuredRoutes[position] || !address.IsKnown;
            if (!address.IsKnown) continue;
            address.Write(new Span<byte>(GetNativeAddress(position), Libc.AddressBytes));
            var slot = Hash(address);
            while (_addressHashSlots[slot] != NoPeer) slot = slot + 1 & (_addressHashSlots.Length - 1);
            _addressHashSlots[slot] = (short)position;
        }
    }

    private int Hash(in SocketEndpoint address)
    {
        var folded = (ulong)address.Address ^ (ulong)(address.Address >> 64) ^ ((ulong)address.Port << 48);
        return (int)((folded * 0x9E37_79B9_7F4A_7C15) >> 40) & (_addressHashSlots.Length - 1);
    }
}
