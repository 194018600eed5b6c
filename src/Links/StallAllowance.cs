namespace Membership.Links;

/// <summary>The extra time that a node of a large cluster gives its peers and the token after its own stall (deviation D21).</summary>
/// <remarks>
/// Nodes that share overloaded hosts stall in turn. If each stall cost a view, the work of that view would cause the next stalls.
/// </remarks>
public struct StallAllowance
{
    private static readonly TimeSpan Memory = TimeSpan.FromMinutes(1);

    private Instant _endsAt;

    /// <summary>Records a stall of this node that has just ended.</summary>
    public void OnStall(Instant now) => _endsAt = now + Memory;

    /// <summary>Returns the time to add to a timeout. It is zero in a small cluster, and without a recent stall.</summary>
    public readonly TimeSpan Get(Instant now, BroadcastPacing pacing) => now < _endsAt ? pacing.ToleratedStall : TimeSpan.Zero;
}
