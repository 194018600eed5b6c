using Membership.Cli.Setup;
using Membership.Settings;

namespace Membership.Cli.Tests.Setup;

public sealed class ClusterFileTests
{
    [Theory]
    [InlineData(
        "nodes:\n  - { name: n1, id: 1, links: [\"a:1\"], fence: [{ agent: x }] }  # rack 1\n",
        "  - { name: n2, id: 2, links: [\"b:1\"] }\n")]
    [InlineData(
        "nodes:\r\n  - name: n1\r\n    votes: 2\r\n    id: 1\r\n    links: [\"a:1\"]\r\n",
        "  - name: n2\r\n    id: 2\r\n    links: [\"b:1\"]\r\n")]
    public void New_node_starts_without_votes_and_without_the_fence_device_of_its_neighbor(string before, string added)
    {
        var file = new ClusterFile("/m.yaml", before).WithNode("n2", [LinkAddress.Parse("b:1")]);

        Assert.Equal(0UL, file.FindNode("n2")?.Votes);
        Assert.Equal(before + added, file.WithVotes("n2", 1).Text);
        Assert.Equal(3UL, file.WithVotes("n2", 3).FindNode("n2")?.Votes);
    }

    [Theory]
    [InlineData("", "quorum: { mode: majority, witness: NEW }\n")]
    [InlineData("quorum: {}\n", "quorum: { witness: NEW }\n")]
    [InlineData("quorum:\n  mode: majority  # why\n", "quorum:\n  mode: majority  # why\n  witness: NEW\n")]
    [InlineData(
        "quorum:\n  witness:\n    address: old:1\n    ca_file: a  # CA\n    certificate_file: b\n    key_file: c\n    timeout: 5s\n",
        "quorum:\n  witness:\n    address: \"w:1\"\n    timeout: 5s\n    key_id: 2\n    fingerprint: \"ab\"\n")]
    public void Witness_is_added_or_replaced_in_each_layout(string before, string after)
    {
        const string Nodes = "nodes:\n  - { name: n1, id: 1, links: [\"a:1\"] }\n";
        const string Witness = "{ algorithm: ffsplit, address: \"w:1\", key_id: 2, fingerprint: \"ab\" }";

        var file = new ClusterFile("/m.yaml", Nodes + before).WithWitness(LinkAddress.Parse("w:1"), "ab", 2);

        Assert.Equal(Nodes + after.Replace("NEW", Witness, StringComparison.Ordinal), file.Text);
        Assert.Equal(file.Text, file.WithWitness(LinkAddress.Parse("w:1"), "ab", 2).Text);
    }
}
