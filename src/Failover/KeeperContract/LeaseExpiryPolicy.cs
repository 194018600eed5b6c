using System.Text.Json.Serialization;

namespace Membership.KeeperContract;

/// <summary>How the keeper treats a run from the expiry of the lease until <see cref="KeeperCommand.Resume"/>.</summary>
/// <param name="Action">What happens at the expiry. A run that cannot be silenced or frozen then is stopped instead.</param>
/// <param name="GraceMs">The time in milliseconds from the expiry until the run is stopped. Null for no limit.</param>
/// <param name="Guarded">
/// The other nodes wait for proof that the run has stopped, and allow for the grace. So the watchdog is fed during the grace, and not
/// after it while the run remains.
/// </param>
/// <param name="StandsOn">The resources that are stopped only after this one.</param>
public sealed record LeaseExpiryPolicy(LeaseExpiryAction Action, long? GraceMs, bool Guarded, IReadOnlyList<string> StandsOn)
{
    /// <summary>The longest limited grace, in milliseconds.</summary>
    public const long GraceMsMax = 24 * 60 * 60 * 1000;

    /// <summary>The policy of a run until the keeper is given another.</summary>
    public static LeaseExpiryPolicy Stop { get; } = new(LeaseExpiryAction.Stop, 0, false, []);

    /// <summary>For an address, the milliseconds for which a lost carrier is no failure although the lease is being renewed.</summary>
    public long CarrierGraceMs { get; init; }

    /// <summary>The other nodes wait only for the grace, so the resource is killed at its end, without a stop timeout.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool Timed { get; init; }

    [JsonIgnore]
    public TimeSpan? Grace => GraceMs is { } grace ? TimeSpan.FromMilliseconds(grace) : null;

    public bool Equals(LeaseExpiryPolicy? other) =>
        other is not null && StandsOn.SequenceEqual(other.StandsOn) && Timed == other.Timed
        && (Action, GraceMs, Guarded, CarrierGraceMs) == (other.Action, other.GraceMs, other.Guarded, other.CarrierGraceMs);

    public override int GetHashCode() => HashCode.Combine(Action, GraceMs, Guarded);
}

/// <summary>The action applied to a run when the lease expires.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<LeaseExpiryAction>))]
public enum LeaseExpiryAction
{
    [JsonStringEnumMemberName("stop")]
    Stop,

    /// <summary>The resource stays configured, while the kernel blocks its address.</summary>
    [JsonStringEnumMemberName("silence")]
    Silence,

    /// <summary>The resource's cgroups are frozen.</summary>
    [JsonStringEnumMemberName("freeze")]
    Freeze,

    /// <summary>The resource keeps running.</summary>
    [JsonStringEnumMemberName("run")]
    Run,
}
