using System.Text.Json;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>A problem as <c>mbr status --json</c> has it.</summary>
internal sealed record Problem(string Id, string Level, string Text, string Command, string On);

/// <summary>What an operator sees who types <c>mbr status</c>, and the same for scripts.</summary>
/// <param name="Text">The screen.</param>
/// <param name="State">healthy, degraded or no-quorum; empty where no daemon answers.</param>
/// <param name="Problems">What is wrong.</param>
internal sealed record FirstScreen(string Text, string State, IReadOnlyList<Problem> Problems)
{
    /// <summary>Reads it on a machine.</summary>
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

    /// <summary>The problem whose sentence has all these words, and is on the screen with its command; null: there is none.</summary>
    public Problem? Naming(string[] words) => Problems.FirstOrDefault(problem => Has(problem, words) && Text.Contains(problem.Text, StringComparison.Ordinal) && Text.Contains(problem.Command, StringComparison.Ordinal));

    /// <summary>A problem has these words, on the screen or only for scripts.</summary>
    public bool Says(string[] words) => Problems.Any(problem => Has(problem, words));

    /// <inheritdoc/>
    public override string ToString() => $"{Text}\n{string.Join('\n', Problems)}";

    private static bool Has(Problem problem, string[] words) => words.All(word => problem.Text.Contains(word, StringComparison.OrdinalIgnoreCase));

    private static string Word(JsonElement of, string name) => of.GetProperty(name).GetString() ?? "";
}
