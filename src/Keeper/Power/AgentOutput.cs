using System.Text.RegularExpressions;
using Membership.KeeperContract;

namespace Membership.Keeper.Power;

/// <summary>What is kept of a fence agent's output. It holds no secret, so it may be logged and sent to other nodes.</summary>
/// <param name="ReportsOn">The output has the line <c>Status: ON</c>.</param>
/// <param name="ReportsOff">The output has the line <c>Status: OFF</c>.</param>
/// <param name="LastLine">The last line that is worth quoting; empty if there is none.</param>
internal sealed partial record AgentOutput(bool ReportsOn, bool ReportsOff, string LastLine)
{
    private const string Mask = "(secret)";

    /// <summary>Agents print this after the error itself.</summary>
    private const string UsageHint = "Please use '-h' for usage";

    /// <summary>Reads standard output and standard error of one call.</summary>
    /// <param name="secrets">Agents repeat input that they do not understand, and the command lines of their helper programs.</param>
    public static AgentOutput Parse(string text, IEnumerable<string> secrets)
    {
        var states = StatusLine().Matches(text).Select(static line => line.Groups["state"].Value.ToUpperInvariant()).ToHashSet();
        var last = PythonWarning().Replace(Masked(text, secrets), "")
            .Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
            .LastOrDefault(static line => !line.Contains(UsageHint, StringComparison.Ordinal), "");
        return new AgentOutput(states.Contains("ON"), states.Contains("OFF"), OneLine.Of(last, OneLine.WordsMax));
    }

    /// <summary>In one pass and longest first, because one secret may contain another.</summary>
    private static string Masked(string text, IEnumerable<string> secrets)
    {
        var forms = secrets.SelectMany(Forms).Where(static form => form.Length > 0).Distinct()
            .OrderByDescending(static form => form.Length);
        var pattern = string.Join('|', forms.Select(Regex.Escape));
        return pattern.Length == 0 ? text : Regex.Replace(text, pattern, Mask, RegexOptions.CultureInvariant);
    }

    /// <summary>A secret as it is, trimmed, quoted for a shell in both common ways, in a Python or JSON string, and in a URL.</summary>
    private static string[] Forms(string secret)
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

    /// <summary>The interpreter's format: <c>FILE:LINE: SomeWarning: TEXT</c>, then the indented source line.</summary>
    [GeneratedRegex(@"^\S+:\d+: \w*Warning: .*(\n  .*)?", RegexOptions.Multiline | RegexOptions.CultureInvariant)]
    private static partial Regex PythonWarning();
}
