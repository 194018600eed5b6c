using Membership.Links;

namespace Membership.Daemon.Ring;

/// <summary>The traffic direction to which a fault injection rule applies, from the local node's point of view.</summary>
[Flags]
internal enum FaultDirection
{
    /// <summary>Datagrams received from the peer.</summary>
    In = 1,

    /// <summary>Datagrams sent to the peer.</summary>
    Out = 2,

    /// <summary>Datagrams in both directions.</summary>
    Both = In | Out,
}

/// <summary>A fault injection rule for tests. Matching datagrams are dropped with a given probability.</summary>
/// <param name="Peer">The peer to match, or null for all peers.</param>
/// <param name="Link">The link to match, or null for all links.</param>
/// <param name="Direction">The traffic direction to match.</param>
/// <param name="Loss">
/// The drop probability, from 0 to 1. Tripwire TCP connections are unaffected, because unplugging a cable does not close a connection
/// either.
/// </param>
internal sealed record FaultRule(NodeId? Peer, LinkId? Link, FaultDirection Direction, double Loss);
