using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Checkpoints;

/// <summary>The quorum, resource and lock state that <see cref="CheckpointNode"/> reads from the other cores of its node.</summary>
public interface ICheckpointFacts
{
    /// <summary>The quorum state that the node reports to its clients.</summary>
    QuorumState Quorum { get; }

    /// <summary>The log position of the resource table, or the default while that table has never been used.</summary>
    LogPosition ResourcePosition { get; }

    /// <summary>
    /// The absent nodes that were fenced, confirmed down or cleanly stopped. Null unless the resource table is in a primary view.
    /// </summary>
    IReadOnlyCollection<NodeId>? ConfirmedDown { get; }

    /// <summary>Returns who holds the token of a write to a checkpoint, or null while the holders are not known.</summary>
    TokenStanding? FindStanding(string name, ulong token);
}
