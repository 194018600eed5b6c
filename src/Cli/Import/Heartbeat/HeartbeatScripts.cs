using System.Globalization;

namespace Membership.Cli.Import.Heartbeat;

/// <summary>How each script of haresources has to be called. The facts are those of heartbeat 3.0.6 and resource-agents 4.12.</summary>
internal static class HeartbeatScripts
{
    private const string Folder = "/etc/ha.d/resource.d";
    private const int TimeoutMaxSeconds = 3600;

    /// <summary>Added to the sleeps of Delay for its timeouts.</summary>
    private const int DelayMarginSeconds = 60;

    /// <summary>Scripts behind which data lie that two machines must not write at once.</summary>
    private static readonly string[] Disks =
        ["Filesystem", "drbddisk", "drbdupper", "drbdlinks", "LVM", "LVM2", "Raid1", "ServeRAID", "ICP", "LinuxSCSI", "datadisk"];

    /// <summary>
    /// Disk scripts whose status only reads the kernel's state. They stay monitored: the status finds a disk that is in use on a standby
    /// node, and confirms each stop.
    /// </summary>
    private static readonly string[] Monitored = ["Filesystem", "drbddisk", "drbdupper", "LVM"];

    /// <summary>The scripts of the package heartbeat.</summary>
    private static readonly string[] Shipped =
    [
        "apache", "AudibleAlarm", "db2", "Delay", "Filesystem", "ICP", "ids", "IPsrcaddr", "LinuxSCSI", "LVM", "MailTo", "OCF",
        "portblock", "Raid1", "SendArp", "ServeRAID", "WAS", "WinPopup", "Xinetd",
    ];

    /// <summary>Whether a script, by name or path, gives a node access to a disk.</summary>
    public static bool IsDisk(string script) => Disks.Contains(Path.GetFileName(script));

    /// <summary>Whether the script's status is polled.</summary>
    public static bool IsMonitored(string script) => Monitored.Contains(NameInFolder(script));

    /// <summary>What to do about a script that this machine does not have.</summary>
    public static string WhenMissing(string script) =>
        Shipped.Contains(script) ? "a script of heartbeat, which this machine does not have; leave the package heartbeat installed on both"
        : script is "drbddisk" or "drbdupper"
            ? "a script of DRBD, which this machine does not have; leave the package drbd-utils installed on both"
        : $"this machine has neither a script nor a unit of that name; where it is a unit write type: systemd, unit: {script}";

    /// <summary>The resource that calls a script.</summary>
    public static ImportedResource Resource(string name, string script, IReadOnlyList<string> arguments)
    {
        // Its stop fails for good once its background loop has been killed, as all processes of a script are when a lease ends.
        if (NameInFolder(script) == "AudibleAlarm")
            return new ImportedResource(name, "hook").With(
                ("started", List([$"{Folder}/AudibleAlarm", .. arguments, "start"])),
                ("stopped", List([$"{Folder}/AudibleAlarm", .. arguments, "stop"])));
        var resource = new ImportedResource(name, "script").With(("script", ImportedConfiguration.Quote(script)));
        if (arguments.Count > 0)
            resource = resource.With(("arguments", List(arguments)));
        if (NameInFolder(script) == "Delay")
            resource = resource.With(
                ("environment", "{ OCF_RESKEY_mondelay: \"0\" }"),   // or each status would sleep for 30 s
                ("start_timeout", DelayTimeout(arguments.ElementAtOrDefault(0), 20)),
                ("stop_timeout", DelayTimeout(arguments.ElementAtOrDefault(1), 30)));
        return (IsMonitored(script) ? resource : resource.With(("monitor", "false"))).With(("status", "text"));
    }

    private static string NameInFolder(string script) =>
        Path.GetDirectoryName(script) is Folder or "/etc/heartbeat/resource.d" ? Path.GetFileName(script) : script;

    private static string DelayTimeout(string? argument, double fallback)
    {
        var isNumber = double.TryParse(argument, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var seconds)
            && double.IsFinite(seconds);
        return PowerTimes.Text(TimeSpan.FromSeconds(Math.Min((isNumber ? seconds : fallback) + DelayMarginSeconds, TimeoutMaxSeconds)));
    }

    private static string List(IEnumerable<string> words) => $"[{string.Join(", ", words.Select(ImportedConfiguration.Quote))}]";
}
