using System.Text;
using Membership.Configuration;
using Membership.Daemon.Configuration.Review;
using Membership.Links;

namespace Membership.Daemon.Tests.Reconfiguration;

/// <summary>Tests the checks that predict a configuration change's effect on quorum before the change is applied.</summary>
public sealed class QuorumImpactTests
{
    [Theory]
    [InlineData(
        4, new[] { 1, 2, 3 },
        "n4 is not running yet but will have votes. Quorum will need 3 of 4 votes; "
        + "3 are present, so one more node failure would lose quorum.")]
    [InlineData(
        5, new[] { 1, 2, 3, 4 },
        "n5 is not running yet but will have votes. Quorum will need 3 of 5 votes; 4 are present, so the cluster can lose 1 more of them.")]
    [InlineData(
        7, new[] { 1, 2, 3 },
        "n4, n5, n6, n7 are not running yet but will have votes. Quorum will need 4 of 7 votes; "
        + "3 are present, so the change waits until enough nodes are running.")]
    [InlineData(4, new[] { 1, 2, 3, 4 }, "")]   // n4 is already running and waits to be added
    [InlineData(3, new[] { 1, 2 }, "")]   // n3 is down, but was already a voter
    public void Adding_a_voter_that_is_not_running_warns_about_the_reduced_quorum_margin(int nodes, int[] present, string expectedWarning)
    {
        var list = string.Concat(
            Enumerable.Range(1, nodes).Select(static id => $"  - {{ name: n{id}, id: {id}, links: [\"10.0.0.{id}:5405\"] }}\n"));
        // Not null: the file is valid.
        var file =
            ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes($"cluster: lab\nkey_file: k\nnodes:\n{list}"), null).Configuration!;

        var warning = QuorumImpact.WarnOfAbsentVoters(file, Ids(1, 2, 3), Ids(present));

        Assert.StartsWith(expectedWarning, warning, StringComparison.Ordinal);
        Assert.Equal(expectedWarning.Length == 0, warning.Length == 0);
    }

    [Theory]
    [InlineData("10.0.0.8:5403", "ffsplit", new[] { 1 }, true)]
    [InlineData("10.0.0.8:5403", "ffsplit", new[] { 1, 2 }, false)]
    [InlineData("10.0.0.9:5403", "ffsplit", new[] { 1 }, false)]
    [InlineData("10.0.0.9:5403", "lms", new[] { 1 }, true)]   // the witness would reject the changed algorithm
    public void Replacing_a_witness_is_rejected_while_quorum_depends_on_its_votes(
        string address, string algorithm, int[] present, bool isRefused)
    {
        var reason = QuorumImpact.CheckWitnessReplacement(
            TwoNodesWithWitness(address, algorithm), TwoNodesWithWitness("10.0.0.9:5403", "ffsplit"), Ids(present));

        Assert.Equal(isRefused, reason is not null);
        Assert.True(reason is null || reason.Contains("They have 1 of the 2 votes needed", StringComparison.Ordinal), reason);

        static ClusterConfiguration TwoNodesWithWitness(string address, string algorithm) =>
            ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes($$"""
            cluster: lab
            key_file: k
            quorum: { witness: { address: "{{address}}", algorithm: {{algorithm}}, ca_file: a, certificate_file: b, key_file: c } }
            nodes: [{ name: n1, id: 1, links: ["10.0.0.1:5405"] }, { name: n2, id: 2, links: ["10.0.0.2:5405"] }]
            """), null).Configuration!;   // not null: the file is valid
    }

    [Theory]
    [InlineData("link_policy: active", new[] { 1 }, true)]
    [InlineData("link_policy: active", new[] { 1, 2 }, false)]
    [InlineData("timing: wan", new[] { 1 }, false)]
    public void Setting_that_must_match_warns_of_the_nodes_that_would_miss_it(string setting, int[] present, bool warns)
    {
        var warning = QuorumImpact.WarnOfLockout(ReadPair(setting), ReadPair(""), Ids(present));

        Assert.Equal(warns, warning.Contains("n2 could not rejoin", StringComparison.Ordinal));

        static ClusterConfiguration ReadPair(string line) => ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes($$"""
            cluster: lab
            key_file: k
            nodes: [{ name: n1, id: 1, links: ["10.0.0.1:5405"] }, { name: n2, id: 2, links: ["10.0.0.2:5405"] }]
            {{line}}
            """), null).Configuration!;   // not null: the file is valid
    }

    private static NodeId[] Ids(params int[] ids) => [.. ids.Select(static id => new NodeId((ushort)id))];
}
