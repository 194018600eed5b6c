namespace Membership.Keeper.Watchdog;

/// <summary>Derives the traits of a watchdog from what its driver reports and from sysfs.</summary>
/// <param name="sysfs">Where sysfs is mounted.</param>
internal sealed class WatchdogDrivers(string sysfs)
{
    private const uint StopsOnlyWhenTold = 0x0100;   // WDIOF_MAGICCLOSE
    private const uint AlarmOnly = 0x0400;           // WDIOF_ALARMONLY

    /// <param name="identity">From <c>struct watchdog_info</c>, like <paramref name="options"/>.</param>
    /// <param name="device">The path of the device node, with links resolved.</param>
    public WatchdogTraits TraitsOf(string identity, uint options, string device)
    {
        if (identity == "IPMI") return Ipmi(identity);
        // /dev/watchdog is watchdog0, unless it belongs to a driver that has no entry in that class.
        var folder = $"class/watchdog/{(Path.GetFileName(device) is var name && name == "watchdog" ? "watchdog0" : name)}";
        var isEndless = Read($"{folder}/identity") == identity.Trim() && Read($"{folder}/nowayout") == "1";
        return new WatchdogTraits(identity, (options & AlarmOnly) != 0, (options & StopsOnlyWhenTold) != 0, isEndless);
    }

    /// <summary>ipmi_watchdog reports no options, yet only a magic close stops it. Its settings are module parameters.</summary>
    private WatchdogTraits Ipmi(string identity)
    {
        const string Parameters = "module/ipmi_watchdog/parameters";
        var resets = Read($"{Parameters}/action") is "reset" or "power_cycle" or "power_off";
        return new WatchdogTraits(identity, IsAlarm: !resets, OutlivesClose: true, IsEndless: Read($"{Parameters}/nowayout") is "Y" or "1");
    }

    private string? Read(string file) => Path.Combine(sysfs, file) is var path && File.Exists(path) ? File.ReadAllText(path).Trim() : null;
}
