using System.Buffers;
using System.Globalization;

namespace Membership.Cli.Import.Routers;

/// <content>Translates keepalived's notify scripts to hook resources.</content>
internal sealed partial class KeepalivedImport
{
    private static readonly SearchValues<char> ShellSigns = SearchValues.Create("|&;<>$`'*");

    private static readonly string[] ProgramFolders = ["/usr/bin", "/usr/sbin", "/bin", "/sbin", "/usr/local/bin"];

    // The generic notify script receives the same arguments as under keepalived: INSTANCE or GROUP, the name, the new state and the priority.
    private IEnumerable<RouterHook> Hooks(KeepalivedLine section, string kind, int priority)
    {
        const string Place = "a resource of type: hook";
        var (up, backup, fault, stop) = (Script(section, "notify_master"), Script(section, "notify_backup"), Script(section, "notify_fault"), Script(section, "notify_stop"));
        var down = backup ?? fault ?? stop;
        foreach (var other in new[] { fault, stop }.OfType<KeepalivedLine>().Where(other => other != down && other.Value != down?.Value))
            Tell(NoteKind.Difference, other.Origin, $"{other.Origin.Text}: not imported; {down!.Key} runs whenever the node releases the virtual IP, for any reason"); // "down" is set if any of these scripts exists.
        var (started, stopped) = (up is null ? null : Program(up, Place), down is null ? null : Program(down, Place));
        if (started is not null || stopped is not null)
            yield return new RouterHook((up ?? down)!.Origin, started, stopped); // At least one of the two scripts exists.
        if (stopped is not null)
            TellOfStandby(down!);
        if (Script(section, "notify") is { } any && Program(any, Place) is { } words)
        {
            string[] Call(string state) => [.. words, kind, section.Value, state, priority.ToString(CultureInfo.InvariantCulture)];
            yield return new RouterHook(any.Origin, Call("MASTER"), Call("BACKUP"));
            TellOfStandby(any);
        }
    }

    // If a notify script is defined twice, keepalived uses the first one. For other settings it uses the last.
    private KeepalivedLine? Script(KeepalivedLine section, string key)
    {
        var scripts = section.Lines.Where(line => line.Key == key).Select(static line => line.Use()).ToList();
        foreach (var ignored in scripts.Skip(1)) Tell(NoteKind.Information, ignored.Origin, $"{ignored.Origin.Text}: not imported; keepalived also ignores it, because an earlier line already defines {key}");
        return scripts.FirstOrDefault();
    }

    // Keepalived starts in the backup state on every node and runs these scripts at that point. Hooks do not, so warn the operator.
    private void TellOfStandby(KeepalivedLine line)
    {
        if (line.Key is "notify" or "notify_backup")
            Tell(NoteKind.Decision, line.Origin, $"{line.Origin.Text}: runs when a node releases the virtual IP, but no longer when a node starts as the standby; if the script demotes a database to a replica or stops a service, run it at boot too: docs/operating/from-keepalived.md, \"Scripts of the machine that stands by\"");
        else
            Tell(NoteKind.Difference, line.Origin, $"{line.Origin.Text}: runs whenever the node releases the virtual IP, for any reason");
    }

    // The command is a single word, quoted if it contains spaces, and may be followed by a user name.
    private List<string>? Program(KeepalivedLine line, string place)
    {
        var words = line.Value.Split(' ', StringSplitOptions.RemoveEmptyEntries).ToList();
        if (words.Count == 0 || line.Value.AsSpan().ContainsAny(ShellSigns))
        {
            Tell(NoteKind.Decision, line.Origin, $"{line.Origin.Text}: not imported, because the command needs a shell; put it in a script file and add that to {place}");
            return null;
        }
        if (!words[0].StartsWith('/'))
            words[0] = PathOf(words[0]);
        if (!ImportRules.IsProgram(words[0]))
        {
            Tell(NoteKind.Decision, line.Origin, $"{line.Origin.Text}: not imported, because the path is a directory, not a program");
            return null;
        }
        if (line.Words.Count > 2)
            Tell(NoteKind.Difference, line.Origin, $"{line.Origin.Text}: {line.Words[2]} is outside the quotes, so keepalived treats it as a user name; the command now runs as root and without that word");
        if (KeepalivedQuestion.In(line.Value, words[0], _machine) is { } question)
            Tell(NoteKind.Decision, line.Origin, $"{question}: keepalived will no longer be running, so this command has no effect or gives a wrong result. {(line.Key == "script" ? "Make the script exit with code 1 when the node should not hold the virtual IP" : "Remove it")}");
        return words;
    }

    private string PathOf(string program) => ProgramFolders.Select(folder => $"{folder}/{program}").FirstOrDefault(_machine.HasFile) ?? $"/usr/bin/{program}";
}
