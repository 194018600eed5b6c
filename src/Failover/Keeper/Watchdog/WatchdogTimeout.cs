namespace Membership.Keeper.Watchdog;

/// <summary>
/// Configures a watchdog's timeout so that it takes no action for at least <see cref="WatchdogEligibility.TimeoutMin"/> after a feed.
/// </summary>
/// <remarks>A pretimeout triggers an action that long before the timeout. With hpwdt it defaults to 9 s and panics the kernel.</remarks>
internal static class WatchdogTimeout
{
    /// <summary>The timeouts in seconds to try in order until the driver accepts one. Some drivers support only certain values.</summary>
    private static readonly int[] CandidateSeconds = [10, 11, 12, 15, 16, 20, 30, 32, 60, 64, 120, 128, 180, 240, 255];

    /// <summary>Returns the time from a feed to the watchdog's first action, or null if the driver does not report its timeout.</summary>
    public static TimeSpan? GetTimeToFirstAction(IWatchdog watchdog) => watchdog.Timeout - watchdog.Pretimeout;

    /// <summary>
    /// Disables the pretimeout if the driver allows it, then sets the shortest timeout that leaves enough time before the first action.
    /// </summary>
    public static void SetShortestSafeTimeout(IWatchdog watchdog)
    {
        if (watchdog.Pretimeout > TimeSpan.Zero) watchdog.DisablePretimeout();
        var minimum = WatchdogEligibility.TimeoutMin + watchdog.Pretimeout;
        foreach (var time in CandidateSeconds.Select(static seconds => TimeSpan.FromSeconds(seconds)).Where(time => time >= minimum))
        {
            if (watchdog.TrySetTimeout(time) && GetTimeToFirstAction(watchdog) >= WatchdogEligibility.TimeoutMin) return;
        }
    }

    /// <summary>
    /// Disables the pretimeout of a watchdog that a previous keeper armed. Keeps the timeout that other nodes already know, if possible.
    /// </summary>
    public static void PrepareAdoptedWatchdog(IWatchdog watchdog)
    {
        if (watchdog.Pretimeout == TimeSpan.Zero) return;
        watchdog.DisablePretimeout();
        if (GetTimeToFirstAction(watchdog) < WatchdogEligibility.TimeoutMin) SetShortestSafeTimeout(watchdog);
    }
}
