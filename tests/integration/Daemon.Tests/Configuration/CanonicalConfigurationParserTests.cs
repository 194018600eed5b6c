using System.Text;
using Membership.Configuration;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Tests.Configuration;

public sealed class CanonicalConfigurationParserTests
{
    private const string Witness = "address: \"[2001:db8::7]:5403\", ca_file: ca.pem, certificate_file: n.pem, key_file: n.key";

    private static readonly ClusterConfiguration Local = ReadValid(
        "timing: fast\n", 1, "api: { socket: /run/here.sock, page: \"127.0.0.1:7800\" }\n");

    public static TheoryData<string, int> Files => new()
    {
        { "", 1 },
        { "timing: fast\n", 64 },
        { "timing: wan\nlink_policy: round-robin\n", 3 },
        { "timing: { token: 1234567us, link_down: 0.1s }\nlink_policy: active\nlink_priorities: [0, 255]\ndatagram_max: 1232B\n", 3 },
        { "ring: { message_max: 1MiB, queue: 2MiB, window: 1MiB, visit: 64KiB, post_token: 64KiB, window_frames: 1024 }\n", 2 },
        { "quorum: { mode: two-node }\n", 2 },
        { "quorum: { mode: last-man-standing, wait_for_all: true, last_man_standing_window: 100ms }\n", 5 },
        { "quorum: { tie_breaker: lowest, allow_downscale: true, expected_votes: 3 }\n", 4 },
        { "quorum: { tie_breaker: highest }\n", 4 },
        { "quorum: { tie_breaker: [n3, n1], expected_votes: 5, expected_votes_tracking: true }\n", 4 },
        { $"quorum: {{ witness: {{ algorithm: ffsplit, {Witness} }} }}\n", 4 },
        { $"quorum: {{ witness: {{ algorithm: ffsplit, tie_breaker: highest, {Witness} }} }}\n", 4 },
        {
            $"quorum: {{ witness: {{ algorithm: lms, votes: 2, timeout: 1500ms, tie_breaker: "
            + $"[n2], {Witness.Replace("[2001:db8::7]", "witness.example", StringComparison.Ordinal)} }} }}\n",
            4
        },
    };

    [Theory]
    [MemberData(nameof(Files))]
    public void Cluster_wide_settings_round_trip_through_the_canonical_text(string extraYaml, int nodes)
    {
        var remote = ReadValid(extraYaml, nodes);
        var text = ConfigurationDigest.ToCanonicalText(remote);

        var parsed = ParseValid(Local, text);

        Assert.Equal(text, ConfigurationDigest.ToCanonicalText(parsed));
        Assert.Equal((remote.Digest, remote.RingDigest), (parsed.Digest, parsed.RingDigest));
        Assert.Equal(remote.Timing, parsed.Timing);
        Assert.Equal(remote.NodeTable.All, parsed.NodeTable.All);
        Assert.Equal(
            (Local.FilePath, Local.KeyFile, Local.Api, Local.Telemetry, Local.Resources),
            (parsed.FilePath, parsed.KeyFile, parsed.Api, parsed.Telemetry, parsed.Resources));
    }

    [Fact]
    public void Canonical_text_and_digests_match_those_of_earlier_versions()
    {
        const string Text = """
            membership 1
            cluster web
            timing 10000000 12000000 6000000
            links Passive  8952
            ring 16777216 33554432 524288 196608 0 16384
            quorum Majority False 100000000 None  False sum False
            node 1 n1 1 10.0.0.1:5405 [fd00::1]:5405
            node 2 n2 1 10.0.0.2:5405 [fd00::2]:5405

            """;
        var configuration = ReadValid("", 2);

        Assert.Equal(Text, ConfigurationDigest.ToCanonicalText(configuration));
        Assert.Equal(0x5f51df293409460aUL, configuration.Digest);
        Assert.Equal(0xd91c40a607d95be3UL, configuration.RingDigest);
    }

    [Theory]
    [InlineData("timing: fast\n", 2, true)]
    [InlineData("quorum: { wait_for_all: true }\n", 2, true)]
    [InlineData("", 3, true)]
    [InlineData("link_policy: active\n", 2, false)]
    [InlineData("ring: { window_frames: 8192 }\n", 2, false)]
    public void Ring_digest_covers_link_and_ring_settings_but_not_timing_quorum_or_nodes(string extraYaml, int nodes, bool isSame) =>
        Assert.Equal(isSame, ReadValid("", 2).RingDigest == ReadValid(extraYaml, nodes).RingDigest);

