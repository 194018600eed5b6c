using Membership.Links;

namespace Membership.Daemon.Ring;

/// <summary>The route to a peer: the local socket to send from and the peer's address.</summary>
/// <param name="Socket">The link whose local socket is used.</param>
/// <param name="Address">The peer's IP address and port.</param>
internal readonly record struct PeerRoute(LinkId Socket, SocketEndpoint Address);
