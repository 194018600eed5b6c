using System.Runtime.CompilerServices;

namespace Membership.KeeperScenarios;

/// <summary>One keeper scenario from <c>scenarios.txt</c>, which both the real and the simulated keeper must pass.</summary>
/// <param name="Name">The guarantee that the scenario demonstrates.</param>
/// <param name="Steps">The actions and the expected results, in order.</param>
public sealed record KeeperScenario(string Name, IReadOnlyList<string> Steps)
{
    public static IReadOnlyList<KeeperScenario> All { get; } = [.. Read()];

    public static KeeperScenario Find(string name) => All.Single(scenario => scenario.Name == name);

    private static IEnumerable<KeeperScenario> Read([CallerFilePath] string sourcePath = "")
    {
        // scenarios.txt is in the same folder as this source file.
        var lines = File.ReadLines(Path.Combine(Path.GetDirectoryName(sourcePath)!, "scenarios.txt"))
            .Where(static line => line.Length > 0 && line[0] != '#')
            .ToList();
        for (var first = 0; first < lines.Count;)
        {
            var steps = lines.Skip(first + 1).TakeWhile(static line => line[0] == ' ').Select(static line => line.Trim()).ToList();
            yield return new KeeperScenario(lines[first], steps);
            first += steps.Count + 1;
        }
    }
}
