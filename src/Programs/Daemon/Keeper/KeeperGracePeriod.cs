namespace Membership.Daemon.Keeper;

/// <summary>Measures how long the daemon waits for a keeper to connect and list its resources.</summary>
/// <remarks>
/// After this time the keeper counts as unresponsive, even if it accepts connections, and the other members stop waiting for its report.
/// </remarks>
/// <param name="isFirstKeeperRunning">Returns true while the first keeper process that this daemon launched is running.</param>
/// <param name="time">The clock.</param>
internal sealed class KeeperGracePeriod(Func<bool> isFirstKeeperRunning, TimeProvider time)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The limit for a keeper that the daemon launched at its own start, often on a host that is busy booting. Giving up on it early would
    /// place the resources that prefer this node on other nodes, where they would stay.
    /// </summary>
    private static readonly TimeSpan FirstLaunchLimit = TimeSpan.FromSeconds(15);

    private long _startedAt = time.GetTimestamp();
    private bool _hasEverConnected;

    /// <summary>The time left, or zero.</summary>
    public TimeSpan Remaining
    {
        get
        {
            var limit = !_hasEverConnected && isFirstKeeperRunning() ? FirstLaunchLimit : Limit;
            var remaining = limit - time.GetElapsedTime(_startedAt);
            return remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero;
        }
    }

    /// <summary>Starts the period again after the connection to a keeper was lost.</summary>
    public void OnConnectionLost() => (_startedAt, _hasEverConnected) = (time.GetTimestamp(), true);
}
