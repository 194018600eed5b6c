using Membership.Links;

namespace Membership.Failover;

/// <summary>One copy with its content. A copy that is rewound or overwritten is a different one afterwards.</summary>
public readonly record struct CopyId(NodeId Node, ulong Identity);

/// <summary>A secondary that is connected to the primary and does not hold its commits up.</summary>
/// <param name="Identity">Null if the replication protocol does not carry the identity.</param>
/// <param name="IsCaughtUp">The secondary is so close to the primary that waiting for it would not stall commits.</param>
public readonly record struct ConnectedCopy(NodeId Node, ulong? Identity, bool IsCaughtUp);

/// <summary>The keeper's latest observation of a local copy. It was made after the order <see cref="LastOrder"/> had begun.</summary>
/// <param name="Report">The part that all members get.</param>
/// <param name="LastOrder">The number of the last order that the keeper has accepted for this start of the copy; 0 if none.</param>
/// <param name="IsBusy">That order is still being carried out.</param>
public sealed record CopyStatus(CopyReport Report, ulong LastOrder, bool IsBusy)
{
    /// <summary>The start number of the primary role that the keeper holds and is not stopping; 0 if there is none.</summary>
    public ulong RoleStart { get; init; }

    /// <summary>The copy has been promoted under <see cref="RoleStart"/>.</summary>
    public bool IsPromoted { get; init; }

    /// <summary>The last wait set that this keeper applied. Null while the primary is closed, and after a restart of the keeper.</summary>
    public CopyOrder.WaitFor? WaitSet { get; init; }

    /// <summary>The copy for which the last order was a successful <see cref="CopyOrder.Verify"/>.</summary>
    public CopyId? Verified { get; init; }

    /// <summary>On the primary, the secondaries that replicate.</summary>
    public IReadOnlyList<ConnectedCopy> Connected { get; init; } = [];

    /// <summary>On the primary, the copies of the wait set that may lack an acknowledged write nevertheless.</summary>
    public IReadOnlyList<CopyId> Unproved { get; init; } = [];

    /// <summary>On the primary, its own position and those of the secondaries that replicate.</summary>
    public IReadOnlyList<ReplayPosition> Positions { get; init; } = [];

    /// <summary>The start number of the primary role that the copy was last ordered to follow; 0 if there is none.</summary>
    public ulong FollowedStart { get; init; }

    /// <summary>The work that <see cref="CopyOrder.Prepare"/> has begun is in progress. Other orders do not wait for it.</summary>
    public bool IsPreparing { get; init; }

    /// <summary>The data that a full copy replaced is still on the disk.</summary>
    public bool HasReplacedData { get; init; }
}
