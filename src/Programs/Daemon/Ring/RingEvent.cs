using Membership.Links;
using Membership.Node;
using Membership.Quorum;

namespace Membership.Daemon.Ring;

/// <summary>A timestamped event from the ring thread, for the log.</summary>
internal abstract record RingEvent(Instant Now)
{
    /// <summary>A membership view was installed.</summary>
    public sealed record View(Totem.View Value, Instant Now) : RingEvent(Now);

    /// <summary>The node reported a new quorum state.</summary>
    public sealed record Quorum(QuorumState State, Instant Now) : RingEvent(Now);

    /// <summary>An event that the node's protocol core reported.</summary>
    public sealed record FromNode(NodeLogEvent Fact, Instant Now) : RingEvent(Now);

    /// <summary>An event that the ring thread's I/O layer reported.</summary>
    public sealed record FromHost(RingHostEvent Fact, Instant Now) : RingEvent(Now);
}
