using Membership.Links;

namespace Membership.Totem;

/// <summary>The outputs of the ring protocol. The host executes them, or queues them in order, before it supplies the next input.</summary>
public interface ITotemEffects
{
    /// <summary>Sends a packet to every node in the set except this node.</summary>
    void Send(NodeSet targets, ReadOnlySpan<byte> packet);

    /// <summary>Sends a packet, such as a token, to the single node at a table position.</summary>
    void SendTo(int target, ReadOnlySpan<byte> packet);

    /// <summary>
    /// Transmits all queued packets now. Called at the end of each input, and before the frames that an accelerated visit sends after the
    /// token.
    /// </summary>
    void Flush();

    /// <summary>Delivers a message in total order. The payload is valid only during the call.</summary>
    void Deliver(in Delivery delivery, ReadOnlySpan<byte> payload);

    /// <summary>Delivers a view, totally ordered with the messages.</summary>
    void InstallView(View view);

    /// <summary>
    /// Reports that every member was in this ring at some time after <paramref name="since"/>, when this node forwarded the token that has
    /// now returned. The time of the return would be unsafe, because the token may have waited in a socket buffer while this node stalled.
    /// </summary>
    void RingConfirmed(RingId ring, Instant since);

    /// <summary>
    /// Reports that an accepted local message was never ordered and will not be delivered anywhere. This happens only when the node leaves.
    /// A message that was ordered but not yet delivered locally is not reported, because other nodes may still deliver it.
    /// </summary>
    void Failed(ulong counter);

    /// <summary>
    /// Persists a reservation of ring sequence numbers up to <paramref name="upTo"/>. The host then calls <c>OnReserved</c>. At most one
    /// request is outstanding.
    /// </summary>
    void Reserve(ulong upTo);

    /// <summary>Reports that this node takes part in no ring until the reservation is durable. Its last view has ended.</summary>
    void Withdrawn();

    /// <summary>Reports the current ring neighbours, which are monitored with frequent heartbeats and tripwire connections.</summary>
    void Neighbours(NodeSet neighbours);

    /// <summary>Reports a suspected failure, so that the link layer probes every member that has been silent recently.</summary>
    void Suspect();

    /// <summary>Reports a diagnostic event for logs and traces.</summary>
    void LogEvent(TotemLogEvent totemEvent);

    /// <summary>Reports that the node has left the ring, so the host may stop it.</summary>
    void Left();
}

/// <summary>A diagnostic event of the ring protocol, for logs and traces.</summary>
public abstract record TotemLogEvent
{
    private TotemLogEvent()
    {
    }

    /// <summary>The protocol moved from one state to another.</summary>
    public sealed record StateChanged(TotemState From, TotemState To, RingId Ring) : TotemLogEvent;

    /// <summary>The node entered the Gather state. <c>Peer</c> is the node that caused it, if any.</summary>
    public sealed record Gathering(GatherReason Reason, NodeId? Peer, RingId Ring, TimeSpan SinceToken) : TotemLogEvent;

    /// <summary>All proposed members reached consensus, and the representative is sending the commit token.</summary>
    public sealed record ConsensusReached(RingId Ring, NodeSet Members) : TotemLogEvent;

    /// <summary>This node accepted a commit token. <c>Proposal</c> is the membership that it computed itself.</summary>
    public sealed record Committing(RingId Ring, NodeSet Members, NodeSet Proposal) : TotemLogEvent;

    /// <summary>This node rejected a commit token because it computed a different membership.</summary>
    public sealed record CommitRefused(RingId Ring, NodeSet Proposed, NodeSet LocalProposal) : TotemLogEvent;

    /// <summary>This node queued old-ring frames for retransmission during recovery.</summary>
    public sealed record Recovering(RingId Ring, RingId OldRing, int Frames) : TotemLogEvent;

    /// <summary>A flapping node is excluded from the ring until it has been stable for the given time.</summary>
    public sealed record FlappingNodeExcluded(NodeId Peer, TimeSpan Duration) : TotemLogEvent;

    /// <summary>This node stalled: it was not scheduled for the given time.</summary>
    public sealed record LocalNodeStalled(TimeSpan Duration, bool Rejoins) : TotemLogEvent;

    /// <summary>This node has withdrawn from the ring, because its reservation of ring sequence numbers is still not durable.</summary>
    public sealed record Withdrawn : TotemLogEvent;

    /// <summary>An authenticated packet from a peer was malformed and was dropped.</summary>
    public sealed record MalformedPacketDropped(NodeId Peer, string Description) : TotemLogEvent;

    /// <summary>A member persistently fails to receive frames that the others have, so the ring excludes it.</summary>
    public sealed record FailedToReceive(NodeId Peer, Seq Aru) : TotemLogEvent;
}
