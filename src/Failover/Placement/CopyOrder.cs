using Membership.Links;

namespace Membership.Failover;

/// <summary>One change to a local copy. The keeper carries out one order at a time; a new order cancels one in progress.</summary>
public abstract record CopyOrder
{
    private CopyOrder()
    {
    }

    /// <summary>Assigns the data to a new branch, under a new identity. An empty copy is initialized first.</summary>
    /// <param name="IsContinuation">The operator has not accepted a loss of writes, so a damaged log still prevents the promotion.</param>
    public sealed record Claim(ulong Branch, bool IsContinuation = false) : CopyOrder;

    /// <summary>Promotes the copy if it still has this identity. The primary is closed: it acknowledges no write yet.</summary>
    public sealed record Promote(ulong RoleStart, ulong Identity) : CopyOrder;

    /// <summary>Makes the primary wait for exactly these secondaries before it acknowledges a write. This opens a closed primary.</summary>
    /// <param name="MayAcknowledgeAlone">If false and there are no secondaries, commits wait until there is one.</param>
    public sealed record WaitFor(ulong RoleStart, IReadOnlyList<CopyId> Copies, bool MayAcknowledgeAlone) : CopyOrder
    {
        public bool Equals(WaitFor? other) =>
            other is not null && (RoleStart, MayAcknowledgeAlone) == (other.RoleStart, other.MayAcknowledgeAlone)
            && Copies.SequenceEqual(other.Copies);

        public override int GetHashCode() => RoleStart.GetHashCode();
    }

    /// <summary>Proves that commits really wait for a member of the wait set, and then that it has flushed all earlier commits.</summary>
    public sealed record Verify(ulong RoleStart, CopyId Copy) : CopyOrder;

    /// <summary>Has the primary do the slow part of its shutdown while it still serves.</summary>
    public sealed record Prepare(ulong RoleStart) : CopyOrder;

    /// <summary>Makes the copy replicate from an open primary.</summary>
    /// <param name="RoleStart">The start number of that primary.</param>
    public sealed record Follow(NodeId Primary, ulong RoleStart, ulong Branch, FollowPermission Permission, bool IsAsync) : CopyOrder;

    /// <summary>Deletes the data that a full copy replaced, because the new data is in sync.</summary>
    public sealed record DiscardReplacedData : CopyOrder;

    /// <summary>Runs the <c>notify</c> action of an OCF agent.</summary>
    public sealed record Notify(RoleTransition Transition) : CopyOrder;
}

/// <summary>The changes that a copy may make to its data in order to follow a primary.</summary>
public enum FollowPermission
{
    /// <summary>The copy is in the in-sync set, or may have diverged, so it may only receive more of the log.</summary>
    Resume,

    /// <summary>The copy may be rewound or overwritten, after it has taken a new identity.</summary>
    Rewrite,

    /// <summary>An operator has asked for a full copy, whatever the data is now.</summary>
    Rebuild,
}
