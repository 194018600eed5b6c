using System.Net;
using Membership.Changes;
using Membership.Changes.Editing;

namespace Membership.Cli.Tests;

/// <summary>
/// Tests editing of hand-written node lists. A new node is formatted like the existing nodes, and no other character changes.
/// </summary>
public class NodeListTests
{
    private const string Header = "# by hand\ncluster: web   # ours\nkey_file: 'web.key'\n";

    private static NodeListEntry Node(string name, uint id, params string[] links) =>
        new(name, id, [.. links.Select(IPEndPoint.Parse)], null);

    private static string Add(string text, NodeListEntry node) => new NodeList("m.yaml", text).With(node).Text;

    private static string Remove(string text, string name)
    {
        var list = new NodeList("m.yaml", text);
        return list.Without(list.Nodes.Single(node => node.Name == name)).Text;
    }

    /// <summary>YAML layouts of a node list. The text between the two § marks is what adding a third node must insert.</summary>
    public static TheoryData<string> Layouts =>
    [
        "nodes:\n  - { name: \"n1\", id: 1, links: [\"10.0.0.1:5405\"] }\n  - { name: \"n2\", id: 2, links: [\"10.0.0.2:5405\"] }\n"
        + "§  - { name: \"n3\", id: 3, links: [\"10.0.0.3:5405\"] }\n§",
        "nodes:\n- {id: 1, name: n1, links: ['10.0.0.1:5405']}\n- {id: 2, name: n2, links: ['10.0.0.2:5405']}   # rack 2\n"
        + "§- {id: 3, name: n3, links: ['10.0.0.3:5405']}\n§# behind\ntiming: lan\n",
        "nodes:\n  - name: n1\n    id: 1\n    links: [10.0.0.1:5405]\n\n  - name: n2   # the old one\n    # moved in May\n    id: 2\n"
        + "    links: [10.0.0.2:5405]   # cable 7\n§\n  - name: n3\n    id: 3\n    links: [10.0.0.3:5405]\n§\n# behind\ntiming: lan\n",
        "nodes:\n  -\n    name: n1\n    id: 1\n    links:\n      - \"10.0.0.1:5405\"\n  - # the second\n    name: n2\n    id: 2\n"
        + "    links:\n      - \"10.0.0.2:5405\"\n§  -\n    name: n3\n    id: 3\n    links:\n      - \"10.0.0.3:5405\"\n§",
        "timing: { token: 1s }\nnodes:\n  -   links:\n      - 10.0.0.1:5405\n      name:  n1\n      id:    1\n  -   links:\n"
        + "      - 10.0.0.2:5405\n      name:  n2\n      id:    2\n§  -   links:\n      - 10.0.0.3:5405\n      name:  n3\n      id:    3\n"
        + "§quorum: { mode: majority }\n",
        "nodes: [ { name: n1, id: 1, links: ['10.0.0.1:5405'] }, { name: n2, id: 2, links: ['10.0.0.2:5405'] }§, { name: n3, id: 3, links: "
        + "['10.0.0.3:5405'] }§ ]   # all\n",
        "nodes: [\n  { name: n1, id: 1, links: ['10.0.0.1:5405'] }, # rack 1\n  { name: n2, id: 2, links: ['10.0.0.2:5405'] }, # rack 2\n"
        + "§  { name: n3, id: 3, links: ['10.0.0.3:5405'] },\n§]\n",
    ];

    [Theory]
    [MemberData(nameof(Layouts))]
    public void New_node_copies_the_last_node_layout_and_removing_and_adding_it_again_restores_the_text(string layout)
    {
        foreach (var newLine in (string[])["\n", "\r\n"])
        {
            var parts = (Header + layout).Replace("\n", newLine, StringComparison.Ordinal).Split('§');
            var (before, after) = (parts[0] + parts[2], string.Concat(parts));

            var added = Add(before, Node("n3", 3, "10.0.0.3:5405"));
            var removed = Remove(added, "n3");

            Assert.Equal(after, added);
            Assert.Equal(
                added, new NodeList("", removed) is var remaining && remaining.Nodes.Count == 2 ? AddAgain(remaining) : null);
        }

        static string AddAgain(NodeList text) => text.With(Node("n3", text.ChooseId("n3"), "10.0.0.3:5405")).Text;
    }

