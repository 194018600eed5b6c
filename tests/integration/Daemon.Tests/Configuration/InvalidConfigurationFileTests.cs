using System.Text;
using Membership.Configuration;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Checks that each invalid configuration in wrong-files.txt is rejected with exactly the error lines listed there.</summary>
public sealed class InvalidConfigurationFileTests
{
    private const string ValidNodes =
        "nodes:\n  - { name: n1, id: 1, links: [\"10.0.0.1:5405\"] }\n  - { name: n2, id: 2, links: [\"10.0.0.2:5405\"] }\n";

    private static readonly string DataFile = Path.Combine(AppContext.BaseDirectory, "Configuration", "wrong-files.txt");

    public static TheoryData<string> Titles => [.. LoadCases().Select(c => c.Title)];

    [Theory]
    [MemberData(nameof(Titles))]
    public void Invalid_file_is_rejected_with_location_value_limit_and_remedy(string title)
    {
        var testCase = LoadCases().Single(c => c.Title == title);

        var errors = GetErrorLines(testCase);

        Assert.Equal(testCase.Expected, errors);
        Assert.NotEmpty(errors);
    }

    [Fact]
    public void Data_file_has_at_least_40_cases_with_unique_titles()
    {
        var cases = LoadCases();
        if (Environment.GetEnvironmentVariable("REWRITE") == "1") RegenerateDataFile(cases);

        Assert.True(cases.Count >= 40, $"only {cases.Count} invalid configuration files");
        Assert.Equal(cases.Count, cases.Select(c => c.Title).Distinct().Count());
    }

    private static List<string> GetErrorLines(Case testCase)
    {
        var bytes = Encoding.UTF8.GetBytes(testCase.File.Replace("@GOOD\n", ValidNodes, StringComparison.Ordinal));
        var result = ConfigurationReader.Read("m.yaml", bytes, self: null);
        Assert.Null(result.Configuration);
        return [.. result.Errors.Select(m => m.ToString())];
    }

    private static List<Case> LoadCases()
    {
        List<Case> cases = [];
        foreach (var part in File.ReadAllText(DataFile).Split("=== ")[1..])
        {
            var title = part[..part.IndexOf('\n')];
            var halves = part[(title.Length + 1)..].Split("----\n");
            cases.Add(
                new Case(title, halves[0], halves.Length > 1 ? [.. halves[1].Split('\n', StringSplitOptions.RemoveEmptyEntries)] : []));
        }
        return cases;
    }

    private static void RegenerateDataFile(List<Case> cases)
    {
        var text = new StringBuilder(File.ReadAllText(DataFile).Split("=== ")[0]);
        foreach (var testCase in cases)
            text.Append($"=== {testCase.Title}\n{testCase.File}----\n{string.Join('\n', GetErrorLines(testCase))}\n");
        File.WriteAllText(Path.Combine(SourceFolder(), "wrong-files.txt"), text.ToString());
    }

    private static string SourceFolder([System.Runtime.CompilerServices.CallerFilePath] string file = "") => Path.GetDirectoryName(file)!;

    private sealed record Case(string Title, string File, IReadOnlyList<string> Expected);
}
