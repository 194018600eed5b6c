namespace Membership.Failover;

/// <summary>What the keeper does with an instance during a lapse: a time in which the node's lease has expired.</summary>
public enum LapseAction : byte
{
    /// <summary>Stops it at once.</summary>
    Stop,

    /// <summary>Leaves it configured, while the kernel blocks its traffic.</summary>
    Silence,

    /// <summary>Freezes its processes.</summary>
    Freeze,

    /// <summary>Lets it run.</summary>
    Run,
}

/// <summary>
/// How the keeper treats an instance from the expiry of the lease until the grant is confirmed (docs/internals/protocol/grace.md).
/// </summary>
/// <param name="Action">What happens at the expiry. Anything but a stop suspends the instance.</param>
/// <param name="Grace">The time after which a suspended instance is stopped; null for no limit.</param>
/// <param name="IsGuarded">Other nodes need proof, such as fencing, that the instance has stopped. An expired lease is not enough.</param>
/// <param name="StandsOn">The local instances that stop only after this one.</param>
public sealed record LapsePolicy(LapseAction Action, TimeSpan? Grace, bool IsGuarded, IReadOnlyList<string> StandsOn)
{
    /// <summary>The policy of an instance until the keeper is given another.</summary>
    public static LapsePolicy Stop { get; } = new(LapseAction.Stop, TimeSpan.Zero, false, []);

    /// <summary>For an address, how long a lost carrier is no failure although the node still reaches the cluster.</summary>
    public TimeSpan CarrierGrace { get; init; }

    /// <summary>The terms that the table must have on disk before the keeper may use this policy.</summary>
    public LapseTerms RequiredTerms =>
        !IsGuarded ? default : Grace is { } grace ? LapseTerms.Create(LapseKind.Guarded, grace) : LapseTerms.Unlimited;

    public bool Equals(LapsePolicy? other) =>
        other is not null && (Action, Grace, IsGuarded, CarrierGrace) == (other.Action, other.Grace, other.IsGuarded, other.CarrierGrace)
        && StandsOn.SequenceEqual(other.StandsOn);

    public override int GetHashCode() => HashCode.Combine(Action, Grace, IsGuarded);
}
