using System.Buffers;
using System.Globalization;

namespace Membership.Cli.Import.Routers;

/// <content>Scripts that are told.</content>
internal sealed partial class KeepalivedImport
{
    private static readonly SearchValues<char> ShellSigns = SearchValues.Create("|&;<>$`'*");

    private static readonly string[] ProgramFolders = ["/usr/bin", "/usr/sbin", "/bin", "/sbin", "/usr/local/bin"];

    // notify gets what keepalived passes: what it is about, its name, the new state, the priority.
    private IEnumerable<RouterHook> Hooks(KeepalivedLine section, string kind, int priority)
    {
        const string Place = "a resource of type: hook";
        var (up, backup, fault, stop) = (Script(section, "notify_master"), Script(section, "notify_backup"), Script(section, "notify_fault"), Script(section, "notify_stop"));
        var down = backup ?? fault ?? stop;
        foreach (var other in new[] { fault, stop }.OfType<KeepalivedLine>().Where(other => other != down && other.Value != down?.Value))
            Tell(NoteKind.Difference, other.Origin, $"{other.Origin.Text}: {down!.Key} is called whenever the address goes, for whatever reason"); // notify_backup is there
        var (started, stopped) = (up is null ? null : Program(up, Place), down is null ? null : Program(down, Place));
        if (started is not null || stopped is not null)
            yield return new RouterHook((up ?? down)!.Origin, started, stopped); // one of them is there
        if (stopped is not null)
            TellOfStandby(down!);
        if (Script(section, "notify") is { } any && Program(any, Place) is { } words)
        {
            string[] Call(string state) => [.. words, kind, section.Value, state, priority.ToString(CultureInfo.InvariantCulture)];
            yield return new RouterHook(any.Origin, Call("MASTER"), Call("BACKUP"));
            TellOfStandby(any);
        }
    }

    // Of scripts, other than of settings, keepalived takes the first of a kind.
    private KeepalivedLine? Script(KeepalivedLine section, string key)
    {
        var scripts = section.Lines.Where(line => line.Key == key).Select(static line => line.Use()).ToList();
        foreach (var ignored in scripts.Skip(1)) Tell(NoteKind.Information, ignored.Origin, $"{ignored.Origin.Text}: keepalived ignores it, because {key} stands before it already; left out");
        return scripts.FirstOrDefault();
    }

    // Keepalived begins as backup on every machine, and says so.
    private void TellOfStandby(KeepalivedLine line)
    {
        if (line.Key is "notify" or "notify_backup")
            Tell(NoteKind.Decision, line.Origin, $"{line.Origin.Text}: runs when the address leaves a machine, and no longer when a machine starts and stands by; if it makes a replica of a database or stops a service, have it run at boot too: docs/operating/from-keepalived.md, \"Scripts of the machine that stands by\"");
        else
            Tell(NoteKind.Difference, line.Origin, $"{line.Origin.Text}: is called whenever the address goes, for whatever reason");
    }

    // The command is one word, in quotes if it has blanks; a user may stand behind it.
    private List<string>? Program(KeepalivedLine line, string place)
    {
        var words = line.Value.Split(' ', StringSplitOptions.RemoveEmptyEntries).ToList();
        if (words.Count == 0 || line.Value.AsSpan().ContainsAny(ShellSigns))
        {
            Tell(NoteKind.Decision, line.Origin, $"{line.Origin.Text}: needs a shell, so it is left out; put it into a file and name that in {place}");
            return null;
        }
        if (!words[0].StartsWith('/'))
            words[0] = PathOf(words[0]);
        if (!ImportRules.IsProgram(words[0]))
        {
            Tell(NoteKind.Decision, line.Origin, $"{line.Origin.Text}: names a folder and no program; left out");
            return null;
        }
        if (line.Words.Count > 2)
            Tell(NoteKind.Difference, line.Origin, $"{line.Origin.Text}: {line.Words[2]} stands outside of the quotes and names a user, as for keepalived; here it runs as root, and without that word");
        if (KeepalivedQuestion.In(line.Value, words[0], _machine) is { } question)
            Tell(NoteKind.Decision, line.Origin, $"{question}: keepalived does not run any more, so that this does nothing, or says the wrong thing. {(line.Key == "script" ? "Have the script end with exit code 1 where the machine should not have the address" : "Take it out")}");
        return words;
    }

    private string PathOf(string program) => ProgramFolders.Select(folder => $"{folder}/{program}").FirstOrDefault(_machine.HasFile) ?? $"/usr/bin/{program}";
}