    [Fact]
    public void Witness_missing_from_the_local_file_keeps_its_votes_but_has_no_client_certificate()
    {
        var remote = ReadValid($"quorum: {{ witness: {{ algorithm: lms, {Witness} }} }}\n", 4);

        var parsed = ParseValid(Local, ConfigurationDigest.ToCanonicalText(remote));

        var options = parsed.CreateQuorumOptions(new NodeId(1));
        Assert.Equal((WitnessAlgorithm.LastManStanding, 3UL), (options.Witness, options.WitnessVotes));
        Assert.False(parsed.Quorum.Witness?.HasClientCertificate);
        Assert.Contains("quorum.witness.key_file = none\n", EffectiveConfiguration.Format(parsed), StringComparison.Ordinal);
    }

    [Fact]
    public void Witness_certificates_and_heuristics_come_from_the_local_file()
    {
        var remote = ReadValid($"quorum: {{ witness: {{ algorithm: lms, {Witness} }} }}\n", 4);
        var local = ReadValid(
            "quorum: { witness: { algorithm: ffsplit, address: \"old:1\", ca_file: /own.pem, certificate_file: n.pem, key_file: "
            + "n.key, heuristics: [/bin/true] } }\n",
            2);

        var witness = ParseValid(local, ConfigurationDigest.ToCanonicalText(remote)).Quorum.Witness;

        Assert.Equal(
            ("2001:db8::7", "/own.pem", 1, true),
            (witness?.Host, witness?.Tls?.Authorities, witness?.Heuristics.Commands.Count, witness?.HasClientCertificate));
    }

    [Theory]
    [InlineData("timing 10000000 12000000 6000000", "timing 10000000 10000000 6000000", "timing.consensus is 1s, below 1.2 x token")]
    [InlineData(
        "timing 10000000 12000000 6000000", "timing 99999999999999999999 12000000 6000000",
        "timing.token is 99999999999999999999, but must be a duration")]
    [InlineData("timing 10000000 12000000 6000000", "timing 1s 12000000 6000000", "which this version writes as")]
    [InlineData("timing 10000000 12000000 6000000", "timing 010000000 12000000 6000000", "which this version writes as")]
    [InlineData(
        "timing 10000000 12000000 6000000", "timing 10000000 12000000",
        "the line \"timing 10000000 12000000\", which this version cannot parse")]
    [InlineData("membership 1", "membership 2", "the line \"membership 2\", which this version cannot parse")]
    [InlineData("membership 1\n", "", "which this version writes as")]
    [InlineData("cluster web\n", "", "cluster is missing")]
    [InlineData("cluster web\n", "cluster web\ncluster web\n", "cluster is defined twice")]
    [InlineData("cluster web", "cluster \u001b[31m", "cluster is ")]
    [InlineData("links Passive  8952", "links Passive 1 8952", "link_priorities has length 1, but the number of links is 2")]
    [InlineData("links Passive  8952", "links Passive  65001", "datagram_max is 65001B, above the maximum of 65000B")]
    [InlineData("links Passive  8952", "links passive  8952", "which this version writes as")]
    [InlineData(" 16384\n", " 16383\n", "ring.window_frames is 16383, but must be a power of two")]
    [InlineData("quorum Majority", "quorum TwoNode", "quorum.mode is two-node, but there are 3 nodes")]
    [InlineData("None  False", "List 9 False", "quorum.tie_breaker[0] is 9, which is not a configured node")]
    [InlineData("sum", "2", "quorum.expected_votes is 2, below the 3 votes")]
    [InlineData("node 2 n2 1", "node 1 n2 1", "id is 1, which the node on line")]
    [InlineData("node 2 n2 1", "node 2 n1 1", "name is n1, which the node on line")]
    [InlineData("node 2 n2 1", "node 2 n2 1000001", "votes is 1000001, but must be a whole number from 0 to 1000000")]
    [InlineData("node 2 n2 1 10.0.0.2:5405", "node 2 n2 1 10.0.0.1:5405", "already used")]
    [InlineData("node 2 n2 1 10.0.0.2:5405", "node 2 n2 1 0.0.0.0:5405", "the wildcard address")]
    [InlineData("node 2 n2 1 10.0.0.2:5405 ", "node 2 n2 1 ", "links has a link count of 1, but n1 has 2")]
    [InlineData("node 2 n2 1", "nodes 2 n2 1", "which this version cannot parse")]
    public void Invalid_canonical_text_is_rejected_with_a_reason(string part, string replacement, string expected)
    {
        var text = ConfigurationDigest.ToCanonicalText(ReadValid("", 3));
        Assert.Contains(part, text, StringComparison.Ordinal);

        Assert.Null(CanonicalConfigurationParser.Parse(Local, text.Replace(part, replacement, StringComparison.Ordinal), out var reason));

        Assert.Contains(expected, reason, StringComparison.Ordinal);
        Assert.DoesNotContain('\u001b', reason);
    }

