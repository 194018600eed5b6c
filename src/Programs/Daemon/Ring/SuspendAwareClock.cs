using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon.Ring;

/// <summary>
/// Reads CLOCK_BOOTTIME, a monotonic clock that keeps running while the host is suspended, so that leases also expire during suspend.
/// </summary>
internal static class SuspendAwareClock
{
    /// <summary>The current time. Values are comparable only until the host reboots.</summary>
    public static Instant Now => new(SleepMeter.BootTimeNs);
}
