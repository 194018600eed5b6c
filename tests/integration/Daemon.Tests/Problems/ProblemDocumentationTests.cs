using System.Text.RegularExpressions;
using Membership.Daemon.Problems;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Checks that docs/reference/problems.md matches the problem kinds in the code.</summary>
public sealed partial class ProblemDocumentationTests
{
    [Fact]
    public void Documentation_has_a_row_for_each_problem_kind_with_its_levels()
    {
        var rows = Row()
            .Matches(File.ReadAllText(Path.Combine(FindRepositoryRoot(), "docs/reference/problems.md")))
            .Select(static row => (row.Groups[1].Value, row.Groups[2].Value, row.Groups[3].Value));

        Assert.Equal(
            ProblemKind.All.Select(static kind => (kind.Name, kind.Name, string.Join(", ", kind.Levels).ToLowerInvariant())).Order(),
            rows.Order());
    }

    [GeneratedRegex("^\\| <a id=\"([a-z-]+)\"></a>`([a-z-]+)` \\| ([a-z, ]+) \\| [^|]+ \\| [^|]+ \\|$", RegexOptions.Multiline)]
    private static partial Regex Row();

    private static string FindRepositoryRoot()
    {
        var folder = AppContext.BaseDirectory;
        // The tests run inside the repository.
        while (!File.Exists(Path.Combine(folder, "Membership.sln"))) folder = Path.GetDirectoryName(folder)!;
        return folder;
    }
}
