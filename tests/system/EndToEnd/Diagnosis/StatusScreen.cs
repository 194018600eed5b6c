using System.Text.Json;
using Membership.Namespaces;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>A problem as reported by <c>mbr status --json</c>.</summary>
internal sealed record ReportedProblem(string Id, string Level, string Text, string Command, string On);

/// <summary>The output of <c>mbr status</c> on one host, both as text for operators and as parsed JSON.</summary>
/// <param name="Text">The human-readable output.</param>
/// <param name="State">The cluster state: healthy, degraded or no-quorum. Empty if the daemon does not respond.</param>
/// <param name="Problems">The problems in the JSON output.</param>
internal sealed record StatusScreen(string Text, string State, IReadOnlyList<ReportedProblem> Problems)
{
    /// <summary>Runs <c>mbr status</c> and <c>mbr status --json</c> on a host.</summary>
    public static StatusScreen Capture(DebianLab hosts, string hostName)
    {
        var (_, text, error) = hosts.Execute(hostName, "mbr status");
        var (_, jsonOutput, _) = hosts.Execute(hostName, "mbr status --json");
        if (jsonOutput.Length == 0) return new StatusScreen(text + error, "", []);
        using var json = JsonDocument.Parse(jsonOutput);
        var problems = json.RootElement.GetProperty("problems").EnumerateArray()
            .Select(static problem =>
                new ReportedProblem(
                    GetText(problem, "id"), GetText(problem, "level"), GetText(problem, "text"), GetText(problem, "command"),
                    GetText(problem, "on")));
        return new StatusScreen(text + error, GetText(json.RootElement, "state"), [.. problems]);
    }

    /// <summary>
    /// Returns the first problem that contains all keywords and appears in the text output with its command, or null if there is none.
    /// </summary>
    public ReportedProblem? FindDisplayedProblem(string[] keywords) =>
        Problems.FirstOrDefault(problem =>
            ContainsAll(problem, keywords) && Text.Contains(problem.Text, StringComparison.Ordinal)
            && Text.Contains(problem.Command, StringComparison.Ordinal));

    /// <summary>Returns true if any problem contains all keywords, even if it appears only in the JSON output.</summary>
    public bool HasProblem(string[] keywords) => Problems.Any(problem => ContainsAll(problem, keywords));

    /// <inheritdoc/>
    public override string ToString() => $"{Text}\n{string.Join('\n', Problems)}";

    private static bool ContainsAll(ReportedProblem problem, string[] keywords) =>
        keywords.All(keyword => problem.Text.Contains(keyword, StringComparison.OrdinalIgnoreCase));

    private static string GetText(JsonElement element, string name) => element.GetProperty(name).GetString() ?? "";
}
