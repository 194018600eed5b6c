using System.Globalization;
using System.Text.RegularExpressions;

namespace Membership.Manual;

/// <summary>A shell command from a page of the manual.</summary>
/// <param name="Line">The one-based line number in the page.</param>
/// <param name="Machines">The hosts on which the command is run.</param>
/// <param name="Text">The command line, without its trailing comment.</param>
/// <param name="ExitCodes">The accepted exit codes.</param>
internal sealed record ManualCommand(int Line, IReadOnlyList<string> Machines, string Text, IReadOnlyList<int> ExitCodes)
{
    /// <summary>
    /// The expected output, taken from the text block after the command, or null if there is none. Numbers that vary between runs are not
    /// compared.
    /// </summary>
    public string? ExpectedOutput { get; init; }

    /// <summary>Whether the command changes nothing, so that it can be retried until its result matches the manual.</summary>
    public bool IsReadOnly => ReadOnlyCommands.Any(each => Text.StartsWith(each, StringComparison.Ordinal));

    private static readonly string[] ReadOnlyCommands =
        ["mbr status", "mbr quorum status", "mbr check", "mbr node list", "mbr link", "mbr view list"];
}

/// <summary>Extracts the commands from the fenced code blocks of a Markdown page.</summary>
/// <remarks>
/// An sh block names its hosts in its first line, and has one command per line. A trailing "# exits N" gives a non-zero exit code. A text
/// block is the expected output of the preceding command.
/// </remarks>
internal static partial class ManualCommands
{
    /// <summary>Returns all commands in order. Throws if a code block is not text or yaml, and does not say where it is typed.</summary>
    public static IReadOnlyList<ManualCommand> Read(string document)
    {
        var commands = new List<ManualCommand>();
        var followsTypedBlock = false;
        foreach (var block in ManualPage.Parse(document))
        {
            if (block.IsIllustration) followsTypedBlock = false;
            else if (block is { Language: "sh", Hosts: [_, ..], File: null, IsRepeated: false })
            {
                commands.AddRange(ReadCommands(block));
                followsTypedBlock = true;
            }
            else if (block.Language is not ("text" or "yaml"))
                throw new FormatException($"line {block.Line}: a code block must be text, yaml, or sh with a first line \"# On HOSTS\"");
            else if (block.Language == "text" && followsTypedBlock) commands[^1] = commands[^1] with { ExpectedOutput = block.Text[..^1] };
        }
        return commands;
    }

    /// <summary>Returns all commands, grouped by the title of their second-level section.</summary>
    public static ILookup<string, ManualCommand> ReadBySection(string document)
    {
        var blocks = ManualPage.Parse(document);
        return Read(document).ToLookup(command => blocks.Last(block => block.Line <= command.Line).Section);
    }

    private static IEnumerable<ManualCommand> ReadCommands(ManualBlock block) =>
        from line in block.Text.Split('\n').Index()
        where line.Item.Trim().Length > 0
        select new ManualCommand(block.Line + line.Index, block.Hosts, CommentRegex().Replace(line.Item, ""), ParseExitCodes(line.Item));

    private static List<int> ParseExitCodes(string line)
    {
        var found = ExitCodeCommentRegex().Match(line);
        return found.Success
            ? [.. found.Groups["code"].Captures.Select(static code => int.Parse(code.Value, CultureInfo.InvariantCulture))]
            : [0];
    }

    [GeneratedRegex(@"\s+# .*$")]
    private static partial Regex CommentRegex();

    [GeneratedRegex(@"# exits (?<code>\d+)( or (?<code>\d+))*")]
    private static partial Regex ExitCodeCommentRegex();
}
