using System.Globalization;
using Membership.Settings;

namespace Membership.Keeper.Watchdog;

/// <summary>
/// Decides whether a watchdog is reliable for self-fencing, so that other nodes may assume this host was reset once its timeout has passed.
/// </summary>
internal static class WatchdogEligibility
{
    /// <summary>The minimum watchdog timeout. A keeper restart takes less than this.</summary>
    public static readonly TimeSpan TimeoutMin = TimeSpan.FromSeconds(ConfigurationLimits.WatchdogTimeoutSeconds);

    /// <summary>Returns a message that explains why the watchdog is not reliable for self-fencing, or null if it is.</summary>
    /// <param name="timeout">The time from a feed to the watchdog's first action, or null if the driver does not report it.</param>
    /// <param name="isStored">Whether systemd keeps the device open while no keeper is running.</param>
    /// <param name="hypervisor">The hypervisor that could pause the host together with its watchdog, or null.</param>
    /// <param name="isTrusted">
    /// Whether the configuration accepts the watchdog even if it is a software timer or the host can be paused.
    /// </param>
    public static string? GetIneligibleReason(WatchdogTraits traits, TimeSpan? timeout, bool isStored, string? hypervisor, bool isTrusted)
    {
        if (traits.IsAlarmOnly) return "it only raises an alarm and does not reset the host";
        if (timeout is not { } known || known < TimeoutMin) return $"its timeout is below {TimeoutMin.TotalSeconds} s or unknown";
        if (!traits.OutlivesClose) return "its driver stops it when the keeper dies";
        if (!isStored)
            return "nothing keeps the device open during a keeper restart. "
                + "That requires systemd, with FileDescriptorStoreMax= set in membership-keeper.service";
        if (isTrusted) return null;
        if (traits.IsSoftdog)
            return "it is a software timer (softdog), which cannot reset the host if the kernel hangs. To accept that risk, set trusted: "
                + "true next to the watchdog's device";
        return hypervisor is null
            ? null
            : $"this host can be paused together with its watchdog ({hypervisor}). If it is never paused, set trusted: "
              + $"true next to the watchdog's device";
    }

    /// <summary>
    /// Describes an armed watchdog, as in <c>/dev/watchdog (iTCO_wdt) resets this host 10 s after it was last fed</c>, and adds any reason
    /// why it is not reliable.
    /// </summary>
    public static string Describe(string device, WatchdogTraits traits, TimeSpan? timeout, string? ineligibleReason)
    {
        var armed = string.Create(
            CultureInfo.InvariantCulture, $"{device} ({traits.Identity}) resets this host {timeout?.TotalSeconds} s after it was last fed");
        var noWayOutNote = traits.IsNoWayOut ? "; it cannot be stopped (nowayout), so stopping the keeper permanently resets the host" : "";
        return ineligibleReason is null
            ? armed + noWayOutNote
            : $"{armed}{noWayOutNote}; other nodes cannot rely on it for self-fencing: {ineligibleReason}";
    }
}
