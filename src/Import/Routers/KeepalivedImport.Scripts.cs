using System.Buffers;
using System.Globalization;

namespace Membership.Import.Routers;

/// <content>Translates keepalived's notify scripts to hook resources.</content>
internal sealed partial class KeepalivedImport
{
    private static readonly SearchValues<char> ShellMetacharacters = SearchValues.Create("|&;<>$`'*");

    private static readonly string[] ProgramFolders = ["/usr/bin", "/usr/sbin", "/bin", "/sbin", "/usr/local/bin"];

    // The generic notify script receives the same arguments as under keepalived: INSTANCE or GROUP, the name, the new state and the
    // priority.
    private IEnumerable<VirtualIpHook> ReadHooks(KeepalivedLine section, string kind, int priority)
    {
        const string Destination = "a resource of type: hook";
        var (up, backup, fault, stop) = (FindNotifyScript(section, "notify_master"), FindNotifyScript(section, "notify_backup"),
            FindNotifyScript(section, "notify_fault"), FindNotifyScript(section, "notify_stop"));
        var down = backup ?? fault ?? stop;
        foreach (var other in new[] { fault, stop }.OfType<KeepalivedLine>().Where(other => other != down && other.Value != down?.Value))
            // "down" is set if any of these scripts exists.
            Report(
                ImportNoteSeverity.Difference, other.Origin,
                $"{other.Origin.Text}: not imported; {down!.Key} runs whenever the node releases the virtual IP, for any reason");
        var (started, stopped) = (up is null ? null : ParseCommand(up, Destination), down is null ? null : ParseCommand(down, Destination));
        if (started is not null || stopped is not null)
            yield return new VirtualIpHook((up ?? down)!.Origin, started, stopped); // At least one of the two scripts exists.
        if (stopped is not null)
            ReportStandbyBehavior(down!);
        if (FindNotifyScript(section, "notify") is { } genericNotify && ParseCommand(genericNotify, Destination) is { } words)
        {
            string[] BuildCommand(string state) => [.. words, kind, section.Value, state, priority.ToString(CultureInfo.InvariantCulture)];
            yield return new VirtualIpHook(genericNotify.Origin, BuildCommand("MASTER"), BuildCommand("BACKUP"));
            ReportStandbyBehavior(genericNotify);
        }
    }

    // If a notify script is defined twice, keepalived uses the first one. For other settings it uses the last.
    private KeepalivedLine? FindNotifyScript(KeepalivedLine section, string key)
    {
        var scripts = section.Children.Where(line => line.Key == key).Select(static line => line.MarkUsed()).ToList();
        foreach (var ignored in scripts.Skip(1))
            Report(
                ImportNoteSeverity.Information, ignored.Origin,
                $"{ignored.Origin.Text}: not imported; keepalived also ignores it, because an earlier line already defines {key}");
        return scripts.FirstOrDefault();
    }

    // Keepalived starts in the backup state on every node and runs these scripts at that point. Hooks do not, so warn the operator.
    private void ReportStandbyBehavior(KeepalivedLine line)
    {
        if (line.Key is "notify" or "notify_backup")
            Report(
                ImportNoteSeverity.Decision, line.Origin,
                $"{line.Origin.Text}: runs when a node releases the virtual IP, but no longer when a node starts as the standby; "
                + $"if the script demotes a database to a replica or stops a service, run it at boot too: "
                + $"docs/operating/from-keepalived.md, \"Notify scripts on the standby\"");
        else
            Report(
                ImportNoteSeverity.Difference, line.Origin,
                $"{line.Origin.Text}: runs whenever the node releases the virtual IP, for any reason");
    }

    // The command is a single word, quoted if it contains spaces, and may be followed by a user name.
    private List<string>? ParseCommand(KeepalivedLine line, string destination)
    {
        var words = KeepalivedFile.SplitCommand(line.Value);

        // A track script becomes a probe, whose arguments cannot contain spaces.
        var needsQuotes = line.Key == "script" && words.Exists(static word => word.Length == 0 || word.Contains(' '));
        if (words.Count == 0 || needsQuotes || line.Value.AsSpan().ContainsAny(ShellMetacharacters))
        {
            Report(
                ImportNoteSeverity.Decision, line.Origin,
                $"{line.Origin.Text}: not imported, because the command needs a shell; "
                + $"put it in a script file and add that to {destination}");
            return null;
        }
        if (!words[0].StartsWith('/'))
            words[0] = ResolveProgramPath(words[0]);
        if (!ImportRules.IsAbsoluteProgramPath(words[0]))
        {
            Report(
                ImportNoteSeverity.Decision, line.Origin,
                $"{line.Origin.Text}: not imported, because the path is a directory, not a program");
            return null;
        }
        if (line.Words.Count > 2)
            Report(
                ImportNoteSeverity.Difference, line.Origin,
                $"{line.Origin.Text}: {line.Words[2]} is outside the quotes, so keepalived treats it as a user name; "
                + $"the command now runs as root and without that word");
        if (KeepalivedReferenceFinder.Find(line.Value, words[0], _machine) is { } keepalivedReference)
            Report(
                ImportNoteSeverity.Decision, line.Origin,
                $"{keepalivedReference}: keepalived will no longer be running, so this command has no effect or gives a wrong result. "
                + $"{(line.Key == "script" ? "Make the script exit with code 1 when the node should not hold the virtual IP" : "Remove it")}");
        return words;
    }

    private string ResolveProgramPath(string program) =>
        ProgramFolders.Select(folder => $"{folder}/{program}").FirstOrDefault(_machine.HasFile) ?? $"/usr/bin/{program}";
}
