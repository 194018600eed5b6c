using System.Text;
using Membership.Changes;
using Membership.Configuration;

namespace Membership.Cli.Tests;

/// <summary>Tests how a draft keeps the witness, and which changes count as weakening the cluster.</summary>
public sealed class DraftFileTests
{
    private const string Installed = "/etc/membership/membership.yaml";
    private const string Fence = ", fence: { agent: fence_ipmilan, ip: 10.0.9.1 }", Watchdog = ", watchdog: { device: /dev/watchdog }";

    private static readonly string Witness =
        $"quorum:\n  witness:\n    address: 10.0.0.9:5403\n    algorithm: ffsplit\n    key_id: 1\n    fingerprint: \"{1:d64}\"\n";

    [Theory]
    [InlineData("")]
    [InlineData("quorum: { mode: majority }\n")]
    [InlineData("quorum:\n  wait_for_all: true\ntiming: wan\n")]
    public void Draft_without_a_witness_gets_the_installed_one(string settings)
    {
        var draft = new DraftFile("draft.yaml", CreateFile(2, settings));

        var kept = draft.WithWitnessOf(Installed, Encoding.UTF8.GetString(CreateFile(2, Witness)));

        Assert.Empty(ConfigurationCheck.FindContentErrors(Installed, kept.Content));
        Assert.Empty(Redundancy.ListWeakenings(CreateFile(2, Witness), kept.Content, []));
    }

    [Theory]
    [InlineData("quorum: { witness: { address: \"10.0.0.8:5403\", algorithm: ffsplit } }\n")]
    [InlineData("quorum:\n  mode: majority\ntimng: wan\n")]
    [InlineData("resources: [\n")]
    public void Draft_with_its_own_witness_or_with_errors_stays_as_it_is(string settings)
    {
        var draft = new DraftFile("draft.yaml", CreateFile(2, settings));

        Assert.Same(draft, draft.WithWitnessOf(Installed, Encoding.UTF8.GetString(CreateFile(2, Witness))));
    }

    [Theory]
    [InlineData("")]
    [InlineData("n2")]
    public void Pair_without_its_witness_is_weaker_even_while_a_node_is_down(string absent) => Assert.Equal(
        ["quorum would survive 0 node failures instead of 1"], Redundancy.ListWeakenings(CreateFile(2, Witness), CreateFile(2), [absent]));

    [Fact]
    public void Voter_that_does_not_run_yet_weakens_the_cluster() => Assert.Equal(
        ["quorum would survive 0 node failures instead of 1 with the nodes that are running"],
        Redundancy.ListWeakenings(CreateFile(3), CreateFile(4), []));

    [Theory]
    [InlineData(Fence, "", "n1 would lose its last fence device")]
    [InlineData(Fence + Watchdog, Watchdog, "n1 would lose its last fence device")]
    [InlineData(Watchdog, "", "n1 would lose its watchdog, and has no fence device")]
    [InlineData(Fence + Watchdog, Fence, "")]
    [InlineData(Watchdog, Fence, "")]
    public void Node_that_can_no_longer_be_fenced_weakens_the_cluster(string before, string after, string expected)
    {
        var (old, next) = (CreateFile(3, firstNode: before), CreateFile(3, firstNode: after));

        Assert.All([old, next], static file => Assert.Empty(ConfigurationCheck.FindContentErrors(Installed, file)));
        Assert.Equal(expected, string.Concat(Redundancy.ListWeakenings(old, next, [])));
    }

    private static byte[] CreateFile(int nodes, string settings = "", string firstNode = "") => Encoding.UTF8.GetBytes(
        "cluster: web\nkey_file: web.key\nnodes:\n"
        + string.Concat(Enumerable.Range(1, nodes).Select(
            id => $"  - {{ name: n{id}, id: {id}, links: [\"10.0.0.{id}:5405\"]{(id == 1 ? firstNode : "")} }}\n"))
        + settings);
}
