using System.Globalization;
using System.Text;
using Membership.Text;

namespace Membership.Cli.Checks;

/// <summary>The severity of a health check result.</summary>
internal enum CheckState
{
    /// <summary>The check found no problem.</summary>
    Ok,

    /// <summary>The checked component works but needs attention.</summary>
    Warning,

    /// <summary>The checked component does not work.</summary>
    Critical,
}

/// <summary>One metric sample produced by a health check.</summary>
/// <param name="Name">The Prometheus metric name, without the <c>membership_</c> prefix.</param>
/// <param name="Help">The one-sentence Prometheus help text.</param>
/// <param name="Value">The value of the sample.</param>
/// <param name="Labels">The name and value of each Prometheus label.</param>
internal sealed record CheckMetric(string Name, string Help, double Value, params IReadOnlyList<(string Name, string Value)> Labels);

/// <summary>The result of a health check, which can be formatted for Nagios, for Prometheus or as JSON.</summary>
/// <param name="Check">The name of the check: problems, quorum, exclusive, links or resources.</param>
/// <param name="State">The severity of the result.</param>
/// <param name="Message">A one-line description of the result.</param>
/// <param name="PerformanceData">The main values, used as Nagios performance data and in the JSON output.</param>
/// <param name="Metrics">All metric samples, used in the Prometheus output.</param>
internal sealed record CheckResult(
    string Check,
    CheckState State,
    string Message,
    IReadOnlyList<(string Name, double Value)> PerformanceData,
    IReadOnlyList<CheckMetric> Metrics)
{
    /// <summary>The exit code of mbr for this result: 0 for OK, 7 for a warning, 2 for critical.</summary>
    public int ExitCode => State switch
    {
        CheckState.Ok => Run.ExitCode.Ok,
        CheckState.Warning => Run.ExitCode.Degraded,
        _ => Run.ExitCode.NotQuorate,
    };

    /// <summary>Returns the name of a state as printed: ok, warning or critical.</summary>
    public static string FormatState(CheckState state) => state switch
    {
        CheckState.Ok => "ok",
        CheckState.Warning => "warning",
        _ => "critical",
    };

    /// <summary>Formats the result as a Nagios plugin line: service, state and message, then performance data after a <c>|</c>.</summary>
    public string ToNagios()
    {
        var performanceData = string.Join(' ', PerformanceData.Select(static entry => $"{entry.Name}={FormatNumber(entry.Value)}"));
        return $"{Check.ToUpperInvariant()} {FormatState(State).ToUpperInvariant()} - {EscapeForNagios(Message)} | {performanceData}";
    }

    /// <summary>Formats the Nagios UNKNOWN line for a check that could not run.</summary>
    public static string FormatNagiosUnknown(string check, string problem) =>
        $"{check.ToUpperInvariant()} UNKNOWN - {EscapeForNagios(problem)}";

    /// <summary>Formats the result as one JSON object.</summary>
    public string ToJson() => JsonText.Format(new CheckResultJson(
        Check, FormatState(State), ExitCode, Message,
        new OrderedDictionary<string, double>(PerformanceData.Select(static entry => KeyValuePair.Create(entry.Name, entry.Value)))));

    /// <summary>Formats the result in the Prometheus text format, for the node exporter's textfile collector.</summary>
    public string ToPrometheus()
    {
        var text = new StringBuilder();
        var state = new CheckMetric("check_state", "State of a check: 0 ok, 1 warning, 2 critical.", (double)State, ("check", Check));
        foreach (var family in Metrics.Prepend(state).GroupBy(static value => value.Name))
        {
            text.Append(
                CultureInfo.InvariantCulture,
                $"# HELP membership_{family.Key} {family.First().Help}\n# TYPE membership_{family.Key} gauge\n");
            foreach (var value in family)
                text.Append(CultureInfo.InvariantCulture, $"membership_{value.Name}{FormatLabels(value)} {FormatNumber(value.Value)}\n");
        }
        return text.ToString();
    }

    private static string FormatLabels(CheckMetric value) => value.Labels.Count == 0 ? ""
        : $"{{{string.Join(",", value.Labels.Select(static label => $"{label.Name}=\"{EscapeLabelValue(label.Value)}\""))}}}";

    private static string EscapeLabelValue(string text) => Escape.ForTerminal(text)
        .Replace("\\", "\\\\", StringComparison.Ordinal)
        .Replace("\"", "\\\"", StringComparison.Ordinal)
        .Replace("\n", "\\n", StringComparison.Ordinal);

    private static string FormatNumber(double value) => value.ToString("0.######", CultureInfo.InvariantCulture);

    // Nagios treats a '|' as the start of the performance data, so the message must not contain one.
    private static string EscapeForNagios(string text) => Escape.ForTerminal(text).Replace('|', '/');
}
