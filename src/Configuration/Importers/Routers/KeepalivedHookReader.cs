using System.Globalization;

namespace Membership.Import.Routers;

/// <summary>Translates the notify scripts and the routing rules of an instance or a sync group to hooks.</summary>
internal sealed class KeepalivedHookReader(KeepalivedCommandReader commands, KeepalivedMacDevices macDevices, List<ImportNote> notes)
{
    /// <summary>The one path at which all distributions have the program.</summary>
    private const string IpProgram = "/sbin/ip";

    private const string StandbyRemark = "On a standby it runs once for each boot, and not when the daemon restarts";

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
        var down = backup ?? stop;
        if (stop is not null && stop.Value != down?.Value)
            notes.Add(stop.Skip(
                ImportNoteSeverity.Decision,
                "notify_backup also runs when the node releases the virtual IP at a stop, so add what this script does to that one"));
        var (started, stopped, faulted) = (ReadCommand(up), ReadCommand(down), ReadCommand(fault));
        if (down is not null && stopped is not null)
            notes.Add(down.CreateNote(
                ImportNoteSeverity.Difference,
                "runs whenever the node releases the virtual IP, " + (faulted is null ? "for any reason" : "unless notify_fault runs")
                + (backup is null ? "" : $". {StandbyRemark}")));
        if (fault is not null && faulted is not null)
            notes.Add(fault.CreateNote(ImportNoteSeverity.Information, "runs when a required probe begins to fail on the node"));
        if ((started ?? stopped ?? faulted) is null || (up ?? down ?? fault) is not { } first) return null;
        var account = ImportedCommand.FindSharedAccount([started, stopped, faulted]);
        return new VirtualIpHook(first.Origin, started?.ListWordsUnder(account), stopped?.ListWordsUnder(account))
        {
            Faulted = faulted?.ListWordsUnder(account),
            OnStandby = backup is not null && stopped is not null,
            Account = account,
        };
    }

    private ImportedCommand? ReadCommand(KeepalivedLine? line) => line is null ? null : commands.ReadNotify(line);

    // The script receives the same arguments as under keepalived.
    private VirtualIpHook? ReadGenericScript(KeepalivedLine section, string kind, int priority)
    {
        var name = section.Value.Replace("\0", "", StringComparison.Ordinal);
        if (FindScript(section, "notify") is not { } line
            || commands.ReadNotify(line, kind, name, "MASTER", priority.ToString(CultureInfo.InvariantCulture)) is not { } command)
            return null;
        List<string> started = [.. command.Words];
        notes.Add(line.CreateNote(
            ImportNoteSeverity.Difference,
            "it is called with FAULT when a required probe fails, with BACKUP where else keepalived passed FAULT or STOP, "
            + $"and with the first file's priority on all nodes that share it. {StandbyRemark}"));
        return new VirtualIpHook(line.Origin, started, [.. started[..^2], "BACKUP", started[^1]])
        {
            Faulted = [.. started[..^2], "FAULT", started[^1]],
            OnStandby = true,
            IsGeneric = true,
            Account = command.Account,
        };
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
}
