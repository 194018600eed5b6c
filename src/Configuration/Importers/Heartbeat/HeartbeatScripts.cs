using System.Globalization;

namespace Membership.Import.Heartbeat;

/// <summary>Describes how the scripts used in haresources must be invoked. Based on heartbeat 3.0.6 and resource-agents 4.12.</summary>
internal static class HeartbeatScripts
{
    private const string Folder = "/etc/ha.d/resource.d";
    private const int TimeoutMaxSeconds = 3600;

    /// <summary>The margin added to the Delay script's sleep times to get its start and stop timeouts, in seconds.</summary>
    private const int DelayMarginSeconds = 60;

    /// <summary>
    /// The disk scripts whose status action only reads kernel state. They remain monitored, because the status check detects a disk in use
    /// on a standby node and confirms each stop.
    /// </summary>
    private static readonly string[] MonitoredScripts = ["Filesystem", "drbddisk", "drbdupper", "LVM"];

    /// <summary>The scripts included in the heartbeat package.</summary>
    private static readonly string[] PackagedScripts =
    [
        "apache", "AudibleAlarm", "db2", "Delay", "Filesystem", "ICP", "ids", "IPsrcaddr", "LinuxSCSI", "LVM", "MailTo", "OCF",
        "portblock", "Raid1", "SendArp", "ServeRAID", "WAS", "WinPopup", "Xinetd",
    ];

    /// <summary>Returns whether a resource uses storage that two nodes must never write to at the same time.</summary>
    /// <param name="parts">The name or path of the script, and its arguments.</param>
    public static bool UsesDisk(string[] parts) => Path.GetFileName(parts[0]) switch
    {
        "Filesystem" => ImportedMount.IsOnDisk(
            parts.ElementAtOrDefault(1) ?? "", parts.ElementAtOrDefault(3) ?? "", parts.ElementAtOrDefault(4) ?? ""),
        var script => script is "drbdlinks" or "xendomains" || ImportedStorage.IsDiskProgram(script),
    };

    /// <summary>Returns whether the script's status action should be polled as a health check.</summary>
    public static bool IsMonitored(string script) => MonitoredScripts.Contains(StripResourceDirectory(script));

    /// <summary>Returns advice for a script that is not installed on this host.</summary>
    public static string DescribeMissingScript(string script) =>
        PackagedScripts.Contains(script)
                ? "this heartbeat script is not installed on this host; keep the heartbeat package installed on both nodes"
        : script is "drbddisk" or "drbdupper"
            ? "this DRBD script is not installed on this host; keep the drbd-utils package installed on both nodes"
        : $"this host has no script or systemd unit with that name; if it is a unit on the nodes, use type: systemd, unit: {script}";

    /// <summary>Returns the resource that replaces the Filesystem or LVM script, or null if the script must be kept.</summary>
    public static ImportedResource? FindReplacement(
        string name, string script, IReadOnlyList<string> arguments, HashSet<string> usedDevices)
    {
        string Argument(int index) => arguments.ElementAtOrDefault(index) ?? "";

        return (StripResourceDirectory(script), arguments.Count) switch
        {
            ("Filesystem", >= 2 and <= 4)
                when ImportedMount.Translate(Argument(0), Argument(1), Argument(2), Argument(3), usedDevices) is { } mount =>
                new ImportedResource(name, "mount") { Settings = mount },
            ("LVM", 1) when Argument(0).All(static letter =>
                char.IsAsciiLetterOrDigit(letter) || letter is '+' or '_' or '.' or '-' or '/') =>
                new ImportedResource(name, "ocf").WithSettings(
                    ("agent", "\"heartbeat:LVM\""),
                    ("parameters", ImportedConfiguration.FormatMap([("volgrpname", ImportedConfiguration.Quote(Argument(0)))]))),
            _ => null,
        };
    }

    /// <summary>Creates the resource that invokes a script.</summary>
    public static ImportedResource CreateResource(string name, string script, IReadOnlyList<string> arguments)
    {
        // AudibleAlarm becomes a hook, because its stop action always fails once its background loop has been killed. All of a script's
        // processes are killed when the lease expires.
        if (StripResourceDirectory(script) == "AudibleAlarm")
            return new ImportedResource(name, "hook").WithSettings(
                ("started", ImportedConfiguration.FormatList([$"{Folder}/AudibleAlarm", .. arguments, "start"])),
                ("stopped", ImportedConfiguration.FormatList([$"{Folder}/AudibleAlarm", .. arguments, "stop"])));
        var resource = new ImportedResource(name, "script").WithSettings(("script", ImportedConfiguration.Quote(script)));
        if (arguments.Count > 0)
            resource = resource.WithSettings(("arguments", ImportedConfiguration.FormatList(arguments)));
        if (StripResourceDirectory(script) == "Delay")
            resource = resource.WithSettings(
                ("environment", "{ OCF_RESKEY_mondelay: \"0\" }"),   // Otherwise every status call would sleep for 30 s.
                ("start_timeout", FormatDelayScriptTimeout(arguments.ElementAtOrDefault(0), 20)),
                ("stop_timeout", FormatDelayScriptTimeout(arguments.ElementAtOrDefault(1), 30)));
        return (IsMonitored(script) ? resource : resource.WithSettings(("monitor", "false"))).WithSettings(("status", "text"));
    }

    private static string StripResourceDirectory(string script) =>
        Path.GetDirectoryName(script) is Folder or "/etc/heartbeat/resource.d" ? Path.GetFileName(script) : script;

    private static string FormatDelayScriptTimeout(string? argument, double fallback)
    {
        var isNumber = double.TryParse(argument, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var seconds)
            && double.IsFinite(seconds);
        return FenceTimeouts.Format(
            TimeSpan.FromSeconds(Math.Min((isNumber ? seconds : fallback) + DelayMarginSeconds, TimeoutMaxSeconds)));
    }
}
