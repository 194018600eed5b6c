using System.Text.RegularExpressions;

namespace Membership.Import.Routers;

/// <summary>Reads the commands in keepalived.conf: track scripts, notify scripts and check programs.</summary>
/// <param name="machine">The local host, on which programs are looked up.</param>
internal sealed partial class KeepalivedCommandReader(LocalHostFacts machine, KeepalivedAccountReader accounts, List<ImportNote> notes)
{
    private const string Shell = "/bin/bash";

    private static readonly string[] ProgramFolders = ["/usr/bin", "/usr/sbin", "/bin", "/sbin", "/usr/local/bin"];

    /// <summary>Returns a notify script, or null after reporting why it is not imported.</summary>
    /// <param name="line">The keyword, the command as one word, and optionally a user and a group.</param>
    /// <param name="appended">The arguments that keepalived adds.</param>
    public ImportedCommand? ReadNotify(KeepalivedLine line, params string[] appended) =>
        Read(line.MarkUsed(4), [.. line.Words.Skip(2).Take(2)], appended);

    /// <summary>Returns the command of a <c>vrrp_script</c> or a <c>MISC_CHECK</c>, whose account is on a line of its own.</summary>
    public ImportedCommand? ReadCheck(KeepalivedLine line, KeepalivedLine section) =>
        Read(line.MarkUsed(), [.. section.FindLastChild("user")?.MarkUsed(3).Words.Skip(1).Take(2) ?? []], []);

    /// <summary>Returns the absolute path of a program that is given by its name.</summary>
    public string ResolveProgramPath(string program) =>
        ProgramFolders.Select(folder => $"{folder}/{program}").FirstOrDefault(machine.HasFile) ?? $"/usr/bin/{program}";

    private ImportedCommand? Read(KeepalivedLine line, IReadOnlyList<string> ownAccount, string[] appended)
    {
        var words = KeepalivedWords.SplitCommand(line.Value);
        if (words is [] or ["", ..] || line.Value.Contains('\0', StringComparison.Ordinal)
            || words.Exists(static word => word.Contains('\0', StringComparison.Ordinal)))
            return Skip(line, "the command is empty or contains a NUL character");
        var needsShell = words[0] is "exit" or "[[" || words.Exists(ShellSyntaxPattern().IsMatch);
        var program = words[0].StartsWith('/') ? words[0] : ResolveProgramPath(words[0]);
        if (!needsShell && !ImportRules.IsAbsoluteProgramPath(program)) return Skip(line, "the path is a directory, not a program");
        if (accounts.Read(line, program, ownAccount) is not { } account) return null;

        // keepalived 2 still uses a shell for the form </dev/tcp/HOST/PORT.
        if (needsShell && !words[0].StartsWith('<'))
            notes.Add(line.CreateNote(
                ImportNoteSeverity.Difference,
                "runs in a shell, as under keepalived 1; keepalived 2 passes operators such as | and > to the program as arguments"));
        if (KeepalivedReferenceFinder.Find(line.Value, program, machine) is { } reference)
            notes.Add(ImportNote.At(
                line.Origin, ImportNoteSeverity.Decision,
                $"{reference}: keepalived will no longer be running, so this command has no effect or gives a wrong result. "
                + (line.Key == "script" ? "Make the script exit with code 1 when the node should not hold the virtual IP" : "Remove it")));
        List<string> command = !needsShell ? [program, .. words.Skip(1), .. appended]
            : appended.Length == 0 ? [Shell, "-c", line.Value]
            : [Shell, "-c", $"{line.Value} \"$@\"", "bash", .. appended];
        return new ImportedCommand(command, account);
    }

    private ImportedCommand? Skip(KeepalivedLine line, string reason)
    {
        notes.Add(line.CreateNote(ImportNoteSeverity.Decision, $"not imported, because {reason}"));
        return null;
    }

    // An operator, a redirection or a command substitution, in a word that was not quoted for the sake of a space.
    [GeneratedRegex(@"^(\|\|?|&&?|[0-9&]?[<>]\S*|\S*;|\S*(`|\$\()\S*)\z")]
    private static partial Regex ShellSyntaxPattern();
}
