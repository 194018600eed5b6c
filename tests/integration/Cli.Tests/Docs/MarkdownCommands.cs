using System.Globalization;
using System.Text.RegularExpressions;

namespace Membership.Cli.Tests.Docs;

/// <summary>A shell command from a page of the manual.</summary>
/// <param name="Line">The one-based line number in the page.</param>
/// <param name="Machines">The hosts on which the command is run.</param>
/// <param name="Text">The command line, without its trailing comment.</param>
/// <param name="ExitCodes">The accepted exit codes.</param>
internal sealed record DocumentCommand(int Line, IReadOnlyList<string> Machines, string Text, IReadOnlyList<int> ExitCodes)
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
/// A ```sh MACHINE... block has one command per line. A trailing "# exits N" gives a non-zero exit code. A ```text block is the expected
/// output of the preceding command.
/// </remarks>
internal static partial class MarkdownCommands
{
    /// <summary>Returns all commands in order. Throws if a code block is neither sh with host names, nor text, nor yaml.</summary>
    public static IReadOnlyList<DocumentCommand> Read(string document)
    {
        var commands = new List<DocumentCommand>();
        string[]? machines = null;
        List<string>? expectedOutput = null;
        var inCodeBlock = false;
        foreach (var (line, index) in document.Split('\n').Select(static (line, index) => (line, index)))
        {
            if (line.StartsWith("```", StringComparison.Ordinal))
            {
                var words = line[3..].Split(' ', StringSplitOptions.RemoveEmptyEntries);
                if (!inCodeBlock && !(words is ["text"] or ["yaml"] or ["sh", _, ..]))
                    throw new FormatException(
                        $"line {index + 1}: a code block must start with ```sh MACHINE..., ```text or ```yaml, but starts with {line}");
                if (expectedOutput is not null && commands is [.., var previous])
                    commands[^1] = previous with { ExpectedOutput = string.Join('\n', expectedOutput) };
                machines = !inCodeBlock && words[0] == "sh" ? words[1..] : null;
                expectedOutput = !inCodeBlock && words[0] == "text" ? [] : null;
                inCodeBlock = !inCodeBlock;
            }
            else if (expectedOutput is not null) expectedOutput.Add(line);
            else if (machines is not null && line.Trim().Length > 0)
                commands.Add(new DocumentCommand(index + 1, machines, CommentRegex().Replace(line, ""), ParseExitCodes(line)));
        }
        return commands;
    }

    /// <summary>Returns all commands, grouped by the title of their second-level section.</summary>
    public static ILookup<string, DocumentCommand> ReadBySection(string document)
    {
        var lines = document.Split('\n');
        return Read(document)
            .ToLookup(command => lines.Take(command.Line).Last(static line => line.StartsWith("## ", StringComparison.Ordinal))[3..]);
    }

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
