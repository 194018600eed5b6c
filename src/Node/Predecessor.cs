using Membership.Failover;

namespace Membership.Node;

/// <summary>What the previous daemon has left on this host since its last boot.</summary>
/// <param name="Stored">The last value of its <see cref="FailoverState.Inheritance"/>.</param>
/// <param name="IsLeaseValid">Its lease, or its restart lease, has not expired yet.</param>
public readonly record struct Predecessor(Inheritance Stored, bool IsLeaseValid)
{
    /// <summary>
    /// What still holds (invariant I114). After the lease, the other nodes may have served without this one, so neither the boot nor a
    /// stored departure or fencing of theirs is enough.
    /// </summary>
    internal Inheritance Valid => IsLeaseValid && Stored.HasFlag(Inheritance.Quorum) ? Stored : Inheritance.None;
}
