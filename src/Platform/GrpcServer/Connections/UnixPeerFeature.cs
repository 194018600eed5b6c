using Membership.Grpc.Unix;

namespace Membership.Grpc.Server.Connections;

/// <summary>A connection feature with the credentials of the Unix socket peer, read once when the connection is accepted.</summary>
/// <param name="Groups">The supplementary groups of the peer.</param>
internal sealed record UnixPeerFeature(UnixPeer Peer, IReadOnlyList<uint> Groups);
