using System.Net;
using Membership.Cli.Configuration;
using Membership.Cli.Run;

namespace Membership.Cli.Tests;

/// <summary>Tests editing of hand-written node lists. A new node is formatted like the existing nodes, and no other character changes.</summary>
public class NodeListTests
{
    private const string Head = "# by hand\ncluster: web   # ours\nkey_file: 'web.key'\n";

    private static ListedNode Node(string name, uint id, params string[] links) => new(name, id, [.. links.Select(IPEndPoint.Parse)], null);

    private static string Add(string text, ListedNode node) => new NodeListEditor("m.yaml", text).WithNode(node);

    private static string Remove(string text, string name)
    {
        var list = new NodeListEditor("m.yaml", text);
        return list.WithoutNode(list.Listed.Single(node => node.Name == name));
    }

    /// <summary>YAML layouts of a node list. The text between the two § marks is what adding a third node must insert.</summary>
    public static TheoryData<string> Layouts =>
    [
        "nodes:\n  - { name: \"n1\", id: 1, links: [\"10.0.0.1:5405\"] }\n  - { name: \"n2\", id: 2, links: [\"10.0.0.2:5405\"] }\n§  - { name: \"n3\", id: 3, links: [\"10.0.0.3:5405\"] }\n§",
        "nodes:\n- {id: 1, name: n1, links: ['10.0.0.1:5405']}\n- {id: 2, name: n2, links: ['10.0.0.2:5405']}   # rack 2\n§- {id: 3, name: n3, links: ['10.0.0.3:5405']}\n§# behind\ntiming: lan\n",
        "nodes:\n  - name: n1\n    id: 1\n    links: [10.0.0.1:5405]\n\n  - name: n2   # the old one\n    # moved in May\n    id: 2\n    links: [10.0.0.2:5405]   # cable 7\n§\n  - name: n3\n    id: 3\n    links: [10.0.0.3:5405]\n§\n# behind\ntiming: lan\n",
        "nodes:\n  -\n    name: n1\n    id: 1\n    links:\n      - \"10.0.0.1:5405\"\n  - # the second\n    name: n2\n    id: 2\n    links:\n      - \"10.0.0.2:5405\"\n§  -\n    name: n3\n    id: 3\n    links:\n      - \"10.0.0.3:5405\"\n§",
        "timing: { token: 1s }\nnodes:\n  -   links:\n      - 10.0.0.1:5405\n      name:  n1\n      id:    1\n  -   links:\n      - 10.0.0.2:5405\n      name:  n2\n      id:    2\n§  -   links:\n      - 10.0.0.3:5405\n      name:  n3\n      id:    3\n§quorum: { mode: majority }\n",
        "nodes: [ { name: n1, id: 1, links: ['10.0.0.1:5405'] }, { name: n2, id: 2, links: ['10.0.0.2:5405'] }§, { name: n3, id: 3, links: ['10.0.0.3:5405'] }§ ]   # all\n",
        "nodes: [\n  { name: n1, id: 1, links: ['10.0.0.1:5405'] }, # rack 1\n  { name: n2, id: 2, links: ['10.0.0.2:5405'] }, # rack 2\n§  { name: n3, id: 3, links: ['10.0.0.3:5405'] },\n§]\n",
    ];

    [Theory]
    [MemberData(nameof(Layouts))]
    public void A_new_node_is_written_as_the_last_one_is_and_goes_again_without_a_trace_but_its_id(string layout)
    {
        foreach (var newLine in (string[])["\n", "\r\n"])
        {
            var parts = (Head + layout).Replace("\n", newLine, StringComparison.Ordinal).Split('§');
            var (before, after) = (parts[0] + parts[2], string.Concat(parts));

            var added = Add(before, Node("n3", 3, "10.0.0.3:5405"));
            var removed = Remove(added, "n3");

            Assert.Equal(after, added);
            Assert.Equal(added, new NodeListEditor("", removed) is var left && left.Listed.Count == 2 ? AddAgain(left) : null);
        }

        static string AddAgain(NodeListEditor text) => text.WithNode(Node("n3", text.ChooseId("n3"), "10.0.0.3:5405"));
    }

    [Fact]
    public void Json_stays_json()
    {
        const string Two = """
            {
              "cluster": "web",
              "nodes": [
                {
                  "name": "n1",
                  "id": 1,
                  "links": ["10.0.0.1:5405"]
                },
                {
                  "name": "n2",
                  "id": 2,
                  "links": ["10.0.0.2:5405"]
                }
              ],
              "key_file": "web.key"
            }
            """;

        var three = Add(Two, Node("n3", 3, "10.0.0.3:5405") with { Votes = 2 });

        using var parsed = System.Text.Json.JsonDocument.Parse(three);
        Assert.Equal(["n1", "n2", "n3"], parsed.RootElement.GetProperty("nodes").EnumerateArray().Select(static node => node.GetProperty("name").GetString()));
        Assert.Equal(2, parsed.RootElement.GetProperty("nodes")[2].GetProperty("votes").GetInt32());
        Assert.Equal(Two, Remove(three, "n3"));
        Assert.Equal(["n2", "n3"], new NodeListEditor("", Remove(three, "n1")).Listed.Select(static node => node.Name));
        Assert.Equal(["n1", "n3"], new NodeListEditor("", Remove(three, "n2")).Listed.Select(static node => node.Name));
        using var shorter = System.Text.Json.JsonDocument.Parse(Remove(three, "n2"));
    }

