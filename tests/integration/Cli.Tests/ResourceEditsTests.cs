using Membership.Changes;
using Membership.Changes.Editing;

namespace Membership.Cli.Tests;

/// <summary>The text edits of <c>resource add</c> and <c>resource remove</c>. In the examples, NEW stands for the resource b.</summary>
public sealed class ResourceEditsTests
{
    private static readonly string[] LineEndings = ["\n", "\r\n"];

    [Theory]
    [InlineData("# top\nx: 1 # end", "# top\nx: 1 # end\nresources:\n  - NEW\n")]
    [InlineData("resources: [] # none\nx: 1\n", "resources: # none\n  - NEW\nx: 1\n")]
    [InlineData("resources:\nx: 1\n", "resources:\n  - NEW\nx: 1\n")]
    [InlineData("resources:\n- name: a # a\n\n# x\nx: 1\n", "resources:\n- name: a # a\n- NEW\n\n# x\nx: 1\n")]
    [InlineData("resources:\n   -\n     v: |\n      - t\nx: 1\n", "resources:\n   -\n     v: |\n      - t\n   - NEW\nx: 1\n")]
    [InlineData("resources: [{ name: a }] # a\n", "resources: [{ name: a }, NEW] # a\n")]
    [InlineData("resources: [\n  { name: a },\n ]\n", "resources: [\n  { name: a },\n  NEW,\n ]\n")]
    [InlineData("{\n  \"x\": 1\n}", "{\n  \"x\": 1,\n  \"resources\": [{ \"name\": \"b\", \"type\": \"ip\" }]\n}")]
    public void Added_resource_leaves_the_other_text_unchanged(string before, string after) =>
        AssertEdit(before, after, static editor => editor.WithResource(ResourceDefinition.Parse("b", "ip", [])));

    [Theory]
    [InlineData("resources: # all\n  # above\n  - NEW # own\nx: 1\n", "resources: [] # all\n  # above\nx: 1\n")]
    [InlineData("resources:\n- name: b\n  only:\n  - n1\n# a\n- name: a\n", "resources:\n# a\n- name: a\n")]
    [InlineData("resources:\n  - name: a\n  - NEW", "resources:\n  - name: a\n")]
    [InlineData("resources: [NEW]\n", "resources: []\n")]
    [InlineData("resources: [{ name: a }, NEW, { name: c }]\n", "resources: [{ name: a }, { name: c }]\n")]
    [InlineData("resources: [\n  { name: a }, # a, b\n  NEW\n ]\n", "resources: [\n  { name: a } # a, b\n ]\n")]
    public void Removed_resource_leaves_the_other_text_unchanged(string before, string after) =>
        AssertEdit(before, after, static editor => editor.WithoutResource("b"));

    [Fact]
    public void Unknown_resource_and_unsupported_layout_are_errors()
    {
        var (editor, added) = (new YamlEditor("f", "resources: 1\n"), ResourceDefinition.Parse("b", "ip", []));

        Assert.Equal(ChangeError.NoSuchResource, Assert.Throws<ChangeException>(() => editor.WithoutResource("b")).Error);
        Assert.Equal(ChangeError.CannotEdit, Assert.Throws<ChangeException>(() => editor.WithResource(added)).Error);
    }

    [Fact]
    public void Resource_that_is_present_with_the_same_settings_is_not_added_again()
    {
        var editor = new YamlEditor("f", "resources:\n  - type: ip\n    address: '10.0.0.1/24'\n    name: b\n");

        Assert.Same(editor, editor.WithResource(ResourceDefinition.Parse("b", "ip", ["address=10.0.0.1/24"])));
    }

    [Theory]
    [InlineData("address: 10.0.0.1/24", "address=10.0.0.1/24")]
    [InlineData("health: { tcp: \"[::1]:80\", fall: 2 }, with: a", "health.tcp=[::1]:80", "with=a", "health.fall=2")]
    [InlineData("command: [/bin/x, --y=z, \"a b\"]", "command=[/bin/x, --y=z, a b]")]
    [InlineData("v: \"x }, \\\"#\\u000a\"", "v=x }, \"#\n")]
    [InlineData("a: \"\", b: \"null\", c: \"[x]\"", "a=", "b=null", "c=\"[x]\"")]
    public void Settings_are_nested_and_quoted(string expected, params string[] settings) => Assert.Equal(
        $"resources:\n  - {{ name: b, type: ip, {expected} }}\n",
        new YamlEditor("f", "resources: []\n").WithResource(ResourceDefinition.Parse("b", "ip", settings)).Text);

    [Theory]
    [InlineData("setting 2 is not of the form KEY=VALUE", "a=1", "nginx")]
    [InlineData("unknown option --dryrun", "--dryrun")]
    [InlineData("name is set twice", "name=c")]
    [InlineData("a is set twice", "a.b=1", "a=2")]
    [InlineData("the value of a is not", "a=[b, {]")]
    [InlineData("the value of a is not", "a=[b] [c]")]
    public void Malformed_setting_is_a_usage_error(string problem, params string[] settings) => Assert.Contains(
        problem, Assert.Throws<ChangeException>(() => ResourceDefinition.Parse("b", "ip", settings)).Message, StringComparison.Ordinal);

    private static void AssertEdit(string before, string after, Func<YamlEditor, YamlEditor> edit) =>
        Assert.All(LineEndings, ending => Assert.Equal(Expand(after, ending), edit(new YamlEditor("f", Expand(before, ending))).Text));

    private static string Expand(string text, string ending) =>
        text.Replace("NEW", "{ name: b, type: ip }", StringComparison.Ordinal).ReplaceLineEndings(ending);
}
