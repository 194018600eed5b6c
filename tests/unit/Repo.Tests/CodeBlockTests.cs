using System.Text.RegularExpressions;
using Membership.Manual;
using Xunit;

namespace Membership.Repo.Tests;

/// <summary>Checks that readers see everything that the tests take from a code block.</summary>
public partial class CodeBlockTests
{
    [Theory]
    [MemberData(nameof(DocumentationTests.Documents), MemberType = typeof(DocumentationTests))]
    public void Fences_have_only_a_language_which_is_not_Mermaid(string path) =>
        Assert.DoesNotMatch(LabelledOrMermaidFence(), Repository.Read(path));

    [Theory]
    [MemberData(nameof(DocumentationTests.Documents), MemberType = typeof(DocumentationTests))]
    public void First_comment_lines_are_well_formed(string path) =>
        Assert.Null(Record.Exception(() => ManualPage.Parse(Repository.Read(path))));

    [Theory]
    [InlineData("# On n3, n1 and n2", "n3 n1 n2", null, false)]
    [InlineData("# On alpha, repeat until it succeeds", "alpha", null, true)]
    [InlineData("# On n1 and n2, file /etc/a.conf", "n1 n2", "/etc/a.conf", false)]
    [InlineData("<!-- File /etc/a.xml -->", "", "/etc/a.xml", false)]
    [InlineData("# On any node", "", null, false)]
    public void First_comment_line_says_where_a_block_goes(string label, string hosts, string? file, bool isRepeated)
    {
        var block = Assert.Single(ManualPage.Parse($"## Step\n```sh\n{label}\ntrue\n```\n"));

        Assert.Equal((hosts, file, isRepeated), (string.Join(' ', block.Hosts), block.File, block.IsRepeated));
        Assert.Equal(("Step", 4, "true\n", false), (block.Section, block.Line, block.Text, block.IsUnlabelled));
    }

    [Fact]
    public void Hosts_without_a_separator_are_rejected() =>
        Assert.Throws<FormatException>(static () => ManualPage.Parse("```sh\n# On n1 n2\ntrue\n```\n"));

    // Neither GitHub nor the site shows the words after the language, and the site would show the source of a Mermaid diagram.
    [GeneratedRegex(@"(?m)^[ >]*```+(mermaid|\S* +\S)")]
    private static partial Regex LabelledOrMermaidFence();
}
