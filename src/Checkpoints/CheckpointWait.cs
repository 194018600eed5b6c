using Membership.Links;

namespace Membership.Checkpoints;

/// <summary>What keeps a node from answering.</summary>
public enum CheckpointWaitReason
{
    ViewChange,
    Quorum,
    TooManyRequests,
    SerialLink,

    /// <summary>No member has a table, and an absent node may have one.</summary>
    FirstTable,

    /// <summary>Nodes that are absent or have lost their table may have stored later writes.</summary>
    ReadQuorum,

    /// <summary>Too few of the table's voters are present to store a write.</summary>
    WriteQuorum,

    /// <summary>In two-node mode, the peer is absent and not known to be off.</summary>
    PeerOff,

    /// <summary>The members' disks do not complete a write.</summary>
    Disks,
}

/// <summary>Why checkpoints are unavailable, and the nodes that they wait for.</summary>
public sealed record CheckpointWait(CheckpointWaitReason Reason, IReadOnlyList<NodeId> Nodes);
