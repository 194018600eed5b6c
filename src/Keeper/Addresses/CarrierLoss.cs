using Membership.KeeperContract;

namespace Membership.Keeper.Addresses;

/// <summary>Decides when one loss of the carrier counts as a failure of a virtual IP.</summary>
/// <remarks>
/// Only renewals of the lease show that the node still reaches the cluster, over another link. Without them, the node is cut off or the
/// switch is restarting, and the address rides through that like through any other expiry of the lease.
/// </remarks>
internal sealed class CarrierLoss(TimeProvider time)
{
    public static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>The first renewal may come from a token that had arrived before the loss.</summary>
    private const int RenewalsNeeded = 2;

    private readonly long _lostAt = time.GetTimestamp();
    private long _lastRemainingMs = long.MaxValue;
    private int _renewals;

    /// <summary>Records the rest of the lease, and returns true if the address has failed. Call it once per interval.</summary>
    public bool HasFailed(LeaseExpiryPolicy? policy, long remainingLeaseMs)
    {
        if (policy is not { Action: LeaseExpiryAction.Silence }) return true;
        if (remainingLeaseMs == 0) _renewals = 0;
        else if (remainingLeaseMs >= _lastRemainingMs) _renewals++;
        _lastRemainingMs = remainingLeaseMs;
        return _renewals >= RenewalsNeeded && time.GetElapsedTime(_lostAt).TotalMilliseconds >= policy.CarrierGraceMs;
    }
}
