using System.Text.RegularExpressions;
using Membership.Keeper.Output;
using Membership.Keeper.Processes;

namespace Membership.Keeper.Fencing;

/// <summary>The relevant parts of a fence agent's output. Secrets are masked, so it is safe to log and to send to other nodes.</summary>
/// <param name="ReportsPowerOn">Whether the output contains the line <c>Status: ON</c>.</param>
/// <param name="ReportsPowerOff">Whether the output contains the line <c>Status: OFF</c>.</param>
/// <param name="LastLine">The last meaningful line, for quoting in messages. Empty if there is none.</param>
internal sealed partial record FenceAgentOutput(bool ReportsPowerOn, bool ReportsPowerOff, string LastLine)
{
    /// <summary>A hint that fence agents print after the actual error. It is skipped when choosing the last line.</summary>
    private const string UsageHint = "Please use '-h' for usage";

    /// <summary>Parses the combined standard output and standard error of one agent run.</summary>
    /// <param name="secrets">The values to mask. Agents echo unrecognized input and the command lines of their helper programs.</param>
    public static FenceAgentOutput Parse(string text, IEnumerable<string> secrets)
    {
        var states = StatusLine().Matches(text).Select(static line => line.Groups["state"].Value.ToUpperInvariant()).ToHashSet();
        var last = PythonWarning().Replace(new SecretScanner(secrets).HideInOutput(text), "")
            .Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
            .LastOrDefault(static line => !line.Contains(UsageHint, StringComparison.Ordinal), "");
        return new FenceAgentOutput(states.Contains("ON"), states.Contains("OFF"), ProgramOutput.Quote(last));
    }

    [GeneratedRegex(@"(?im)^[^\S\n]*Status:\s*(?<state>ON|OFF)[^\S\n]*$", RegexOptions.CultureInvariant)]
    private static partial Regex StatusLine();

    /// <summary>Matches a Python warning: <c>FILE:LINE: SomeWarning: TEXT</c>, followed by the indented source line.</summary>
    [GeneratedRegex(@"^\S+:\d+: \w*Warning: .*(\n  .*)?", RegexOptions.Multiline | RegexOptions.CultureInvariant)]
    private static partial Regex PythonWarning();
}