    [Fact]
    public void JSON_file_remains_valid_JSON_after_an_edit()
    {
        const string TwoNodes = """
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

        var three = Add(TwoNodes, Node("n3", 3, "10.0.0.3:5405") with { Votes = 2 });

        using var parsed = System.Text.Json.JsonDocument.Parse(three);
        Assert.Equal(
            ["n1", "n2", "n3"],
            parsed.RootElement.GetProperty("nodes").EnumerateArray().Select(static node => node.GetProperty("name").GetString()));
        Assert.Equal(2, parsed.RootElement.GetProperty("nodes")[2].GetProperty("votes").GetInt32());
        Assert.Equal(TwoNodes, Remove(three, "n3"));
        Assert.Equal(["n2", "n3"], new NodeList("", Remove(three, "n1")).Nodes.Select(static node => node.Name));
        Assert.Equal(["n1", "n3"], new NodeList("", Remove(three, "n2")).Nodes.Select(static node => node.Name));
        using var shorter = System.Text.Json.JsonDocument.Parse(Remove(three, "n2"));
    }

    [Fact]
    public void Edit_does_not_add_a_missing_final_newline()
    {
        const string TwoNodes =
            "nodes:\n  - { name: n1, id: 1, links: [\"10.0.0.1:1\"] }\n  - { name: n2, id: 2, links: [\"10.0.0.2:1\"] }";

        var three = Add(TwoNodes, Node("n3", 3, "10.0.0.3:1"));

        Assert.Equal(TwoNodes + "\n  - { name: n3, id: 3, links: [\"10.0.0.3:1\"] }", three);
        Assert.Equal(TwoNodes + "\n  # id 3 was n3: do not reuse it for another node", Remove(three, "n3"));
    }

    [Fact]
    public void Votes_are_written_if_specified_or_if_the_existing_nodes_list_them()
    {
        const string WithoutVotes = "nodes:\n  - name: n1\n    id: 1\n    links: [\"10.0.0.1:1\"]\n";
        const string WithVotes = "nodes:\n  - { name: n1, votes: 3, id: 1, links: [\"10.0.0.1:1\"] }\n";

        Assert.Equal(
            WithoutVotes + "  - name: n2\n    id: 2\n    links: [\"10.0.0.2:1\"]\n    votes: 0\n",
            Add(WithoutVotes, Node("n2", 2, "10.0.0.2:1") with { Votes = 0 }));
        Assert.Equal(
            WithVotes + "  - { name: n2, votes: 1, id: 2, links: [\"10.0.0.2:1\"] }\n", Add(WithVotes, Node("n2", 2, "10.0.0.2:1")));
        Assert.Equal(
            WithVotes.Replace("votes: 3, ", "", StringComparison.Ordinal) + "  - { name: n2, id: 2, links: [\"10.0.0.2:1\"], votes: 7 }\n",
            Add(WithVotes.Replace("votes: 3, ", "", StringComparison.Ordinal), Node("n2", 2, "10.0.0.2:1") with { Votes = 7 }));
    }

    [Fact]
    public void IPv6_addresses_are_quoted()
    {
        const string OneNode = "nodes:\n  - { name: n1, id: 1, links: [10.0.0.1:1, \"[fd00::1]:1\"] }\n";

        Assert.EndsWith(
            "links: [\"[fd00::2]:1\", \"[fd01::2]:1\"] }\n", Add(OneNode, Node("n2", 2, "[fd00::2]:1", "[fd01::2]:1")),
            StringComparison.Ordinal);
    }

    [Fact]
    public void Id_of_a_removed_node_is_reused_only_for_the_same_node()
    {
        const string ThreeNodes = "nodes:\n  - { name: n1, id: 1, links: [\"10.0.0.1:1\"] }\n  - { name: n2, id: 2, links: "
            + "[\"10.0.0.2:1\"] }\n  - { name: n3, id: 7, links: [\"10.0.0.3:1\"] }\nx: 1\n";

        var two = Remove(ThreeNodes, "n3");
        var list = new NodeList("", two);

        Assert.Equal((8U, 7U), (list.ChooseId("n4"), list.ChooseId("n3")));
        Assert.Equal(10U, new NodeList("", two) { HighestKnownId = 9 }.ChooseId("n4"));
        Assert.Equal(ThreeNodes, Add(two, Node("n3", 7, "10.0.0.3:1")));
        Assert.Equal(ThreeNodes, Add(Remove(ThreeNodes, "n1"), Node("n1", 1, "10.0.0.1:1")));
    }

    [Fact]
    public void Non_ASCII_characters_and_quoted_hash_signs_do_not_shift_the_insertion_point()
    {
        const string Text = "cluster: \"w#b 😀 é\"\nnodes:\n  - { name: \"n1\", id: 1, links: [\"10.0.0.1:1\"] }  # 😀 - {\nx: '# no'\n";

        Assert.Equal(
            Text.Replace("x:", "  - { name: \"n2\", id: 2, links: [\"10.0.0.2:1\"] }\nx:", StringComparison.Ordinal),
            Add(Text, Node("n2", 2, "10.0.0.2:1")));
    }

    [Theory]
    [InlineData("nodes: [", "line")]
    [InlineData("cluster: web\n", "it has no list of nodes")]
    [InlineData("", "line 1 is not valid YAML")]
    [InlineData("- a\n", "its top level is not a YAML mapping")]
    [InlineData("nodes: []\n", "its list of nodes is empty")]
    [InlineData("nodes:\n  - n1\n", "line 2 is not a node")]
    [InlineData("a: &x 1\nb: *x\nnodes:\n  - { name: n1, id: 1, links: [] }\n", "line 2 is not valid YAML")]
    public void File_that_cannot_be_edited_is_rejected_with_the_reason(string text, string problem)
    {
        var error = Assert.Throws<ChangeException>(() => Add(text, Node("n2", 2, "10.0.0.2:1")));

        Assert.Equal(ChangeError.CannotEdit, error.Error);
        Assert.Contains(problem, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_only_node_cannot_be_removed() =>
        Assert.Contains(
            "n1 is its only node",
            Assert.Throws<ChangeException>(() => Remove("nodes: [{ name: n1, id: 1, links: [\"10.0.0.1:1\"] }]", "n1")).Message,
            StringComparison.Ordinal);
}
