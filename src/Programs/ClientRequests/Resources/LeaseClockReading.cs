namespace Membership.Requests;

/// <summary>The times that accompany each input to <see cref="ConsumerResourceTable"/>, in CLOCK_MONOTONIC nanoseconds.</summary>
/// <param name="LeaseExpiry">
/// The expiry of this node's lease. It is read before <paramref name="Now"/>, so that a renewal after expiry is never mistaken for a timely
/// one.
/// </param>
/// <param name="Now">The current time.</param>
/// <param name="LeaseDuration">The full duration of a freshly renewed lease.</param>
public readonly record struct LeaseClockReading(long LeaseExpiry, long Now, long LeaseDuration)
{
    /// <summary>True if this node's lease has expired, so that it may hold no resources.</summary>
    public bool IsLeaseExpired => Now >= LeaseExpiry;
}
