using System.Text.RegularExpressions;
using Membership.KeeperContract;

namespace Membership.Keeper.Fencing;

/// <summary>The relevant parts of a fence agent's output. Secrets are masked, so it is safe to log and to send to other nodes.</summary>
/// <param name="ReportsPowerOn">Whether the output contains the line <c>Status: ON</c>.</param>
/// <param name="ReportsPowerOff">Whether the output contains the line <c>Status: OFF</c>.</param>
/// <param name="LastLine">The last meaningful line, for quoting in messages. Empty if there is none.</param>
internal sealed partial record FenceAgentOutput(bool ReportsPowerOn, bool ReportsPowerOff, string LastLine)
{
    private const string SecretPlaceholder = "(secret)";

    /// <summary>A hint that fence agents print after the actual error. It is skipped when choosing the last line.</summary>
    private const string UsageHint = "Please use '-h' for usage";

    /// <summary>Parses the combined standard output and standard error of one agent run.</summary>
    /// <param name="secrets">The values to mask. Agents echo unrecognized input and the command lines of their helper programs.</param>
    public static FenceAgentOutput Parse(string text, IEnumerable<string> secrets)
    {
        var states = StatusLine().Matches(text).Select(static line => line.Groups["state"].Value.ToUpperInvariant()).ToHashSet();
        var last = PythonWarning().Replace(MaskSecrets(text, secrets), "")
            .Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
            .LastOrDefault(static line => !line.Contains(UsageHint, StringComparison.Ordinal), "");
        return new FenceAgentOutput(
            states.Contains("ON"), states.Contains("OFF"), SingleLineText.Sanitize(last, SingleLineText.QuotedOutputLengthMax));
    }

    /// <summary>Masks all secrets in a single pass, longest first, because one secret may contain another.</summary>
    private static string MaskSecrets(string text, IEnumerable<string> secrets)
    {
        var forms = secrets.SelectMany(GetPrintedForms).Where(static form => form.Length > 0).Distinct()
            .OrderByDescending(static form => form.Length);
        var pattern = string.Join('|', forms.Select(Regex.Escape));
        return pattern.Length == 0 ? text : Regex.Replace(text, pattern, SecretPlaceholder, RegexOptions.CultureInvariant);
    }

    /// <summary>
    /// Returns the forms in which a secret may be printed: verbatim, trimmed, shell-quoted in both common styles, escaped for Python or
    /// JSON, and URL-encoded.
    /// </summary>
    private static string[] GetPrintedForms(string secret)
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

    [GeneratedRegex(@"(?im)^[^\S\n]*Status:\s*(?<state>ON|OFF)[^\S\n]*$", RegexOptions.CultureInvariant)]
    private static partial Regex StatusLine();

    /// <summary>Matches a Python warning: <c>FILE:LINE: SomeWarning: TEXT</c>, followed by the indented source line.</summary>
    [GeneratedRegex(@"^\S+:\d+: \w*Warning: .*(\n  .*)?", RegexOptions.Multiline | RegexOptions.CultureInvariant)]
    private static partial Regex PythonWarning();
}
