using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;

namespace Membership.Manual;

/// <summary>Reads the code blocks of the manual. CONTRIBUTING.md describes the first comment line, which says where a block goes.</summary>
internal static partial class ManualPage
{
    /// <summary>Returns the full path of a page, given its path within the folder <c>docs</c>.</summary>
    public static string Locate(string page) => Path.GetFullPath($"{GetSourceFile()}/../../../../docs/{page}");

    public static string Read(string page) => File.ReadAllText(Locate(page));

    /// <summary>Returns the text of each block in a language that names neither a host nor a file.</summary>
    public static string[] ReadUnlabelled(string page, string language) =>
        [.. from block in Parse(Read(page)) where block.IsUnlabelled && block.Language == language select block.Text];

    /// <summary>Returns the blocks whose fences are not indented, in order.</summary>
    /// <exception cref="FormatException">A first comment line begins with "On", but is malformed.</exception>
    public static IReadOnlyList<ManualBlock> Parse(string markdown)
    {
        var section = "";
        var blocks = new List<ManualBlock>();
        foreach (Match match in HeadingOrBlock().Matches(markdown))
        {
            if (match.Groups["title"].Success)
            {
                section = match.Groups["title"].Value;
                continue;
            }

            var text = match.Groups["text"];
            var line = markdown.AsSpan(0, text.Index).Count('\n') + 1;
            blocks.Add(ApplyLabel(new ManualBlock(section, match.Groups["language"].Value, line, text.Value)));
        }

        return blocks;
    }

    private static ManualBlock ApplyLabel(ManualBlock block)
    {
        if (LabelLine().Match(block.Text) is not { Success: true } line) return block;
        var label = line.Groups["label"].Value;
        var content = block with { Line = block.Line + 1, Text = block.Text[line.Length..] };
        if (HostInWords().IsMatch(label)) return content with { IsIllustration = true };
        if (HostsOrFile().Match(label) is not { Success: true } parts)
            throw new FormatException($"line {block.Line}: \"{label}\" names neither hosts (On n1 and n2) nor a place (On any node)");
        return content with
        {
            Hosts = [.. parts.Groups["host"].Captures.Select(static host => host.Value)],
            File = parts.Groups["file"].Success ? parts.Groups["file"].Value : null,
            IsRepeated = parts.Groups["repeat"].Success,
        };
    }

    private static string GetSourceFile([CallerFilePath] string path = "") => path;

    [GeneratedRegex(@"(?ms)^## (?<title>[^\n]+)$|^```(?<language>[^\n]*)\n(?<text>.*?)^```$")]
    private static partial Regex HeadingOrBlock();

    [GeneratedRegex(@"^(#|<!--) (?<label>(On |File /).*?)( -->)?\n")]
    private static partial Regex LabelLine();

    [GeneratedRegex("^On (any|each|every|the|a|one|your) ")]
    private static partial Regex HostInWords();

    [GeneratedRegex(@"^(File (?<file>/\S+)|On (?<host>\w+)((, | and )(?<host>\w+))*(, file (?<file>/\S+)|(?<repeat>, repeat until .+))?)$")]
    private static partial Regex HostsOrFile();
}
