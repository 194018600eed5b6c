using System.Text.RegularExpressions;

namespace Membership.Keeper.Processes;

/// <summary>Replaces secrets in a program's output. Agents echo their input and the command lines of their helper programs.</summary>
internal sealed class SecretMask
{
    private const string Placeholder = "(secret)";

    private readonly Regex? _pattern;

    public SecretMask(IEnumerable<string> secrets)
    {
        // All secrets are masked in a single pass, longest first, because one secret may contain another.
        var forms = secrets.SelectMany(GetPrintedForms).Where(static form => form.Length > 0).Distinct()
            .OrderByDescending(static form => form.Length);
        var pattern = string.Join('|', forms.Select(Regex.Escape));
        _pattern = pattern.Length == 0 ? null : new Regex(pattern, RegexOptions.CultureInvariant);
    }

    public string Apply(string text) => _pattern?.Replace(text, Placeholder) ?? text;

    /// <summary>
    /// Returns the forms in which a secret may be printed: verbatim, trimmed, shell-quoted in both common styles, escaped for Python or
    /// JSON, and URL-encoded.
    /// </summary>
    public static string[] GetPrintedForms(string secret)
    {
        var escaped = secret.Replace("\\", "\\\\", StringComparison.Ordinal);
        return
        [
            secret,
            secret.Trim(),
            secret.Replace("'", "'\"'\"'", StringComparison.Ordinal),
            secret.Replace("'", "'\\''", StringComparison.Ordinal),
            escaped,
            escaped.Replace("'", "\\'", StringComparison.Ordinal),
            escaped.Replace("\"", "\\\"", StringComparison.Ordinal),
            Uri.EscapeDataString(secret),
        ];
    }
}
