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

    // The programs under Data are unchanged copies from an earlier release.
    [Fact]
    public void Lines_fit_in_140_columns_apart_from_string_literals()
    {
        var tooWide =
            from path in Files
            where !path.Contains("/Data/", StringComparison.Ordinal)
            from line in FindWideLines(Repository.Read(path))
            select $"{path}:{line}";

        // Assert.Empty would show only the first few.
        var lines = string.Join('\n', tooWide);
        Assert.True(lines.Length == 0, lines);
    }

    [Theory]
    [InlineData("var x = @;", true)]
    [InlineData("// @", true)]
    [InlineData("Run(); // \"@\"", true)]
    [InlineData("Run(\"short\", @);", true)]
    [InlineData("Run(\"@\");", false)]
    [InlineData("Run($\"{x} @\");", false)]
    [InlineData("Run($\"{(x ? \"@\" : \"\")}\");", false)]
    [InlineData("Run($\"{(x ? \"a\" : \"b\")}\", @);", true)]
    public void Width_check_counts_code_and_comments_but_not_string_literals(string line, bool isTooWide) =>
        Assert.Equal(isTooWide, FindWideLines(line.Replace("@", new string('x', ColumnsMax), StringComparison.Ordinal)).Any());

    [Fact]
    public void Using_directives_are_sorted_with_System_namespaces_first() =>
        Assert.All(Files, path => Assert.True(AreUsingsSorted(Repository.Read(path)), path));

    [Fact]
    public void Member_access_is_not_qualified_with_this() =>
        Assert.All(Files, path => Assert.False(ThisQualifier().IsMatch(CSharpText.BlankCommentsAndLiterals(Repository.Read(path))), path));

    [Fact]
    public void Files_have_Unix_line_endings_and_no_byte_order_mark() =>
        Assert.All(Files, path => Assert.True(HasUnixLineEndingsAndNoBom(File.ReadAllBytes(Path.Combine(Repository.Root, path))), path));

    [Theory]
    [InlineData("\uFEFFclass A;\n")]
    [InlineData("class A;\r\n")]
    [InlineData("class A;")]
    public void Encoding_check_detects_a_byte_order_mark_CRLF_and_a_missing_final_newline(string text) =>
        Assert.False(HasUnixLineEndingsAndNoBom(Encoding.UTF8.GetBytes(text)));

    [Theory]
    [InlineData("using System.Text;\nusing System.Globalization;\n")]
    [InlineData("using Membership.Links;\nusing System.Text;\n")]
    public void Sort_check_detects_unsorted_using_directives(string text) => Assert.False(AreUsingsSorted(text));

    private static IEnumerable<int> FindWideLines(string source) =>
        CSharpText.WithoutLiterals(source)
            .Split('\n')
            .Index()
            .Where(static line => line.Item.Length > ColumnsMax)
            .Select(static line => line.Index + 1);

    private static bool HasUnixLineEndingsAndNoBom(ReadOnlySpan<byte> file) =>
        !file.StartsWith(Encoding.UTF8.Preamble) && !file.Contains((byte)'\r') && file is [] or [.., (byte)'\n'];

    private static bool AreUsingsSorted(string text)
    {
        var names = UsingDirective().Matches(text).Select(match => match.Groups["name"].Value).ToArray();
        return names.SequenceEqual(
            names.OrderBy(name => name != "System" && !name.StartsWith("System.", StringComparison.Ordinal))
                .ThenBy(name => name, StringComparer.OrdinalIgnoreCase));
    }

    /// <summary>Matches ordinary using directives. Aliases and static directives follow those and are not matched.</summary>
    [GeneratedRegex(@"^using (?<name>[\w.]+);", RegexOptions.Multiline)]
    private static partial Regex UsingDirective();

    [GeneratedRegex(@"\bthis\.[_\w]+")]
    private static partial Regex ThisQualifier();
}
