using System.Text;
using Membership.Changes;
using Membership.Changes.Editing;
using Membership.Configuration;

namespace Membership.Cli.Tests;

/// <summary>Tests the edits behind <c>resource set</c> and <c>node remove</c>, and their summaries in <c>config versions</c>.</summary>
public class YamlEditorTests
{
    private const string Pair = """
        cluster: web
        quorum:
          mode: majority
          witness: { address: "10.0.0.9:5403" }   # third site
        nodes:
          - { name: n1, id: 1, links: ["10.0.0.1:5405"] }
          - { name: n2, id: 2, links: ["10.0.0.2:5405"] }
        resources:
          - { name: a, type: consumer, prefer: n2 }
          - name: b   # ours
            type: consumer
            prefer: [n2, n1]
            health:
              tcp: "127.0.0.1:80"

        """;

    [Theory]
    [InlineData("a", "prefer=n1", "prefer: n2 }", "prefer: n1 }")]
    [InlineData("a", "health.http=http://h/", "prefer: n2 }", "prefer: n2, health: { http: \"http://h/\" } }")]
    [InlineData("b", "prefer=[n1]", "[n2, n1]", "[n1]")]
    [InlineData("b", "health.every=3s", ":80\"\n", ":80\"\n      every: 3s\n")]
    [InlineData("b", "with=a", ":80\"\n", ":80\"\n    with: a\n")]
    [InlineData("b", "health={tcp: x}", "health:\n      tcp: \"127.0.0.1:80\"", "health: { tcp: x }")]
    public void Setting_changes_no_other_character(string resource, string setting, string old, string next)
    {
        var (path, value) = ResourceDefinition.ParseSetting(setting, 0);

        Assert.Equal(Pair.Replace(old, next), new YamlEditor("f", Pair).With(["resources", resource, .. path], value).Text);
    }

    [Fact]
    public void Map_goes_with_its_last_key() => Assert.Equal(
        Pair.Replace("    health:\n      tcp: \"127.0.0.1:80\"\n", ""),
        new YamlEditor("f", Pair).With(["resources", "b", "health", "tcp"], null).Text);

    [Fact]
    public void Removing_a_node_of_a_pair_removes_the_witness_and_the_preferences()
    {
        var nodes = new NodeList("f", Pair);

        var after = NodeRemoval.Apply(nodes, nodes.Nodes[1]);

        Assert.Equal(
            "removed node n2; changed prefer of a; changed prefer of b; removed quorum.witness; changed secret s",
            ChangeSummary.Describe(Bundle(Pair, 1), Bundle(after, 2)));
        Assert.Contains("prefer: [n1]\n", after, StringComparison.Ordinal);

        static BundleContent Bundle(string text, byte secret) =>
            new(Encoding.UTF8.GetBytes(text), new Dictionary<string, byte[]> { ["s"] = [secret] });
    }
}
