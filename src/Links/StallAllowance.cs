namespace Membership.Links;

/// <summary>
/// Tells whether a node of a large cluster gives its peers and the token extra time, because it or a peer has stalled (deviation D21).
/// </summary>
/// <remarks>
/// Nodes that share overloaded hosts stall in turn. If each stall cost a view, the work of that view would cause the next stalls.
/// </remarks>
public struct StallAllowance
{
    /// <summary>How long a stall is remembered.</summary>
    public static readonly TimeSpan Memory = TimeSpan.FromMinutes(1);

    private Instant _endsAt;

    /// <summary>Returns the shortest delay that counts as a stall.</summary>
    public static TimeSpan GetThreshold(TimeSpan linkDown) => linkDown / 4;

    /// <summary>Records a stall that has just ended.</summary>
    public void OnStall(Instant now) => _endsAt = now + Memory;

    /// <summary>Returns true if <see cref="BroadcastPacing.ToleratedStall"/> is added to the timeouts.</summary>
    public readonly bool Applies(Instant now) => now < _endsAt;
}
