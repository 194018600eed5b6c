using System.Text.RegularExpressions;

namespace Membership.Cli.Help;

/// <summary>Text that appears both in docs/reference and in a terminal. It may have code spans, and links from that folder.</summary>
internal static partial class ReferenceMarkdown
{
    /// <summary>Removes backticks, and replaces each link by its text and the path of its target.</summary>
    public static string ToPlainText(string markdown) => Link().Replace(
        markdown.Replace("`", "", StringComparison.Ordinal),
        static link => $"{link.Groups["text"]} (docs/{(link.Groups["parent"].Success ? "" : "reference/")}{link.Groups["target"]})");

    [GeneratedRegex(@"\[(?<text>[^\]]*)\]\((?<parent>\.\./)?(?<target>[^)]*)\)")]
    private static partial Regex Link();
}
