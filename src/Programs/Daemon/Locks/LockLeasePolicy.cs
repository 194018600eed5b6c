namespace Membership.Daemon.Locks;

/// <summary>Decides which lease a lock client gets.</summary>
/// <param name="readLimit">Returns the current value of <c>api.lock_lease_max</c>.</param>
/// <param name="isDevelopment">True for <c>membershipd --dev</c>, whose clients stop at breakpoints.</param>
internal sealed class LockLeasePolicy(Func<TimeSpan> readLimit, bool isDevelopment)
{
    private static readonly TimeSpan LocalDevelopmentLease = TimeSpan.FromMinutes(10);

    /// <summary>Shorter, because the daemon cannot see that a remote client has been killed.</summary>
    private static readonly TimeSpan RemoteDevelopmentLease = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Returns how long a restarted daemon waits for a client from its previous PID namespace, whose lease blocks all locks. Null waits
    /// for the whole lease, and applies to every lease that a client has chosen.
    /// </summary>
    public TimeSpan? GetReturnTimeout(TimeSpan? lease) => isDevelopment && lease == LocalDevelopmentLease ? TimeSpan.FromSeconds(5) : null;

    /// <summary>Returns the lease that a client has chosen, or the default.</summary>
    /// <param name="milliseconds">The client's choice, or null if it has none.</param>
    /// <param name="defaultMilliseconds">What the client's library asks for without a choice. The limit shortens it.</param>
    /// <param name="isWatched">True if the daemon can see the client's process exit.</param>
    /// <param name="hasResumed">True if the client holds locks already, which a limit that was lowered since must not cost it.</param>
    /// <exception cref="global::Grpc.Core.RpcException">The choice is above the limit.</exception>
    public TimeSpan Choose(uint? milliseconds, uint defaultMilliseconds, bool isWatched, bool hasResumed)
    {
        if (milliseconds is null && isDevelopment) return isWatched ? LocalDevelopmentLease : RemoteDevelopmentLease;
        var (lease, limit) = (TimeSpan.FromMilliseconds(milliseconds ?? defaultMilliseconds), readLimit());
        if (lease > limit) lease = hasResumed || milliseconds is null ? limit : throw LockErrors.LeaseTooLong(lease, limit);
        // After a restart, only the duration distinguishes a chosen lease from the default.
        return GetReturnTimeout(lease) is null ? lease : lease + TimeSpan.FromMilliseconds(1);
    }
}
