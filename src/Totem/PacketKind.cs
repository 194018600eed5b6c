namespace Membership.Totem;

/// <summary>The type of a ring protocol packet, stored in its first byte.</summary>
/// <remarks>Kind 14 belongs to checkpoints, and the kinds from 32 on to promises. The ring never sees them.</remarks>
internal enum PacketKind : byte
{
    /// <summary>The ring's circulating token.</summary>
    Token = 1,

    /// <summary>A sequenced frame of messages.</summary>
    Data = 2,

    /// <summary>The sender's proposed membership and the connectivity rows that it knows.</summary>
    Join = 3,

    /// <summary>The token that collects and then distributes each member's old-ring state.</summary>
    CommitToken = 4,

    /// <summary>Announces that the sender is shutting down.</summary>
    Leave = 5,

    /// <summary>Announces the sender's ring to nodes outside that ring.</summary>
    Announce = 6,

    /// <summary>Asks the node that holds the idle token to release it, because the sender has a message.</summary>
    HoldCancel = 7,
}
