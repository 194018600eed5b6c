using System.Net;
using Membership.Links;

namespace Membership.Daemon.Ring;

/// <summary>The ring thread's knowledge of one peer on one link.</summary>
/// <param name="Address">The address of the current route, or null if the peer has a host name and has not been heard.</param>
/// <param name="IsUp">True if the link works in both directions.</param>
internal sealed record PeerLinkRoute(NodeId Node, LinkId Link, IPAddress? Address, bool IsUp);

/// <summary>The addresses to use for a link that is configured with a host name.</summary>
/// <param name="Addresses">For a peer, the addresses to try while the link is not up. For the local node, the one address to bind.</param>
internal sealed record LinkCandidates(NodeId Node, LinkId Link, IReadOnlyList<IPEndPoint> Addresses);
