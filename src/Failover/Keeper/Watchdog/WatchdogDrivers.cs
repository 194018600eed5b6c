namespace Membership.Keeper.Watchdog;

/// <summary>Derives the traits of a watchdog from what its driver reports and from sysfs.</summary>
/// <param name="sysfs">The mount point of sysfs.</param>
internal sealed class WatchdogDrivers(string sysfs)
{
    private const uint MagicCloseFlag = 0x0100;   // WDIOF_MAGICCLOSE
    private const uint AlarmOnlyFlag = 0x0400;           // WDIOF_ALARMONLY

    /// <param name="identity">The driver's name from <c>struct watchdog_info</c>, which also provides <paramref name="options"/>.</param>
    /// <param name="device">The path of the device node, with symbolic links resolved.</param>
    public WatchdogTraits GetTraits(string identity, uint options, string device)
    {
        if (identity == "IPMI") return GetIpmiTraits(identity);
        // /dev/watchdog is an alias of watchdog0, unless its driver has no entry in /sys/class/watchdog.
        var folder = $"class/watchdog/{(Path.GetFileName(device) is var name && name == "watchdog" ? "watchdog0" : name)}";
        var isNoWayOut = ReadSysfsFile($"{folder}/identity") == identity.Trim() && ReadSysfsFile($"{folder}/nowayout") == "1";
        return new WatchdogTraits(identity, (options & AlarmOnlyFlag) != 0, (options & MagicCloseFlag) != 0, isNoWayOut);
    }

    /// <summary>
    /// Returns the traits of ipmi_watchdog from its module parameters. The driver reports no options, although only a magic close stops it.
    /// </summary>
    private WatchdogTraits GetIpmiTraits(string identity)
    {
        const string Parameters = "module/ipmi_watchdog/parameters";
        var resets = ReadSysfsFile($"{Parameters}/action") is "reset" or "power_cycle" or "power_off";
        return new WatchdogTraits(
            identity, IsAlarmOnly: !resets, OutlivesClose: true, IsNoWayOut: ReadSysfsFile($"{Parameters}/nowayout") is "Y" or "1");
    }

    private string? ReadSysfsFile(string file) =>
        Path.Combine(sysfs, file) is var path && File.Exists(path) ? File.ReadAllText(path).Trim() : null;
}
