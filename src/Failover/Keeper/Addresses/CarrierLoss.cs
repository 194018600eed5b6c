using Membership.KeeperContract;

namespace Membership.Keeper.Addresses;

/// <summary>Decides when one loss of the carrier counts as a failure of a virtual IP.</summary>
/// <remarks>
/// Only renewals of the lease show that the node still reaches the cluster, over another link. Without them, the node is cut off or the
/// switch is restarting, and the address rides through that like through any other expiry of the lease. The daemon lengthens the
/// grace while no other node is better off.
/// </remarks>
internal sealed class CarrierLoss(TimeProvider time)
{
    public static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>The first renewal may come from a token that had arrived before the loss.</summary>
    private const int RenewalsNeeded = 2;

    /// <summary>The time that the daemon gets to lengthen the grace after it has regained the lease.</summary>
    private const long DecisionMs = 1000;

    private long _graceBeganAt = time.GetTimestamp();
    private long? _expiredAt;
    private long _lastGraceMs;
    private long _lastRemainingMs = long.MaxValue;
    private int _renewals;

    /// <summary>Records the rest of the lease, and returns true if the address has failed. Call it once per interval.</summary>
    public bool HasFailed(LeaseExpiryPolicy? policy, long remainingLeaseMs)
    {
        // A shorter grace means that another node has regained its carrier. This node's port may be about to follow.
        var graceMs = policy?.CarrierGraceMs ?? 0;
        if (graceMs < _lastGraceMs) _graceBeganAt = time.GetTimestamp();
        if (remainingLeaseMs == 0) (_renewals, _expiredAt) = (0, time.GetTimestamp());
        else if (remainingLeaseMs >= _lastRemainingMs) _renewals++;
        (_lastGraceMs, _lastRemainingMs) = (graceMs, remainingLeaseMs);

        if (!HasPassed(_graceBeganAt, graceMs)) return false;
        return policy is not { Action: LeaseExpiryAction.Silence }
            || (_renewals >= RenewalsNeeded && (_expiredAt is not { } expiry || HasPassed(expiry, Math.Min(graceMs, DecisionMs))));
    }

    private bool HasPassed(long since, long milliseconds) => time.GetElapsedTime(since).TotalMilliseconds >= milliseconds;
}
