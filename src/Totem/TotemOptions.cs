using Membership.Links;

namespace Membership.Totem;

/// <summary>The immutable ring settings of one node. They are identical on all nodes except for Self.</summary>
public sealed record TotemOptions
{
    /// <summary>All configured nodes.</summary>
    public required NodeTable Nodes { get; init; }

    /// <summary>This node's id.</summary>
    public required NodeId Self { get; init; }

    /// <summary>
    /// The votes of each node by table position, used only as weights to choose between cliques. Missing entries default to 1.
    /// </summary>
    public IReadOnlyList<ulong> Votes { get; init; } = [];

    /// <summary>
    /// The token loss timeout, after which the node abandons the ring and enters Gather. The default is 1 s (profile lan).
    /// </summary>
    public TimeSpan TokenTimeout { get; init; } = TimeSpan.FromMilliseconds(1000);

    /// <summary>
    /// The consensus timeout, after which nodes that have not agreed are excluded. The default is 1.2 times the token timeout.
    /// </summary>
    public TimeSpan ConsensusTimeout { get; init; } = TimeSpan.FromMilliseconds(1200);

    /// <summary>
    /// The time after which a silent link is marked down. An idle token is passed on after a third of this time, or a sixth while leases
    /// are in use.
    /// </summary>
    public TimeSpan LinkDownTimeout { get; init; } = TimeSpan.FromMilliseconds(600);

    /// <summary>True if one of the links is a serial line, on which the token must be retransmitted less often.</summary>
    public bool HasSerialLink { get; init; }

    /// <summary>The interval at which Join messages are retransmitted in the Gather state.</summary>
    public TimeSpan JoinRetransmitInterval { get; init; } = TimeSpan.FromMilliseconds(50);

    /// <summary>The maximum size in bytes of an upper-layer header, which does not count towards <see cref="MessageBytesMax"/>.</summary>
    public const int HeaderBytesMax = 64;

    /// <summary>The size limit in bytes for state exchange messages, which applies regardless of <see cref="MessageBytesMax"/>.</summary>
    public const int StateExchangeBytesMax = 16 * 1024 * 1024;

    /// <summary>The maximum message size in bytes.</summary>
    public int MessageBytesMax { get; init; } = 16 * 1024 * 1024;

    /// <summary>
    /// The capacity of the send queue in bytes. Further messages are rejected, but an empty queue accepts any single message.
    /// </summary>
    public int SendQueueBytesMax { get; init; } = 32 * 1024 * 1024;

    /// <summary>The flow control window: the number of bytes that all members together may multicast in one token rotation.</summary>
    public int FlowControlWindowBytes { get; init; } = 512 * 1024;

    /// <summary>The maximum number of bytes that one member may multicast in one token visit.</summary>
    public int BytesPerTokenVisitMax { get; init; } = 192 * 1024;

    /// <summary>
    /// The number of bytes per visit that may be multicast after the token has been forwarded (Accelerated Ring). Zero selects classic
    /// Totem.
    /// </summary>
    public int PostTokenBytes { get; init; }

    /// <summary>The maximum number of frames that are in flight and not yet stable. Must be a power of two.</summary>
    public int FramesInFlightMax { get; init; } = 16384;

    /// <summary>Returns a copy with the timeouts of a timing profile (fast, lan or wan).</summary>
    public TotemOptions WithTimingProfile(TimeSpan token, TimeSpan consensus, TimeSpan linkDown) =>
        this with { TokenTimeout = token, ConsensusTimeout = consensus, LinkDownTimeout = linkDown };
}
