using System.Text;
using System.Text.RegularExpressions;
using Xunit;

namespace Membership.Repo.Tests;

/// <summary>Checks formatting rules that no analyzer reports during the build.</summary>
public partial class FormatTests
{
    private const int ColumnsMax = 140;

    private static readonly string[] Folders = ["src", "tests", "samples", "bench"];

    private static IEnumerable<string> Files => Folders.SelectMany(folder => Repository.Files(folder, ".cs"));

    // src/Failover is not checked yet. The programs under Data are unchanged copies from an earlier release.
    [Fact]
    public void Lines_fit_in_140_columns_apart_from_string_literals()
    {
        var tooWide =
            from path in Files
            where !path.StartsWith("src/Failover/", StringComparison.Ordinal) && !path.Contains("/Data/", StringComparison.Ordinal)
            from line in FindWideLines(Repository.Read(path))
            select $"{path}:{line}";

        Assert.Equal("", string.Join('\n', tooWide));
    }

    [Theory]
    [InlineData("var x = @;", true)]
    [InlineData("// @", true)]
    [InlineData("Run(); // \"@\"", true)]
    [InlineData("Run(\"short\", @);", true)]
    [InlineData("Run(\"@\");", false)]
    [InlineData("Run($\"{x} @\");", false)]
    public void Width_check_counts_code_and_comments_but_not_string_literals(string line, bool isTooWide) =>
        Assert.Equal(isTooWide, FindWideLines(line.Replace("@", new string('x', ColumnsMax), StringComparison.Ordinal)).Any());

    [Fact]
    public void Using_directives_are_sorted_and_those_of_System_come_first() =>
        Assert.All(Files, path => Assert.True(IsSorted(Repository.Read(path)), path));

    [Fact]
    public void Members_are_not_called_by_way_of_this() =>
        Assert.All(Files, path => Assert.False(Qualified().IsMatch(CSharpText.CodeOnly(Repository.Read(path))), path));

    [Fact]
    public void Files_have_no_byte_order_mark_and_each_line_ends_with_a_line_feed_alone() =>
        Assert.All(Files, path => Assert.True(IsPlain(File.ReadAllBytes(Path.Combine(Repository.Root, path))), path));

    [Theory]
    [InlineData("\uFEFFclass A;\n")]
    [InlineData("class A;\r\n")]
    [InlineData("class A;")]
    public void What_is_not_plain_is_seen(string text) => Assert.False(IsPlain(Encoding.UTF8.GetBytes(text)));

    [Theory]
    [InlineData("using System.Text;\nusing System.Globalization;\n")]
    [InlineData("using Membership.Links;\nusing System.Text;\n")]
    public void What_is_not_sorted_is_seen(string text) => Assert.False(IsSorted(text));

    private static IEnumerable<int> FindWideLines(string source) =>
        CSharpText.WithoutLiterals(source).Split('\n').Index().Where(static line => line.Item.Length > ColumnsMax).Select(static line => line.Index + 1);

    private static bool IsPlain(ReadOnlySpan<byte> file) => !file.StartsWith(Encoding.UTF8.Preamble) && !file.Contains((byte)'\r') && file is [] or [.., (byte)'\n'];

    private static bool IsSorted(string text)
    {
        var names = Using().Matches(text).Select(match => match.Groups["name"].Value).ToArray();
        return names.SequenceEqual(names.OrderBy(name => name != "System" && !name.StartsWith("System.", StringComparison.Ordinal)).ThenBy(name => name, StringComparer.OrdinalIgnoreCase));
    }

    /// <summary>Matches ordinary using directives. Aliases and static directives follow those and are not matched.</summary>
    [GeneratedRegex(@"^using (?<name>[\w.]+);", RegexOptions.Multiline)]
    private static partial Regex Using();

    [GeneratedRegex(@"\bthis\.[_\w]+")]
    private static partial Regex Qualified();
}
