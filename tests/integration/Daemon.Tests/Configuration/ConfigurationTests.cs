using System.Text;
using Membership.Configuration;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Tests.Configuration;

public sealed class ConfigurationTests
{
    private const string Example = """
        cluster: web
        key_file: web.key                 # relative to this file
        timing: lan
        quorum: { mode: majority, wait_for_all: false }
        nodes:
          - { name: n1, id: 1, links: ["10.0.0.1:5405", "192.168.1.1:5405"], votes: 1 }
          - { name: n3, id: 3, links: ["10.0.0.3:5405", "192.168.1.3:5405"] }
          - { name: n2, id: 2, links: ["10.0.0.2:5405", "192.168.1.2:5405"] }
        api: { socket: /run/membership/api.sock, tcp: "10.0.0.0/24:7801", page: "127.0.0.1:7800" }
        resources:
          - { name: web-ip, type: ip, address: 10.0.0.100/24, interface: eth0, prefer: [n1, n2], failback: never }
        """;

    [Fact]
    public void Example_from_the_manual_is_parsed_with_defaults_for_omitted_keys()
    {
        var configuration = ReadValid(Example);

        Assert.Equal("web", configuration.ClusterName);
        Assert.Equal("/etc/membership/web.key", configuration.KeyFile);
        Assert.Equal([1, 2, 3], configuration.Nodes.Select(n => (int)n.Id.Value));
        Assert.All(configuration.Nodes, n => Assert.Equal(1UL, n.Votes));
        Assert.Equal(TimeSpan.FromMilliseconds(1200), configuration.Timing.ConsensusTimeout);
        Assert.Equal(2, configuration.CreateLinkOptions(new NodeId(1), []).LinkCount);
        Assert.Equal("/run/membership/api.sock", configuration.Api.Socket);
    }

    [Fact]
    public void Scalars_are_parsed_according_to_the_type_of_their_field()
    {
        var configuration = ReadValid(
            WithNodes("  - { name: no, id: 1, links: [10.0.0.1:5405] }\n  - { name: 1.10, id: 2, links: [10.0.0.2:5405] }"));

        Assert.Equal(["no", "1.10"], configuration.Nodes.Select(n => n.Name));
    }

    [Fact]
    public void A_comment_may_begin_with_tabs() =>
        Assert.Equal(
            "web",
            ReadValid(WithNodes("\t# the nodes\n  - { name: n1, id: 1, links: [10.0.0.1:5405] }\n \t\t#- { name: n2 }\n\t\n")).ClusterName);

    [Theory]
    [InlineData("otlp: \"http://10.0.0.9:4318\"", OtlpProtocol.Http)]
    [InlineData("otlp: \"http://10.0.0.9:4317\"", OtlpProtocol.Grpc)]
    [InlineData("otlp: \"http://10.0.0.9:4318\", protocol: grpc", OtlpProtocol.Grpc)]
    public void Otlp_protocol_defaults_from_the_collector_port(string telemetry, object protocol) =>
        Assert.Equal(
            protocol,
            ReadValid(
                $"{WithNodes("  - { name: n1, id: 1, links: [10.0.0.1:5405] }")}\ntelemetry: {{ {telemetry} }}\n").Telemetry.Protocol);

    [Fact]
    public void Json_is_read_even_when_it_is_indented_with_tabs()
    {
        var configuration = ReadValid(
            "{\n\t\"cluster\":\"web\",\n\t\"key_file\":\"k\",\n\t\"nodes\":[{\"name\":\"n1\",\"id\":1,\"links\":[\"[fd00::1]:5405\"]}]}");

        Assert.Equal("[fd00::1]:5405", configuration.Nodes[0].Links[0].ToString());
    }

    [Theory]
    [InlineData("fast", "timing.consensus timing.grace timing.link_down timing.profile timing.token")]
    [InlineData("{ token: 1s, consensus: 1500ms, link_down: 600ms }", "timing.consensus")]
    public void Differences_include_the_timing_profile_only_if_the_file_names_one(string timing, string expectedSettings)
    {
        var differences = ConfigurationDifferences.Compare(Read(""), Read($"timing: {timing}\n"));

        Assert.Equal(expectedSettings, string.Join(' ', differences.Select(static each => each.What).Order(StringComparer.Ordinal)));

        static ClusterConfiguration Read(string extraYaml) =>
            ConfigurationReader.Read(
                "m.yaml",
                Encoding.UTF8.GetBytes("cluster: web\nkey_file: k\nnodes: [{ name: n1, id: 1, links: [\"10.0.0.1:5405\"] }]\n" + extraYaml),
                null).Configuration!;
    }