    [Fact]
    public void Text_with_too_many_nodes_or_characters_is_rejected()
    {
        var text = ConfigurationDigest.ToCanonicalText(ReadValid("", NodeTable.NodesMax));

        Assert.Null(CanonicalConfigurationParser.Parse(Local, text + "node 65 n65 1 10.0.0.65:5405 [fd00::65]:5405\n", out var tooMany));
        Assert.Null(
            CanonicalConfigurationParser.Parse(Local, new string('\n', CanonicalConfigurationParser.LengthMax + 1), out var tooLong));

        Assert.Contains("nodes has 65 entries, above the maximum of 64", tooMany, StringComparison.Ordinal);
        Assert.Contains("above the limit of 131072", tooLong, StringComparison.Ordinal);
    }

    [Fact]
    public void Randomly_corrupted_text_is_rejected_or_round_trips_and_never_throws()
    {
        const string SpecialCharacters = "0123456789 \n,:.[]-+aLn\0\u001b\u202e\ud800";
        var random = new Random(21);
        var validText = ConfigurationDigest.ToCanonicalText(
            ReadValid($"quorum: {{ witness: {{ algorithm: ffsplit, tie_breaker: [n2], {Witness} }} }}\n", 4));
        for (var run = 0; run < 2000; run++)
        {
            var text =
                new StringBuilder(validText, 0, random.Next(2) == 0 ? validText.Length : random.Next(validText.Length), validText.Length);
            for (var change = random.Next(1, 4); change > 0 && text.Length > 0; change--)
                text[random.Next(text.Length)] = SpecialCharacters[random.Next(SpecialCharacters.Length)];

            var read = CanonicalConfigurationParser.Parse(Local, text.ToString(), out var reason);

            Assert.True(
                read is null ? reason.Length > 0 : ConfigurationDigest.ToCanonicalText(read) == text.ToString(), $"seed 21, run {run}");
        }
    }

    [Fact]
    public void Local_node_missing_from_the_text_becomes_a_non_voting_member()
    {
        var local = ReadValid("", 3);
        var text = ConfigurationDigest.ToCanonicalText(ReadValid("quorum: { mode: two-node }\n", 2));

        var configuration = ParseValid(local, text).WithNonVotingNodes(local.Nodes);

        Assert.Equal(
            [(1, 1UL, false), (2, 1UL, false), (3, 0UL, true)],
            configuration.Nodes.Select(node => ((int)node.Id.Value, node.Votes, node.IsNonVotingMember)));
        Assert.Equal(3, configuration.CreateLinkOptions(new NodeId(3), []).Nodes.Count);
        Assert.Equal([1UL, 1UL, 0UL], configuration.CreateTotemOptions(new NodeId(3)).Votes);
        Assert.Equal([new Voter(new NodeId(1), 1), new Voter(new NodeId(2), 1)], configuration.CreateQuorumOptions(new NodeId(3)).Voters);
        Assert.Equal(text, ConfigurationDigest.ToCanonicalText(configuration));
    }

    private static ClusterConfiguration ParseValid(ClusterConfiguration local, string text)
    {
        var configuration = CanonicalConfigurationParser.Parse(local, text, out var reason);
        Assert.Equal("", reason);
        Assert.NotNull(configuration);
        return configuration;
    }

    private static ClusterConfiguration ReadValid(string extraYaml, int nodes, string api = "")
    {
        var list = string.Concat(
            Enumerable.Range(1, nodes)
                .Select(id => $"  - {{ name: n{id}, id: {id}, links: [\"10.0.0.{id}:5405\", \"[fd00::{id:x}]:5405\"] }}\n"));
        var result = ConfigurationReader.Read(
            "/etc/m.yaml", Encoding.UTF8.GetBytes($"cluster: web\nkey_file: k\n{extraYaml}{api}nodes:\n{list}"), null);
        Assert.Empty(result.Errors.Select(error => error.ToString()));
        return result.Configuration!;   // not null: there are no errors
    }
}
