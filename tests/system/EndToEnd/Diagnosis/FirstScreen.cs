using System.Text.Json;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>A problem as reported by <c>mbr status --json</c>.</summary>
internal sealed record Problem(string Id, string Level, string Text, string Command, string On);

/// <summary>The output of <c>mbr status</c> on one host, both as text for operators and as parsed JSON.</summary>
/// <param name="Text">The human-readable output.</param>
/// <param name="State">The cluster state: healthy, degraded or no-quorum. Empty if the daemon does not respond.</param>
/// <param name="Problems">The problems in the JSON output.</param>
internal sealed record FirstScreen(string Text, string State, IReadOnlyList<Problem> Problems)
{
    /// <summary>Runs <c>mbr status</c> and <c>mbr status --json</c> on a host.</summary>
    public static FirstScreen Of(BootedMachines machines, string machine)
    {
        var (_, text, error) = machines.Execute(machine, "mbr status");
        var (_, answer, _) = machines.Execute(machine, "mbr status --json");
        if (answer.Length == 0) return new FirstScreen(text + error, "", []);
        using var json = JsonDocument.Parse(answer);
        var problems = json.RootElement.GetProperty("problems").EnumerateArray()
            .Select(static problem => new Problem(Word(problem, "id"), Word(problem, "level"), Word(problem, "text"), Word(problem, "command"), Word(problem, "on")));
        return new FirstScreen(text + error, Word(json.RootElement, "state"), [.. problems]);
    }

    /// <summary>Returns the first problem that contains all keywords and appears in the text output with its command, or null if there is none.</summary>
    public Problem? Naming(string[] words) => Problems.FirstOrDefault(problem => Has(problem, words) && Text.Contains(problem.Text, StringComparison.Ordinal) && Text.Contains(problem.Command, StringComparison.Ordinal));

    /// <summary>Returns true if any problem contains all keywords, even if it appears only in the JSON output.</summary>
    public bool Says(string[] words) => Problems.Any(problem => Has(problem, words));

    /// <inheritdoc/>
    public override string ToString() => $"{Text}\n{string.Join('\n', Problems)}";

    private static bool Has(Problem problem, string[] words) => words.All(word => problem.Text.Contains(word, StringComparison.OrdinalIgnoreCase));

    private static string Word(JsonElement of, string name) => of.GetProperty(name).GetString() ?? "";
}
