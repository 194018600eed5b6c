namespace Membership.Links;

/// <summary>The reachability of a peer over all its links.</summary>
public enum PeerState
{
    /// <summary>No handshake with the peer's current incarnation has completed yet.</summary>
    Unknown,

    /// <summary>
    /// All links to the peer have been silent for link_down and probes went unanswered, or its process is known to have ended.
    /// </summary>
    Dead,

    /// <summary>
    /// This node receives from the peer, but the peer reports receiving nothing from this node or has not completed the handshake.
    /// </summary>
    OneWay,

    /// <summary>
    /// Both nodes have completed the handshake and receive from each other. Only reachable peers are candidates for ring membership.
    /// </summary>
    Reachable,
}

/// <summary>The reason for a change of a peer's state.</summary>
public enum PeerChangeReason
{
    /// <summary>The first handshake with this incarnation of the peer completed.</summary>
    Handshake,

    /// <summary>Two-way contact was established or restored.</summary>
    Heard,

    /// <summary>The peer was silent on all links for link_down.</summary>
    Silent,

    /// <summary>Probes went unanswered for 100 ms after a tripwire closed, or after a corroborated ICMP error.</summary>
    ProcessGone,

    /// <summary>A new incarnation of the peer completed the handshake, so the previous one has ended.</summary>
    Restarted,

    /// <summary>
    /// An incarnation that had been replaced completed the handshake again. A restart cannot cause this: two hosts are using the same node
    /// id.
    /// </summary>
    Returned,

    /// <summary>The peer reports that it receives nothing from this node.</summary>
    NotHeardByPeer,

    /// <summary>The peer announced that it is shutting down.</summary>
    Left,

    /// <summary>The peer was removed from this node's configuration.</summary>
    Reconfigured,
}

/// <summary>State of one link to one peer.</summary>
public enum LinkState
{
    /// <summary>Nothing has been received on the link for link_down.</summary>
    Down,

    /// <summary>The link carries traffic in only one direction.</summary>
    OneWay,

    /// <summary>The link carries traffic in both directions.</summary>
    Up,
}

/// <summary>An unauthenticated sign that a peer has crashed. A hint only triggers probes; it never marks a peer dead by itself.</summary>
public enum CrashHint
{
    /// <summary>A datagram to the peer caused an ICMP port unreachable error.</summary>
    PortUnreachable,

    /// <summary>The tripwire (an idle TCP connection that detects a crash) was closed in order, as the kernel does at an exit.</summary>
    TripwireClosed,
}

/// <summary>The reason why a received datagram was dropped. Each reason has its own counter.</summary>
public enum DropReason
{
    /// <summary>The datagram is too short for a header, a body and a tag.</summary>
    TooShort,

    /// <summary>The datagram exceeds the maximum size, or its length field does not match its size.</summary>
    BadLength,

    /// <summary>The first byte specifies a wire version that this node does not support.</summary>
    UnknownVersion,

    /// <summary>The source address is not configured for the claimed sender.</summary>
    UnknownSource,

    /// <summary>The sender is not a configured node, or is this node itself.</summary>
    UnknownSender,

    /// <summary>The key id is not in the key ring.</summary>
    UnknownKey,

    /// <summary>There is no session with the sender's incarnation: the datagram is a replay, or the handshake is incomplete.</summary>
    StaleSession,

    /// <summary>Authentication failed because of a different key, corruption or forgery.</summary>
    BadTag,

    /// <summary>The datagram's counter was seen before or is older than the replay window of 4096 datagrams.</summary>
    Replay,

    /// <summary>The datagram is addressed to another node, incarnation or link.</summary>
    WrongTarget,

    /// <summary>The datagram is authentic, but its body is malformed.</summary>
    Malformed,

    /// <summary>The fragment is inconsistent with its frame, or belongs to a frame whose reassembly was abandoned.</summary>
    BadFragment,

    /// <summary>The handshake message does not match an outstanding challenge, or exceeds the rate limit.</summary>
    UnexpectedHandshake,

    /// <summary>The peer's ring settings differ from this node's.</summary>
    ConfigurationDiffers,
}

/// <summary>The outputs of the link layer. The host executes them, or queues them in order, before it supplies the next input.</summary>
public interface ILinkEffects
{
    /// <summary>
    /// Sends the same datagrams on one link to each target, given by its position in the current node table. Each datagram in
    /// <paramref name="datagrams"/> is <paramref name="segmentBytes"/> long, except that the last may be shorter. The span is valid only
    /// during the call.
    /// </summary>
    void Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes);

    /// <summary>Passes an authenticated, non-replayed frame from the given incarnation of a peer to the upper layer.</summary>
    void FrameReceived(NodeId from, IncarnationId incarnation, ReadOnlySpan<byte> frame);

    /// <summary>Reports a change of a peer's state or incarnation.</summary>
    void PeerChanged(NodeId peer, IncarnationId incarnation, PeerState state, PeerChangeReason reason);

    /// <summary>Reports a peer's row of the connectivity matrix: the nodes with which it has two-way contact, including itself.</summary>
    void PeerConnectivityReported(NodeId peer, IncarnationId incarnation, NodeSet hears);

    /// <summary>Reports a state change of one link to one peer, for logs and status.</summary>
    void LinkChanged(NodeId peer, LinkId link, LinkState state);

    /// <summary>Reports that a peer in a large cluster has answered so late that the <see cref="StallAllowance"/> applies.</summary>
    void PeerStalled()
    {
    }

    /// <summary>Reports the new size of the largest frame that reaches all reachable peers without fragmentation.</summary>
    void FrameLimitChanged(int frameBytesMax);

    /// <summary>
    /// Reports that a sender with the cluster key has an incompatible wire version, configuration or cipher, and describes both nodes'
    /// values. Called at most once a minute per peer.
    /// </summary>
    void IncompatiblePeerDetected(NodeId peer, string local, string remote);

    /// <summary>
    /// Reports that a peer runs, and supports only wire versions below this node's. It has echoed a fresh challenge, so this is no replay.
    /// </summary>
    void ObsoletePeerAnswered(NodeId peer);
}
