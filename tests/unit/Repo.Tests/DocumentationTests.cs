using System.Text.RegularExpressions;
using System.Xml.Linq;
using Xunit;

namespace Membership.Repo.Tests;

/// <summary>
/// Checks that the documentation is complete, that its references resolve, and that no file contains details of a developer's machine.
/// </summary>
public partial class DocumentationTests
{
    // These name the pages of earlier releases, or of a test's own manual.
    private static readonly string[] FilesWithOtherPaths =
        ["tests/integration/Packages.Tests/Data/", "tests/integration/Site/test_site.py"];

    public static TheoryData<string> Documents => [.. Repository.TextFiles.Where(path => path.EndsWith(".md", StringComparison.Ordinal))];

    [Theory]
    [MemberData(nameof(Documents))]
    public void Relative_links_point_to_existing_files(string path)
    {
        var folder = Path.GetDirectoryName(path) ?? "";
        var broken = Link().Matches(WithoutCode(Repository.Read(path)))
            .Select(found => found.Groups["target"].Value)
            .Where(target =>
                !target.Contains("://", StringComparison.Ordinal) && !target.StartsWith('#')
                && !target.StartsWith("mailto:", StringComparison.Ordinal))
            .Select(target => target.Split('#')[0])
            .Where(target => !Repository.Exists(Path.Combine(folder, target)));

        Assert.Empty(broken);
    }

    [Theory]
    [MemberData(nameof(Documents))]
    public void Links_to_sections_name_existing_headings(string path)
    {
        var broken =
            from found in Link().Matches(WithoutCode(Repository.Read(path)))
            let parts = found.Groups["target"].Value.Split('#')
            where parts.Length == 2 && !parts[0].Contains("://", StringComparison.Ordinal)
            let page = parts[0].Length == 0 ? path : Path.Combine(Path.GetDirectoryName(path) ?? "", parts[0])
            where !ReadAnchors(page).Contains(parts[1])
            select found.Groups["target"].Value;

        Assert.Empty(broken);
    }

    [Fact]
    public void Pages_and_sections_that_other_files_name_exist()
    {
        var broken =
            from path in Repository.TextFiles
            where !FilesWithOtherPaths.Any(prefix => path.StartsWith(prefix, StringComparison.Ordinal))
            from found in PathInManual().Matches(Repository.Read(path))
            let page = $"docs/{found.Groups["path"]}"
            let anchor = found.Groups["anchor"]
            where !Repository.Exists(page) || (anchor.Success && !ReadAnchors(page).Contains(anchor.Value))
            select $"{path}: {found.Value}";

        Assert.Empty(broken);
    }

    [Theory]
    [InlineData("docs", "internals/")]
    [InlineData("docs/internals", "adr/")]
    public void Index_lists_every_page_of_its_part(string folder, string excluded)
    {
        var index = Repository.Read($"{folder}/README.md");
        var pages = Repository.Files(folder, ".md")
            .Select(path => path[(folder.Length + 1)..])
            .Where(page => page != "README.md" && !page.StartsWith(excluded, StringComparison.Ordinal));

        Assert.All(pages, page => Assert.Contains($"({page})", index, StringComparison.Ordinal));
    }

    [Fact]
    public void No_file_contains_a_developer_path_or_a_package_registry_host()
    {
        var found =
            from path in Repository.TextFiles
            from line in Repository.ReadLines(path).Select((text, index) => (text, number: index + 1))
            where LocalPathOrRegistryHost().IsMatch(line.text)
            select $"{path}:{line.number}: {line.text.Trim()}";

        Assert.Empty(found);
    }

    [Fact]
    public void Every_NuGet_dependency_is_justified_in_the_dependencies_ADR()
    {
        var reasons = Repository.Read("docs/internals/adr/0002-dependencies.md");
        var packages = XDocument.Load(Path.Combine(Repository.Root, "Directory.Packages.props"))
            // Restore fails if a PackageVersion has no Include.
            .Descendants("PackageVersion").Select(version => version.Attribute("Include")!.Value).ToList();

        Assert.NotEmpty(packages);
        Assert.All(packages, package => Assert.Matches($@"(?m)^\| `{Regex.Escape(package)}` \|.+\|", reasons));
    }