    [Fact]
    public void Timing_profiles_satisfy_the_constraints_on_custom_timing()
    {
        foreach (var timing in new[] { TimingConfiguration.Fast, TimingConfiguration.Lan, TimingConfiguration.Wan })
        {
            Assert.True(timing.ConsensusTimeout >= timing.TokenTimeout * 1.2, timing.Profile);
            Assert.True(timing.LinkDownTimeout <= timing.TokenTimeout * 0.75, timing.Profile);
        }
    }

    [Fact]
    public void Custom_timing_derives_omitted_timeouts_from_the_token_timeout()
    {
        var timing = ReadValid("timing: { token: 500ms }\n" + WithNodes(NodeYaml)).Timing;

        Assert.Equal(
            ("custom", 600.0, 300.0),
            (timing.Profile, timing.ConsensusTimeout.TotalMilliseconds, timing.LinkDownTimeout.TotalMilliseconds));
    }

    [Theory]
    [InlineData("timing: { token: 1000ms }\n", "timing: { token: 1s }\n")]
    [InlineData("# a comment\n", "\n\n")]
    [InlineData("api: { socket: /a }\n", "api: { socket: /b }\n")]
    public void Digest_ignores_formatting_comments_and_node_local_settings(string one, string other) =>
        Assert.Equal(ReadValid(one + WithNodes(NodeYaml)).Digest, ReadValid(other + WithNodes(NodeYaml)).Digest);

    [Theory]
    [InlineData("timing: fast\n")]
    [InlineData("link_policy: active\n")]
    [InlineData("ring: { message_max: 1MiB }\n")]
    [InlineData("quorum: { wait_for_all: true }\n")]
    [InlineData("quorum: { tie_breaker: lowest }\n")]
    [InlineData("quorum: { tie_breaker: [n1] }\n")]
    [InlineData("quorum: { last_man_standing_window: 1s }\n")]
    [InlineData("quorum: { expected_votes_tracking: true }\n")]
    public void Digest_changes_with_settings_that_must_match_on_all_nodes(string extraYaml) =>
        Assert.NotEqual(ReadValid(WithNodes(NodeYaml)).Digest, ReadValid(extraYaml + WithNodes(NodeYaml)).Digest);

    [Fact]
    public void Error_for_an_unlisted_local_node_suggests_a_configured_name()
    {
        var result = ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes(Example), "n4");

