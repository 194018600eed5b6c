using Membership.Links;
using Membership.Linux;

namespace Membership.Daemon.Ring;

/// <summary>
/// Reads CLOCK_BOOTTIME, a monotonic clock that keeps running while the host is suspended, so that leases also expire during suspend.
/// </summary>
internal static unsafe class SuspendAwareClock
{
    private const int ClockBootTime = 7; // Value from time.h.

    /// <summary>The current time. Values are comparable only until the host reboots.</summary>
    public static Instant Now
    {
        get
        {
            Libc.TimeSpec time;
            if (Libc.ClockGetTime(ClockBootTime, &time) != 0)
                throw new PlatformNotSupportedException($"CLOCK_BOOTTIME cannot be read: errno {Libc.Errno}");
            return new Instant((time.Seconds * 1_000_000_000) + time.Nanoseconds);
        }
    }
}
