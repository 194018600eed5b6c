using System.Text.RegularExpressions;

namespace Membership.Cli.Import;

/// <summary>Gaps that a template leaves for a value: a file with one is not what a machine reads.</summary>
internal static partial class Placeholder
{
    /// <summary>A mistake for each line with a gap; none: the file is no template.</summary>
    /// <param name="lines">Without comments.</param>
    public static IReadOnlyList<ImportNote> Find(IEnumerable<OriginalLine> lines) =>
    [
        .. lines.Select(static line => (Line: line, Gap: Gap().Match(line.Text))).Where(static each => each.Gap.Success)
            .Select(static each => ImportNote.At(each.Line, NoteKind.Mistake, $"{each.Gap.Value} is a gap in a template; import the file as it lies on the machine, or write the value there")),
    ];

    /// <summary>Whether a value is a mask or a placeholder, and not what the device expects.</summary>
    /// <param name="isSecret">Reports and guides also replace secrets with words.</param>
    public static bool StandsForValue(string value, bool isSecret) => Mask().IsMatch(value) || (isSecret && SecretMask().IsMatch(value));

    // lrm:// is what cibsecret leaves in the CIB. Typographic quotes come from web pages, and do not quote.
    [GeneratedRegex(@"^(\*+|[\u2022\u25cf]+|\.\.\.|\u2026|lrm://|<[\w -]+>|\$\{\w+\}|\$[A-Z_]+|\$\(.*\)|\{\{.*|\{%.*|<%.*|[\u201c\u201e\u2018].*)$|\*{4}")]
    private static partial Regex Mask();

    [GeneratedRegex(@"^(x{3,}|#{3,}|\?{3,}|\W*(redacted|hidden|masked|removed|obfuscated|sanitized)\W*)$",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex SecretMask();

    [GeneratedRegex(@"\{\{.*?\}\}|\{%.*?%\}|<%.*?%>")]
    private static partial Regex Gap();
}