        var error = Assert.Single(result.Errors);
        Assert.Equal(
            "m.yaml:6:3: nodes does not include this node, n4; it lists only n1, n3, n2. Add the node, or start with --node n1.",
            error.ToString());
    }

    [Fact]
    public void File_above_one_mebibyte_is_rejected_without_parsing()
    {
        var result = ConfigurationReader.Read("m.yaml", new byte[YamlReader.FileBytesMax + 1], null);

        Assert.Contains("above the limit of 1048576", Assert.Single(result.Errors).Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Invalid_utf8_byte_is_reported_with_line_and_column()
    {
        var result = ConfigurationReader.Read("m.yaml", [.. "cluster: web\nkey_file: "u8, 0xff, (byte)'\n'], null);

        Assert.Equal("m.yaml:2:11: byte 0xff is not valid UTF-8. Save the file as UTF-8.", Assert.Single(result.Errors).ToString());
    }

    [Fact]
    public void Deep_nesting_aborts_parsing_with_a_single_error()
    {
        var result = Read("a: " + new string('[', 200_000));

        Assert.Contains("nested more than 16 levels deep", Assert.Single(result.Errors).Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Errors_beyond_the_first_hundred_are_counted_but_not_listed()
    {
        var result = Read(string.Concat(Enumerable.Range(0, 300).Select(i => $"zz{i}: 1\n")));

        Assert.Equal(ConfigurationErrorList.MaxListedErrors + 1, result.Errors.Count);
        Assert.Contains("more errors are not listed", result.Errors[^1].Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Randomly_corrupted_file_yields_a_configuration_or_errors_and_never_throws()
    {
        var random = new Random(20);
        var valid = Encoding.UTF8.GetBytes(Example);
        for (var run = 0; run < 3000; run++)
        {
            var bytes = (byte[])valid.Clone();
            for (var change = random.Next(1, 6); change > 0; change--)
                bytes[random.Next(bytes.Length)] = SpecialBytes[random.Next(SpecialBytes.Length)];
            var length = random.Next(2) == 0 ? bytes.Length : random.Next(bytes.Length);

            var result = ConfigurationReader.Read("m.yaml", bytes.AsSpan(0, length), "n1");

            Assert.True(result.Configuration is null == result.Errors.Count > 0, $"seed 20, run {run}");
        }
    }

    [Fact]
    public void Effective_configuration_lists_the_derived_timeouts()
    {
        var text = EffectiveConfiguration.Format(ReadValid(Example));

        Assert.Contains("derived.token_retransmit = 200ms\n", text, StringComparison.Ordinal);
        Assert.Contains("derived.heartbeat_neighbours = 150ms\n", text, StringComparison.Ordinal);
        Assert.Contains("derived.detection_worst_case = 2200ms\n", text, StringComparison.Ordinal);
    }

    [Fact]
    public void Quorum_section_is_reflected_in_quorum_options_and_the_effective_configuration()
    {
        var nodes = string.Concat(Enumerable.Range(1, 4).Select(i => $"  - {{ name: n{i}, id: {i}, links: [\"10.0.0.{i}:5405\"] }}\n"));
        const string Quorum = """
            quorum:
              wait_for_all: true
              last_man_standing_window: 20s
              expected_votes: 5
              expected_votes_tracking: true
              witness:
                address: "[2001:db8::7]:5403"
                algorithm: ffsplit
                ca_file: ca.pem
                certificate_file: /etc/n1.pem
                key_file: n1.key
                timeout: 3s
                heuristics: ["/usr/bin/ping -c 1 10.0.0.254"]
                tie_breaker: [n3, n1]

            """;

        var configuration = ReadValid(Quorum + WithNodes(nodes));

        var options = configuration.CreateQuorumOptions(new NodeId(2));
        Assert.Equal(
            (true, 5UL, true, WitnessAlgorithm.FiftyFiftySplit, 1UL),
            (options.WaitForAll, options.ExpectedVotes, options.TrackExpectedVotes, options.Witness, options.WitnessVotes));
        var witness = configuration.Quorum.Witness!;
        Assert.Equal(
            ("2001:db8::7", 5403, TimeSpan.FromSeconds(3), "/etc/membership/ca.pem", "/etc/n1.pem"),
            (witness.Host, witness.Port, witness.Timeout, witness.Tls?.Authorities, witness.Tls?.Certificate));
        Assert.Equal(["/usr/bin/ping", "-c", "1", "10.0.0.254"], Assert.Single(witness.Heuristics.Commands));
        Assert.Equal([new NodeId(3), new NodeId(1)], witness.TieBreakerNodes);
        var text = EffectiveConfiguration.Format(configuration);
        Assert.Contains("quorum.expected_votes = 6\n", text, StringComparison.Ordinal);
        Assert.Contains("quorum.votes_needed = 4\n", text, StringComparison.Ordinal);
        Assert.Contains("quorum.witness.address = [2001:db8::7]:5403\n", text, StringComparison.Ordinal);
        Assert.Contains("quorum.witness.tie_breaker = n3,n1\n", text, StringComparison.Ordinal);
    }

    [Fact]
    public void Two_node_mode_enables_wait_for_all_by_default()
    {
        var two = NodeYaml + "  - { name: n2, id: 2, links: [\"10.0.0.2:5405\"] }\n";

        Assert.True(ReadValid("quorum: { mode: two-node }\n" + WithNodes(two)).Quorum.WaitForAll);
        Assert.False(ReadValid("quorum: { mode: two-node, wait_for_all: false }\n" + WithNodes(two)).Quorum.WaitForAll);
        Assert.False(ReadValid("quorum: { mode: majority }\n" + WithNodes(two)).Quorum.WaitForAll);
    }

    [Fact]
    public void Two_nodes_without_a_quorum_section_cause_a_warning()
    {
        var two = NodeYaml + "  - { name: n2, id: 2, links: [\"10.0.0.2:5405\"] }\n";

        var warning = Assert.Single(Read(WithNodes(two)).Warnings);

        Assert.Contains("quorum is lost when either node fails", warning.Text, StringComparison.Ordinal);
        Assert.Equal(4, warning.Line);
    }

    [Fact]
    public void Mixing_loopback_and_routable_addresses_causes_a_warning()
    {
        var nodes = NodeYaml
            + "  - { name: n2, id: 2, links: [\"10.0.0.2:5405\"] }\n  - { name: n3, id: 3, links: [\"127.0.0.1:5405\"] }\n";

        var warning = Assert.Single(Read(WithNodes(nodes)).Warnings);

        Assert.Equal((6, "nodes[2].links[0]"), (warning.Line, warning.Path));
    }

    private static readonly byte[] SpecialBytes = [.. " \t\n:{}[]\"'#&*!|>-,?%@`a1\\\0\u007f"u8];

    private const string NodeYaml = "  - { name: n1, id: 1, links: [\"10.0.0.1:5405\"] }\n";

    private static string WithNodes(string nodes) => $"cluster: web\nkey_file: k\nnodes:\n{nodes}\n";

    private static ConfigurationResult Read(string text) =>
        ConfigurationReader.Read("/etc/membership/membership.yaml", Encoding.UTF8.GetBytes(text), null);

    private static ClusterConfiguration ReadValid(string text)
    {
        var result = Read(text);
        Assert.Empty(result.Errors.Select(m => m.ToString()));
        return Assert.IsType<ClusterConfiguration>(result.Configuration);
    }
}
