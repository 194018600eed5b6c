namespace Membership.Keeper.Watchdog;

/// <summary>Sets the timeout of a watchdog so that nothing happens for at least <see cref="WatchdogProof.TimeMin"/> after a feed.</summary>
/// <remarks>A pretimeout acts that long before the timeout. With hpwdt it is 9 s by default, and it panics the kernel.</remarks>
internal static class WatchdogTimeout
{
    /// <summary>What drivers are asked for, until one of these is taken. Some know only certain times.</summary>
    private static readonly int[] Seconds = [10, 11, 12, 15, 16, 20, 30, 32, 60, 64, 120, 128, 180, 240, 255];

    /// <summary>The time from a feed to the watchdog's first action; null if the driver does not report its timeout.</summary>
    public static TimeSpan? Grace(IWatchdog watchdog) => watchdog.Time - watchdog.Pretimeout;

    /// <summary>Disables the pretimeout where the driver allows it, then asks for the shortest timeout with enough grace.</summary>
    public static void Set(IWatchdog watchdog)
    {
        if (watchdog.Pretimeout > TimeSpan.Zero) watchdog.DisablePretimeout();
        var least = WatchdogProof.TimeMin + watchdog.Pretimeout;
        foreach (var time in Seconds.Select(static seconds => TimeSpan.FromSeconds(seconds)).Where(time => time >= least))
        {
            if (watchdog.Ask(time) && Grace(watchdog) >= WatchdogProof.TimeMin) return;
        }
    }

    /// <summary>For a watchdog that an earlier keeper armed, perhaps with a pretimeout. Keeps the announced timeout if possible.</summary>
    public static void Repair(IWatchdog watchdog)
    {
        if (watchdog.Pretimeout == TimeSpan.Zero) return;
        watchdog.DisablePretimeout();
        if (Grace(watchdog) < WatchdogProof.TimeMin) Set(watchdog);
    }
}
