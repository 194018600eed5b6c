using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <summary>
/// The interval in which the members of a primary view may act and no node outside it can: from <see cref="ExclusiveFrom"/> to
/// <see cref="QuorateUntil"/> (invariant I31).
/// </summary>
/// <remarks>
/// Both ends are measured on this node's clock. If one node is not in another node's view, their intervals never overlap, even if either
/// node stalls (docs/internals/protocol/deviations.md, D19). The lease is renewed on the node's thread and may be read from any thread.
/// </remarks>
public sealed class QuorumLease
{
    private long _quorateUntilNs;

    /// <param name="view">The primary view that the lease belongs to.</param>
    /// <param name="exclusiveFrom">See <see cref="ExclusiveFrom"/>.</param>
    internal QuorumLease(View view, Instant exclusiveFrom) => (View, ExclusiveFrom) = (view, exclusiveFrom);

    /// <summary>The primary view that the lease belongs to.</summary>
    public View View { get; }

    /// <summary>The time by which every lease of a node outside the view has expired.</summary>
    public Instant ExclusiveFrom { get; }

    /// <summary>
    /// The lease's expiry. Before this time, no primary view that excludes this node can act exclusively. It advances with each token
    /// rotation, so a stalled node detects expiry from its own clock. Zero until the first renewal.
    /// </summary>
    public Instant QuorateUntil => new(Volatile.Read(ref _quorateUntilNs));

    /// <summary>Extends the lease to the given time. Never shortens it.</summary>
    internal void Renew(Instant until)
    {
        if (until > QuorateUntil) Volatile.Write(ref _quorateUntilNs, until.Nanoseconds);
    }
}
