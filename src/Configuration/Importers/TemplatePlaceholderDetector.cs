using System.Text.RegularExpressions;

namespace Membership.Import;

/// <summary>Detects template placeholders and masked values, which show that a file is not the one actually deployed on a node.</summary>
internal static partial class TemplatePlaceholderDetector
{
    /// <summary>
    /// Returns an error for each line that contains a template placeholder. The result is empty if the file is not a template.
    /// </summary>
    /// <param name="lines">The source lines, with comments removed.</param>
    public static IReadOnlyList<ImportNote> Find(IEnumerable<ImportSourceLine> lines) =>
    [
        .. lines.Select(static line => (Line: line, Gap: TemplateExpressionPattern().Match(line.Text)))
            .Where(static each => each.Gap.Success)
            .Select(static each =>
                ImportNote.At(
                    each.Line, ImportNoteSeverity.Mistake,
                    $"{each.Gap.Value} is a template placeholder; import the file deployed on the node, "
                    + $"or replace the placeholder with its value")),
    ];

    /// <summary>Returns whether a value is masked or a placeholder rather than the real value that the device expects.</summary>
    /// <param name="isSecret">
    /// Whether the value is a secret. If so, substitutes used in reports and guides, such as "redacted", are also detected.
    /// </param>
    public static bool IsMaskedOrPlaceholder(string value, bool isSecret) =>
        MaskedValuePattern().IsMatch(value) || (isSecret && MaskedSecretPattern().IsMatch(value));

    // cibsecret replaces secrets in the CIB with lrm://. Typographic quotes indicate text pasted from a web page and do not work as quotes.
    [GeneratedRegex(
        @"^(\*+|[\u2022\u25cf]+|\.\.\.|\u2026|lrm://|<[\w -]+>|\$\{\w+\}|\$[A-Z_]+|\$\(.*\)|\{\{.*|\{%.*|<%.*|[\u201c\u201e\u2018].*)$|\*{4}")]
    private static partial Regex MaskedValuePattern();

    [GeneratedRegex(@"^(x{3,}|#{3,}|\?{3,}|\W*(redacted|hidden|masked|removed|obfuscated|sanitized)\W*)$",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex MaskedSecretPattern();

    [GeneratedRegex(@"\{\{.*?\}\}|\{%.*?%\}|<%.*?%>")]
    private static partial Regex TemplateExpressionPattern();
}