    [Fact]
    public void A_file_without_a_last_newline_keeps_none()
    {
        const string Two = "nodes:\n  - { name: n1, id: 1, links: [\"10.0.0.1:1\"] }\n  - { name: n2, id: 2, links: [\"10.0.0.2:1\"] }";

        var three = Add(Two, Node("n3", 3, "10.0.0.3:1"));

        Assert.Equal(Two + "\n  - { name: n3, id: 3, links: [\"10.0.0.3:1\"] }", three);
        Assert.Equal(Two + "\n  # id 3 was n3: do not reuse it for another node", Remove(three, "n3"));
    }

    [Fact]
    public void Votes_are_written_where_they_are_said_or_where_the_others_have_them()
    {
        const string Without = "nodes:\n  - name: n1\n    id: 1\n    links: [\"10.0.0.1:1\"]\n";
        const string With = "nodes:\n  - { name: n1, votes: 3, id: 1, links: [\"10.0.0.1:1\"] }\n";

        Assert.Equal(Without + "  - name: n2\n    id: 2\n    links: [\"10.0.0.2:1\"]\n    votes: 0\n", Add(Without, Node("n2", 2, "10.0.0.2:1") with { Votes = 0 }));
        Assert.Equal(With + "  - { name: n2, votes: 1, id: 2, links: [\"10.0.0.2:1\"] }\n", Add(With, Node("n2", 2, "10.0.0.2:1")));
        Assert.Equal(
            With.Replace("votes: 3, ", "", StringComparison.Ordinal) + "  - { name: n2, id: 2, links: [\"10.0.0.2:1\"], votes: 7 }\n",
            Add(With.Replace("votes: 3, ", "", StringComparison.Ordinal), Node("n2", 2, "10.0.0.2:1") with { Votes = 7 }));
    }

    [Fact]
    public void An_address_that_needs_quotes_gets_them()
    {
        const string One = "nodes:\n  - { name: n1, id: 1, links: [10.0.0.1:1, \"[fd00::1]:1\"] }\n";

        Assert.EndsWith("links: [\"[fd00::2]:1\", \"[fd01::2]:1\"] }\n", Add(One, Node("n2", 2, "[fd00::2]:1", "[fd01::2]:1")), StringComparison.Ordinal);
    }

    [Fact]
    public void The_id_of_a_removed_node_goes_to_nobody_else_and_back_to_it()
    {
        const string Three = "nodes:\n  - { name: n1, id: 1, links: [\"10.0.0.1:1\"] }\n  - { name: n2, id: 2, links: [\"10.0.0.2:1\"] }\n  - { name: n3, id: 7, links: [\"10.0.0.3:1\"] }\nx: 1\n";

        var two = Remove(Three, "n3");
        var list = new NodeListEditor("", two);

        Assert.Equal((8U, 7U), (list.ChooseId("n4"), list.ChooseId("n3")));
        Assert.Equal(Three, Add(two, Node("n3", 7, "10.0.0.3:1")));
        Assert.Equal(Three, Add(Remove(Three, "n1"), Node("n1", 1, "10.0.0.1:1")));
    }

    [Fact]
    public void Signs_beyond_ascii_and_what_looks_like_a_comment_do_not_shift_the_place()
    {
        const string Text = "cluster: \"w#b 😀 é\"\nnodes:\n  - { name: \"n1\", id: 1, links: [\"10.0.0.1:1\"] }  # 😀 - {\nx: '# no'\n";

        Assert.Equal(Text.Replace("x:", "  - { name: \"n2\", id: 2, links: [\"10.0.0.2:1\"] }\nx:", StringComparison.Ordinal), Add(Text, Node("n2", 2, "10.0.0.2:1")));
    }

    [Theory]
    [InlineData("nodes: [", "line")]
    [InlineData("cluster: web\n", "it has no list of nodes")]
    [InlineData("", "line 1 is not valid YAML")]
    [InlineData("- a\n", "its top level is not a YAML mapping")]
    [InlineData("nodes: []\n", "its list of nodes is empty")]
    [InlineData("nodes:\n  - n1\n", "line 2 is not a node")]
    [InlineData("a: &x 1\nb: *x\nnodes:\n  - { name: n1, id: 1, links: [] }\n", "line 2 is not valid YAML")]
    public void What_cannot_be_changed_says_why(string text, string problem)
    {
        var error = Assert.Throws<CliException>(() => Add(text, Node("n2", 2, "10.0.0.2:1")));

        Assert.Equal(ErrorCatalogue.CannotChange, error.Entry);
        Assert.Contains(problem, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_last_node_stays() =>
        Assert.Contains("n1 is its only node", Assert.Throws<CliException>(() => Remove("nodes: [{ name: n1, id: 1, links: [\"10.0.0.1:1\"] }]", "n1")).Message, StringComparison.Ordinal);
}
