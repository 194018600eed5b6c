using System.Runtime.InteropServices;
using Membership.Links;

namespace Membership.Daemon.Ring;

/// <summary>Reads CLOCK_BOOTTIME, a monotonic clock that keeps running while the host is suspended, so that leases also expire during suspend.</summary>
internal static partial class BootClock
{
    private const int ClockBootTime = 7; // Value from time.h.

    /// <summary>The current time. Values are comparable only until the host reboots.</summary>
    public static Instant Now
    {
        get
        {
            if (clock_gettime(ClockBootTime, out var time) != 0) throw new PlatformNotSupportedException($"CLOCK_BOOTTIME cannot be read: errno {Marshal.GetLastPInvokeError()}");
            return new Instant((time.Seconds * 1_000_000_000) + time.Nanoseconds);
        }
    }

    [LibraryImport("libc", SetLastError = true)]
    private static partial int clock_gettime(int clock, out TimeSpec time);

    // The layout of struct timespec on 64-bit Linux.
    [StructLayout(LayoutKind.Sequential)]
    private struct TimeSpec
    {
        public long Seconds;
        public long Nanoseconds;
    }
}
