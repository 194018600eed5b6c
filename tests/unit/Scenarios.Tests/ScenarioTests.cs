using System.Runtime.CompilerServices;
using Xunit;

namespace Membership.Scenarios.Tests;

/// <summary>
/// Runs every file in tests/unit/Scenarios.Tests/scenarios. REWRITE=1 writes the actual output into the files. Commit a rewritten file only
/// if you can explain each line.
/// </summary>
public class ScenarioTests
{
    public static TheoryData<string> Names =>
        new(Directory.GetFiles(Folder(), "*.txt").Select(path => Path.GetFileNameWithoutExtension(path)).Order());

    [Theory]
    [MemberData(nameof(Names))]
    public void Scenario_produces_its_expected_output(string name)
    {
        var path = Path.Combine(Folder(), name + ".txt");
        var scenario = ScenarioFile.Parse(File.ReadAllText(path));
        var runner = new ScenarioRunner();

        List<IReadOnlyList<string>> outputs = [.. scenario.Blocks.Select(runner.Run)];

        Assert.Empty(runner.Finish());
        if (Environment.GetEnvironmentVariable("REWRITE") == "1") File.WriteAllText(path, scenario.FormatWithActualOutput(outputs));
        else Assert.Equal(File.ReadAllText(path), scenario.FormatWithActualOutput(outputs));
    }

    private static string Folder([CallerFilePath] string here = "") => Path.Combine(Path.GetDirectoryName(here)!, "scenarios");
}
