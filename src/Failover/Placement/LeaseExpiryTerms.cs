using Membership.Quorum;

namespace Membership.Failover;

/// <summary>The condition that ends a lost grant. The values are replicated.</summary>
public enum LeaseExpiryKind : byte
{
    /// <summary>The end of the lease, unless the instance is exclusive.</summary>
    Lease,

    /// <summary>The end of the lease and of the grace. The wait spares a needless failover; safety does not depend on it.</summary>
    Awaited,

    /// <summary>Proof that the instance has stopped. The keeper feeds the watchdog during the grace.</summary>
    Guarded,

    /// <summary>Proof other than the watchdog, which the keeper feeds for as long as the instance runs.</summary>
    Unlimited,

    /// <summary>The end of the lease and then of the resource's own grace, at which the keeper kills the instance.</summary>
    Timed,

    /// <summary>The end of the lease, and then the stop limit of a workload that the keeper cannot kill.</summary>
    Stopping,
}

/// <summary>What the other nodes must wait for before they take over an instance from an absent node. Each grant has such terms.</summary>
/// <param name="Kind">What ends the grant once it is lost.</param>
/// <param name="GraceMilliseconds">The grace; 0 for the kinds that have none.</param>
public readonly record struct LeaseExpiryTerms(LeaseExpiryKind Kind, uint GraceMilliseconds)
{
    public static LeaseExpiryTerms Unlimited => new(LeaseExpiryKind.Unlimited, 0);

    /// <summary>The instance may still run after the lease has expired, until there is proof of its end.</summary>
    public bool IsGuarded => Kind is LeaseExpiryKind.Guarded or LeaseExpiryKind.Unlimited;

    /// <summary>Safety depends on these terms, so a restart of the other nodes must not lose them.</summary>
    public bool MustBeDurable => IsGuarded || IsTimed;

    /// <summary>The instance may still run after the lease has expired, for at most <see cref="Grace"/>.</summary>
    public bool IsTimed => Kind is LeaseExpiryKind.Timed or LeaseExpiryKind.Stopping;

    public TimeSpan Grace => TimeSpan.FromMilliseconds(GraceMilliseconds);

    public static LeaseExpiryTerms Create(LeaseExpiryKind kind, TimeSpan grace) => new(kind, (uint)Math.Ceiling(grace.TotalMilliseconds));

    /// <summary>Returns the weakest terms that cover both these and the others.</summary>
    public LeaseExpiryTerms Union(LeaseExpiryTerms other) =>
        Kind == LeaseExpiryKind.Unlimited || other.Kind == LeaseExpiryKind.Unlimited
            ? Unlimited
            : new(
                IsGuarded || other.IsGuarded ? LeaseExpiryKind.Guarded : Kind > other.Kind ? Kind : other.Kind,
                Math.Max(GraceMilliseconds, other.GraceMilliseconds));

    public bool Covers(LeaseExpiryTerms other) => Union(other) == this;

    internal void Write(StateWriter writer)
    {
        writer.WriteByte((byte)Kind);
        writer.WriteUInt32(GraceMilliseconds);
    }

    internal static LeaseExpiryTerms Read(ref StateReader reader)
    {
        var terms = new LeaseExpiryTerms((LeaseExpiryKind)reader.ReadByte(), reader.ReadUInt32());
        if (terms.Kind > LeaseExpiryKind.Stopping) reader.MarkFailed();
        return terms;
    }
}

/// <summary>The terms of one grant of the sender.</summary>
public readonly record struct GrantTerms(string Name, ulong StartNumber, LeaseExpiryTerms Terms);
