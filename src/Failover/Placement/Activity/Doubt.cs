using Membership.Links;
using Membership.Replication;

namespace Membership.Failover.Activity;

/// <summary>Why an instance may be running on a node that has no grant for it. The gravest cause comes first.</summary>
internal enum DoubtCause : byte
{
    /// <summary>The node had a grant, and its keeper has not reported since.</summary>
    LostGrant,

    /// <summary>A probe found the instance running there.</summary>
    Unmanaged,

    /// <summary>The node may have been in a primary view that this table does not know of.</summary>
    MayHaveActed,

    /// <summary>The instance may have been started there outside the cluster's control, and no probe has checked since.</summary>
    NotProbed,
}

/// <summary>The possibility that an instance is running on a node. Each cause ends only by its own evidence.</summary>
/// <param name="Node">The node.</param>
/// <param name="Cause">Why it may be running.</param>
/// <param name="Since">
/// The position at which the doubt arose. A probe counts only in the view in which it began, so the position is not serialized.
/// </param>
internal readonly record struct Doubt(NodeId Node, DoubtCause Cause, LogPosition Since)
{
    /// <summary>For a lost grant, the value of <see cref="Grant.IsExclusiveInKeeper"/> when it was lost.</summary>
    public bool IsExclusiveInKeeper { get; init; }

    /// <summary>For a lost grant, the value of <see cref="Grant.Terms"/> when it was lost.</summary>
    public LeaseExpiryTerms Terms { get; init; }

    /// <summary>The node may run the instance under a grant. The other doubts are about copies that the cluster did not start.</summary>
    public bool IsAboutGrant => Cause is DoubtCause.LostGrant or DoubtCause.MayHaveActed;
}
