using System.Globalization;

namespace Membership.Keeper.Watchdog;

/// <summary>Whether the others may take this machine for reset when the time of its watchdog is over.</summary>
internal static class WatchdogProof
{
    /// <summary>A keeper that is started anew is back in less.</summary>
    public static readonly TimeSpan TimeMin = TimeSpan.FromSeconds(10);

    /// <summary>What speaks against it, for the operator; null: nothing.</summary>
    /// <param name="time">From a feed to its first action, as its driver reports; null: it does not.</param>
    /// <param name="isKept">The service manager keeps it open while no keeper is there.</param>
    /// <param name="pausedBy">What can pause this machine and its watchdog together; null: nothing.</param>
    /// <param name="isTrusted">The configuration says that it counts all the same, where it is of the kernel alone or the machine can be paused.</param>
    public static string? Objection(WatchdogTraits traits, TimeSpan? time, bool isKept, string? pausedBy, bool isTrusted)
    {
        if (traits.IsAlarm) return "it raises an alarm and resets nothing";
        if (time is not { } known || known < TimeMin) return $"its time is below {TimeMin.TotalSeconds} s or unknown";
        if (!traits.OutlivesClose) return "its driver stops it when the keeper dies";
        if (!isKept) return "nobody keeps it open while the keeper is started anew. That is done by systemd, with FileDescriptorStoreMax= in membership-keeper.service";
        if (isTrusted) return null;
        if (traits.IsSoftware) return "it is a timer of the kernel (softdog), and ends nothing when the kernel hangs. Write trusted: true beside its device where it shall count";
        return pausedBy is null ? null : $"this machine can be paused, and its watchdog with it ({pausedBy}). Write trusted: true beside its device where nobody pauses it";
    }

    /// <summary>As <c>/dev/watchdog (iTCO_wdt) resets this machine 10 s after it was last fed</c>, and what speaks against it.</summary>
    public static string Describe(string device, WatchdogTraits traits, TimeSpan? time, string? objection)
    {
        var armed = string.Create(CultureInfo.InvariantCulture, $"{device} ({traits.Identity}) resets this machine {time?.TotalSeconds} s after it was last fed");
        var endless = traits.IsEndless ? "; nothing stops it (nowayout), so that a keeper which is stopped for good has the machine reset" : "";
        return objection is null ? armed + endless : $"{armed}{endless}; it is no proof for the other nodes: {objection}";
    }
}