    // Names in lower case are suites of the explorer, whose own tests check that those exist.
    [Fact]
    public void Every_invariant_names_tests_that_exist()
    {
        var (inTests, inSources) = (ListDeclaredNames("tests"), ListDeclaredNames("src"));
        var rows = (
            from line in Repository.ReadLines("docs/internals/protocol/invariants.md")
            let row = InvariantOrGuaranteeRow().Match(line)
            where row.Success
            let names = InlineCode().Matches(row.Groups["tests"].Value).Select(static found => found.Value.Trim('`'))
            select (Id: row.Groups["id"].Value, Names: names.Where(static name => char.IsUpper(name[0])).ToList())).ToList();

        Assert.Contains(rows, static row => row.Id == "I41");
        Assert.Empty(rows.Where(row => !row.Names.Any(inTests.Contains)).Select(static row => row.Id));
        Assert.Empty(rows.SelectMany(static row => row.Names).Except(inTests).Except(inSources));
    }

    [Fact]
    public void Every_source_project_has_a_readme() =>
        Assert.All(Repository.SourceProjects, static folder => Assert.True(Repository.Exists($"{folder}/README.md"), folder));

    [Fact]
    public void Map_of_the_sources_links_every_project()
    {
        var map = Repository.Read("src/README.md");

        Assert.All(Repository.SourceProjects, folder => Assert.Contains($"({folder["src/".Length..]})", map, StringComparison.Ordinal));
    }

    private static HashSet<string> ListDeclaredNames(string folder) =>
        [.. from path in Repository.Files(folder, ".cs")
            from Match found in TypeOrTestDeclaration().Matches(Repository.Read(path))
            select found.Groups["name"].Value];

    [GeneratedRegex(@"\b(class|record|void|Task) (?<name>\w+)")]
    private static partial Regex TypeOrTestDeclaration();

    [GeneratedRegex(@"^\| ((?<id>I\d+) \|.*\|(?<tests>[^|]*)|(?<id>[A-Z][A-Za-z ]+) \| (?<tests>`[^|]*))\|$")]
    private static partial Regex InvariantOrGuaranteeRow();

    private static IEnumerable<string> ReadAnchors(string page)
    {
        var text = CodeBlock().Replace(Repository.Read(page), "");
        var headings =
            from line in text.Split('\n')
            where line.StartsWith('#')
            let heading = line.TrimStart('#', ' ').ToLowerInvariant().Replace(' ', '-')
            select string.Concat(heading.Where(static letter => char.IsLetterOrDigit(letter) || letter is '-' or '_'));
        return headings.Concat(ExplicitAnchor().Matches(text).Select(static found => found.Groups[1].Value));
    }

    // A path from the repository's root, or one within docs as the tests give it. The pages of the built site do not count.
    [GeneratedRegex(
        @"(\bdocs/|(?<=""|type_page )(?=(guide|recipes|migration|reference)/))"
        + @"(?<path>(?>[\w/-]+(\.\w+)?))(?<!\.html)(#(?<anchor>[\w-]+))?")]
    private static partial Regex PathInManual();

    [GeneratedRegex("<a id=\"([^\"]+)\">")]
    private static partial Regex ExplicitAnchor();

    private static string WithoutCode(string markdown) => InlineCode().Replace(CodeBlock().Replace(markdown, ""), "");

    [GeneratedRegex(@"\]\((?<target>[^)\s]+)\)")]
    private static partial Regex Link();

    [GeneratedRegex(@"(?ms)^\s*```.*?^\s*```")]
    private static partial Regex CodeBlock();

    [GeneratedRegex("`[^`\n]*`")]
    private static partial Regex InlineCode();

    // One letter of each word is in a character class, so that the pattern does not match this file.
    [GeneratedRegex(
        @"(?<![\w.}])/([w]ork|[r]oot|[h]ome)/\w|[n]uget\.org|[n]pmjs\.(org|com)|[p]ypi\.org|[p]ythonhosted\.org|proxy\.[g]olang\.org|[c]rates\.io|[d]eb\.debian\.org")]
    private static partial Regex LocalPathOrRegistryHost();
}
