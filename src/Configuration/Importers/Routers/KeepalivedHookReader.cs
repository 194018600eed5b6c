using System.Globalization;

namespace Membership.Import.Routers;

/// <summary>Translates the notify scripts and the routing rules of an instance or a sync group to hooks.</summary>
internal sealed class KeepalivedHookReader(KeepalivedCommandReader commands, KeepalivedMacDevices macDevices, List<ImportNote> notes)
{
    /// <summary>The one path at which all distributions have the program.</summary>
    private const string IpProgram = "/sbin/ip";

    /// <summary>Returns the hooks in the order in which they start.</summary>
    /// <param name="kind">INSTANCE or GROUP, the first argument of the generic notify script.</param>
    public List<VirtualIpHook> Read(KeepalivedLine section, string kind, int priority) =>
    [
        .. section.OpenSections("virtual_rules").Select(ReadRule),
        .. new[] { ReadStateScripts(section), ReadGenericScript(section, kind, priority) }.OfType<VirtualIpHook>(),
    ];

    // A rule has the syntax of ip-rule(8), apart from the words that concern keepalived's own tracking.
    private VirtualIpHook ReadRule(KeepalivedLine line)
    {
        var all = line.MarkAllUsed().Words;
        var words = all
            .Where((word, index) => word is not ("no_track" or "track_group" or "inet" or "inet6")
                && (index == 0 || all[index - 1] != "track_group"))
            .Select(static word => word.Replace("\0", "", StringComparison.Ordinal))
            .ToList();
        var family = all.Any(static word => word == "inet6" || word.Contains(':', StringComparison.Ordinal)) ? "-6" : "-4";
        notes.Add(words.Find(word => macDevices.FindParent(word) is not null) is { } device
            ? line.CreateNote(ImportNoteSeverity.Decision, $"replace {device} in the hook with the device's new name, vm.RESOURCE")
            : line.CreateNote(
                ImportNoteSeverity.Difference, "a hook adds and deletes the rule; it is not restored if another program deletes it"));
        return new VirtualIpHook(line.Origin, [IpProgram, family, "rule", "add", .. words], [IpProgram, family, "rule", "del", .. words])
        {
            IsRule = true,
        };
    }

    private VirtualIpHook? ReadStateScripts(KeepalivedLine section)
    {
        var (up, backup, fault, stop) = (FindScript(section, "notify_master"), FindScript(section, "notify_backup"),
            FindScript(section, "notify_fault"), FindScript(section, "notify_stop"));
        var down = backup ?? fault ?? stop;
        foreach (var other in new[] { fault, stop }.OfType<KeepalivedLine>().Where(other => other.Value != down?.Value))
            notes.Add(other.Skip(
                ImportNoteSeverity.Decision,
                $"{down?.Key} runs whenever the node releases the virtual IP, for any reason, so add what this script does to that one"));
        var (started, stopped) = (up is null ? null : commands.Read(up), down is null ? null : commands.Read(down));
        if (down is not null && stopped is not null) ReportStandbyBehavior(down);
        return (started ?? stopped) is not null && (up ?? down) is { } first ? new VirtualIpHook(first.Origin, started, stopped) : null;
    }

    // The script receives the same arguments as under keepalived.
    private VirtualIpHook? ReadGenericScript(KeepalivedLine section, string kind, int priority)
    {
        var name = section.Value.Replace("\0", "", StringComparison.Ordinal);
        if (FindScript(section, "notify") is not { } line
            || commands.Read(line, kind, name, "MASTER", priority.ToString(CultureInfo.InvariantCulture)) is not { } started)
            return null;
        ReportStandbyBehavior(line);
        notes.Add(line.CreateNote(
            ImportNoteSeverity.Difference,
            "it is called with BACKUP also where keepalived passed FAULT or STOP, and with the first file's priority on all nodes"));
        return new VirtualIpHook(line.Origin, started, [.. started[..^2], "BACKUP", started[^1]]);
    }

    // If a notify script is defined twice, keepalived uses the first one. For other settings it uses the last.
    private KeepalivedLine? FindScript(KeepalivedLine section, string key)
    {
        var scripts = section.Children.FindAll(line => line.Key == key);
        foreach (var ignored in scripts.Skip(1))
            notes.Add(ignored.Skip(
                ImportNoteSeverity.Information, $"keepalived also ignores it, because an earlier line already defines {key}"));
        return scripts.FirstOrDefault()?.MarkUsed();
    }

    // keepalived starts in the backup state on every node and runs these scripts at that point. Hooks do not.
    private void ReportStandbyBehavior(KeepalivedLine line) => notes.Add(line.Key is "notify" or "notify_backup"
        ? line.CreateNote(
            ImportNoteSeverity.Decision,
            "runs when a node releases the virtual IP for any reason, but no longer when a node starts as the standby; "
            + "if the script demotes a database to a replica or stops a service, run it at boot too: "
            + "docs/migration/from-keepalived.md#notify-scripts")
        : line.CreateNote(ImportNoteSeverity.Difference, "runs whenever the node releases the virtual IP, for any reason"));
}
