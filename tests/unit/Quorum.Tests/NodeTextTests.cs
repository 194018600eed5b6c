using Membership.Links;

namespace Membership.Quorum.Tests;

/// <summary>Messages keep node ids as references, so names are substituted without searching the text.</summary>
public class NodeTextTests
{
    private static readonly NodeId[] Ids = [new(1), new(2), new(3)];

    [Fact]
    public void Only_references_are_replaced_and_text_that_looks_like_one_is_kept()
    {
        var quoted = "node 1 is a bad name";
        NodeText message = $"the file of node {Ids[1]} has {3} errors: {quoted}";

        Assert.Equal("the file of node n2 has 3 errors: node 1 is a bad name", message.Format(static id => $"n{id}"));
        Assert.Equal("the file of node 2 has 3 errors: node 1 is a bad name", message.ToString());
    }

    [Fact]
    public void References_survive_nesting_and_a_node_without_a_name_keeps_its_id()
    {
        NodeText message = $"{NodeText.FromNodeList(Ids)} are missing; {NodeText.FromNodeList([Ids[0]])} decides";

        Assert.Equal("nodes n1, 2 and n3 are missing; node n1 decides", message.Format(static id => id == Ids[1] ? null : $"n{id}"));
    }

    [Fact]
    public void Empty_string_is_the_empty_message()
    {
        NodeText message = "";

        Assert.True(message.IsEmpty);
        Assert.Equal(NodeText.Empty, message);
    }
}
