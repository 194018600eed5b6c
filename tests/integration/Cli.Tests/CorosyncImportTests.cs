using System.Net;
using System.Text;
using Membership.Cli.Run;
using Membership.Import;
using Membership.Import.Corosync;

namespace Membership.Cli.Tests;

/// <summary>
/// Tests the corosync.conf import. The daemon must accept the result, and every line without an equivalent must be reported.
/// </summary>
public sealed class CorosyncImportTests : IDisposable
{
    private const string ThreeNodeConfig = """
        totem {
            version: 2
            cluster_name: web
        }
        nodelist {
            node {
                ring0_addr: 10.0.0.1
                name: a
                nodeid: 1
            }
            node {
                ring0_addr: 10.0.0.2
                name: b
                nodeid: 2
            }
            node {
                ring0_addr: 10.0.0.3
                name: c
                nodeid: 3
            }
        }

        """;

    private readonly ScratchDirectory _scratch = new();

    public static TheoryData<string> Samples =>
    [
        .. Directory.GetFiles(Path.Combine(SourceTree.Root, "tests/integration/Cli.Tests/corosync"), "*.conf")
            .Select(static file => Path.GetFileName(file)),
    ];

    public void Dispose() => _scratch.Dispose();

    private static Task<MbrRun> Run(params string[] arguments) => MbrRun.RunWithSetupAsync(
        new MbrSetup(new FakeConnector()) { Time = TimeProvider.System },
        arguments);

    private async Task<MbrRun> Import(string text, params string[] extraArguments)
    {
        await File.WriteAllTextAsync(_scratch["corosync.conf"], text);
        return await Run(["config", "import", _scratch["corosync.conf"], .. extraArguments]);
    }

    [Fact]
    public async Task Nodes_keep_their_order()
    {
        var run = await Import(ThreeNodeConfig.Replace("nodeid: 1", "nodeid: 7", StringComparison.Ordinal));

        Assert.Matches("(?s)id: 7,.*id: 2,.*id: 3,", run.Output);
    }

    [Theory]
    [Trait("Depth", "daemons")]
    [MemberData(nameof(Samples))]
    public async Task Every_sample_imports_to_a_configuration_that_the_daemon_accepts(string sample)
    {
        var file = Path.Combine(SourceTree.Root, "tests/integration/Cli.Tests/corosync", sample);
        string[] nodes = sample == "multicast-old.conf" ? ["--nodes", "n1=192.168.1.11,n2=192.168.1.12,n3=192.168.1.13"] : [];

        var run = await Run(["config", "import", file, "--out", _scratch.Folder, .. nodes]);
        var check = await Run("config", "check", _scratch["membership.yaml"]);

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.True(check.ExitCode == 0, check.Output + check.Error);
    }

    [Theory]
    [MemberData(nameof(Samples))]
    public async Task Every_line_is_imported_or_reported_with_its_line_number(string sample)
    {
        var bytes = await File.ReadAllBytesAsync(Path.Combine(SourceTree.Root, "tests/integration/Cli.Tests/corosync", sample));
        var notes = new List<ImportNote>();
        var root = CorosyncFile.Read(bytes, notes);

        CorosyncImport.Run(
            root,
            new ImportOptions(
                null, [new ExplicitNode("n1", ["10.0.0.1:5405"])],
                new Dictionary<string, IReadOnlyList<System.Net.IPAddress>>()), notes);

        Assert.All(root.DescendantsAndSelf().SelectMany(static section => section.Entries), entry =>
            Assert.True(entry.IsUsed || notes.Exists(note => note.Line == entry.Line), $"line {entry.Line}"));
    }

    [Fact]
    public async Task Configuration_goes_to_standard_output_and_notes_go_to_standard_error()
    {
        var run = await Import(
            ThreeNodeConfig + "quorum {\n  provider: corosync_votequorum\n  wait_for_all: 1\n}\nlogging {\n  debug: on\n}\n");

        Assert.Equal(0, run.ExitCode);
        Assert.Contains("\ncluster: \"web\"\n", run.Output, StringComparison.Ordinal);
        Assert.Contains("\ntiming: { token: 10707ms, link_down: 8030ms }\n", run.Output, StringComparison.Ordinal);
        Assert.Contains("\nquorum: { mode: majority, wait_for_all: true }\n", run.Output, StringComparison.Ordinal);
        Assert.Contains("""
            nodes:
              - { name: "a", id: 1, links: ["10.0.0.1:5405"] }
              - { name: "b", id: 2, links: ["10.0.0.2:5405"] }
              - { name: "c", id: 3, links: ["10.0.0.3:5405"] }

            """, run.Output, StringComparison.Ordinal);
        Assert.Contains($"{_scratch["corosync.conf"]}:2: totem.version: ", run.Error, StringComparison.Ordinal);
        Assert.Contains(
            $"{_scratch["corosync.conf"]}:27: logging.debug: membershipd logs to standard error", run.Error, StringComparison.Ordinal);
        Assert.Contains("\n# line 27: logging.debug: ", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Json_output_contains_the_configuration_the_written_files_and_the_notes()
    {
        var run = await Import(ThreeNodeConfig, "--out", _scratch["new"], "--json");
        Assert.Equal(74, run.ExitCode);
        Assert.Contains($"mkdir -p {_scratch["new"]}", run.Error, StringComparison.Ordinal);

        Directory.CreateDirectory(_scratch["new"]);
        run = await Import(ThreeNodeConfig, "--out", _scratch["new"], "--json");

        Assert.Equal(3, run.Json.GetProperty("nodes").GetInt32());
        Assert.Equal(await File.ReadAllTextAsync(_scratch["new/membership.yaml"]), run.Json.GetProperty("configuration").GetString());
        Assert.Equal(
            [_scratch["new/membership.yaml"], _scratch["new/web.key"]],
            run.Json.GetProperty("files").EnumerateArray().Select(static file => file.GetString()));
        Assert.Equal([0, 2], run.Json.GetProperty("notes").EnumerateArray().Take(2).Select(static note => note.GetProperty("line").GetInt32()));
        Assert.Equal(NewFile.SecretMode, File.GetUnixFileMode(_scratch["new/web.key"]));
    }

    [Fact]
    public async Task Legacy_member_addresses_and_setting_names_are_imported()
    {
        var run = await Import("""
            totem {
              version: 2
              transport: udpu
              rrp_mode: active
              interface {
                ringnumber: 0
                member {
                  memberaddr: 10.0.0.1
                }
                member {
                  memberaddr: 10.0.0.2
                }
              }
              interface {
                ringnumber: 1
                member {
                  memberaddr: 10.1.0.1
                }
                member {
                  memberaddr: 10.1.0.2
                }
              }
            }
            """);

        Assert.Equal(0, run.ExitCode);
        Assert.Contains("link_policy: active", run.Output, StringComparison.Ordinal);
        Assert.Contains("10.0.0.2:5405\", \"10.1.0.2:5406", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_existing_file_is_not_overwritten()
    {
        await File.WriteAllTextAsync(_scratch["membership.yaml"], "precious");

        var run = await Import(ThreeNodeConfig, "--out", _scratch.Folder);

        Assert.Equal(74, run.ExitCode);
        Assert.Equal("precious", await File.ReadAllTextAsync(_scratch["membership.yaml"]));
        Assert.False(File.Exists(_scratch["web.key"]));
    }

    [Fact]
    public async Task Corosync_key_is_neither_imported_nor_printed()
    {
        var run = await Import(ThreeNodeConfig.Replace("version: 2", "key: c2VjcmV0c2VjcmV0", StringComparison.Ordinal), "--json");

        Assert.Equal(0, run.ExitCode);
        Assert.DoesNotContain("c2VjcmV0", run.Output + run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("token: 3000", "timing: { token: 10707ms, link_down: 8030ms }")]
    [InlineData("ip_dscp: af41", "dscp: 34")]
    [InlineData("token_coefficient: 0", "timing: { token: 8800ms, link_down: 6600ms }")]
    [InlineData("token: 1000\n  token_coefficient: 0\n  consensus: 1000", "timing: { token: 2667ms, link_down: 2000ms }")]
    [InlineData("token: 999999", "timing: { token: 60000ms, link_down: 45000ms }")]
    [InlineData("link_mode: rr", "link_policy: round-robin")]
    [InlineData("link_mode: active", "link_policy: active")]
    [InlineData("}\nquorum {\n  last_man_standing: 1\n  allow_downscale: 1", "mode: last-man-standing }")]
    [InlineData("}\nquorum {\n  last_man_standing: 1\n  last_man_standing_window: 20000", "last_man_standing_window: 20000ms")]
    [InlineData("}\nquorum {\n  allow_downscale: 1", "mode: majority, allow_downscale: true")]
    [InlineData("}\nquorum {\n  expected_votes_tracking: 1", "mode: majority, expected_votes_tracking: true")]
    [InlineData(
        "}\nquorum {\ndevice {\nmodel: net\nnet {\nhost: q.example\nalgorithm: lms\ntie_breaker: 2\n}\n}",
        "witness: { address: \"q.example:5403\", algorithm: lms, ca_file: \"ca.pem\", certificate_file: \"node.pem\", key_file: "
        + "\"node.key\", tie_breaker: [\"b\"] }")]
    [InlineData("}\nquorum {\ndevice {\nmodel: net\nnet {\nhost: q.example\n}\n}", "algorithm: ffsplit")]
    [InlineData("interface {\n linknumber: 0\n knet_link_priority: 0\n }\n", "link_priorities: [1]")]
    [InlineData("}\nquorum {\n  auto_tie_breaker: 1", "tie_breaker: lowest")]
    [InlineData("}\nquorum {\n  auto_tie_breaker: 1\n  auto_tie_breaker_node: 3 2", "tie_breaker: [\"c\", \"b\"]")]
    [InlineData("}\nquorum {\n  expected_votes: 5", "expected_votes: 5")]
    [InlineData("interface {\n linknumber: 0\n mcastport: 6000\n }\n", "links: [\"10.0.0.1:6000\"]")]
    public async Task Setting_with_an_equivalent_is_imported(string lines, string expected)
    {
        var run = await Import(ThreeNodeConfig.Replace("version: 2", lines, StringComparison.Ordinal), "--cluster", "other");

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Contains(expected, run.Output, StringComparison.Ordinal);
        Assert.Contains("\ncluster: \"other\"\n", run.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("crypto_cipher: none", "AES-256-GCM")]
    [InlineData("transport: udp", "UDP unicast")]
    [InlineData("secauth: off", "AES-256-GCM")]
    [InlineData("tokem: 1000", "unknown key, not imported")]
    [InlineData("cluster_uuid: 6f4b", "a cluster is identified by its name and its keys")]
    [InlineData("join: 50", "derived from the timing setting")]
    [InlineData("link_mode: activ", "\"activ\" is not passive, active or rr")]
    [InlineData("}\nquorum {\n  allow_downscale: 1\n  expected_votes_tracking: 1", "implied by allow_downscale")]
    [InlineData("}\nquorum {\n  two_node: 1", "there are 3 nodes; majority quorum applies")]
    [InlineData("}\nquorum {\n  expected_votes: 6", "would not be a quorum")]
    [InlineData("}\nquorum {\n  last_man_standing: 1\n  expected_votes_tracking: 1", "it conflicts with last_man_standing")]
    [InlineData("}\nquorum {\n  expected_votes: 1", "two partitions could both have quorum")]
    public async Task Setting_without_an_equivalent_is_reported_with_its_line_number(string line, string reason)
    {
        var run = await Import(ThreeNodeConfig.Replace("version: 2", line, StringComparison.Ordinal));

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Matches($"corosync.conf:[2345]: .*({reason})", run.Error);
    }

    [Theory]
    [InlineData(
        "ring0_addr: 10.0.0.1", "ring0_addr: 10.0.0.2", ":11: error: nodelist.node: 10.0.0.2:5405 is already the address of another node")]
    [InlineData("ring0_addr: 10.0.0.1", "ring0_addr: 0.0.0.0", ":7: error: nodelist.node.ring0_addr is 0.0.0.0, the wildcard address")]
    [InlineData("ring0_addr: 10.0.0.1", "ring0_addr: fe80::1", "link-local")]
    [InlineData("ring0_addr: 10.0.0.1", "ring0_addr: fd00::1", "one is IPv4 and the other IPv6")]
    [InlineData(
        "ring0_addr: 10.0.0.1", "ring0_addr: no such host",
        ":7: error: nodelist.node.ring0_addr is \"no such host\", which is neither an IP address nor a host name")]
    [InlineData("ring0_addr: 10.0.0.1", "ring0_addr: localhost", "specify the address with --address localhost=ADDRESS")]
    [InlineData("ring0_addr: 10.0.0.1", "ring1_addr: 10.0.0.1", "no link has an address for every node")]
    [InlineData("nodeid: 2", "nodeid: 1", ":14: error: nodelist.node.nodeid: 1 is already the id of another node")]
    [InlineData("name: b", "name: a", "is also named a")]
    [InlineData("nodeid: 2", "quorum_votes: many", "quorum_votes is \"many\", but must be a number from 0 to 1000000")]
    [InlineData(
        "ring0_addr: 10.0.0.3", "ring0_addr: 127.0.0.3", "127.0.0.3 and 10.0.0.1 are on the same link, but one is a loopback address")]
    [InlineData(
        "ring0_addr: 10.0.0.1", "ring0_addr: 010.0.0.1", "ring0_addr is \"010.0.0.1\", which is neither an IP address nor a host name")]
    [InlineData(
        "name: a", "name: a # alpha", ":8: error: nodelist.node.name: \"a # alpha\" (corosync does not support comments after a value)")]
    [InlineData(
        "cluster_name: web", "cluster_name: web # prod",
        ":3: error: totem.cluster_name: \"web # prod\" (corosync does not support comments after a value)")]
    [InlineData(
        "version: 2", "}\nquorum {\ndevice {\nmodel: net\nnet {\nhost: h\nalgorithm: fsplit\n}\n}",
        "quorum.device.net.algorithm is \"fsplit\", but must be ffsplit or lms")]
    [InlineData(
        "version: 2", "}\nquorum {\ndevice {\nmodel: net\n}",
        "quorum.device.net.host is missing, but must be the host name or address of the witness")]
    [InlineData(
        "version: 2", "}\nquorum {\ndevice {\nmodel: net\nnet {\nhost: 010.0.0.9\n}\n}",
        "quorum.device.net.host is \"010.0.0.9\", but must be the host name")]
    [InlineData(
        "version: 2", "}\nquorum {\n  auto_tie_breaker: 1\n  auto_tie_breaker_node: 9",
        "auto_tie_breaker_node is \"9\", but must be lowest")]
    [InlineData("nodelist {", "nodelist", "the line is not a section header")]
    [InlineData("version: 2", "version", ":2: error: the line is not a section header, a")]
    [InlineData("version: 2", "version: 2 }", "is never closed|closes a section|")]
    public async Task Invalid_corosync_file_exits_65_and_reports_the_error(string replaced, string replacement, string problem)
    {
        var run = await Import(ThreeNodeConfig.Replace(replaced, replacement, StringComparison.Ordinal));

        if (problem.EndsWith('|')) // Like corosync, the importer treats the brace as part of the value.
        {
            Assert.Equal(0, run.ExitCode);
            return;
        }
        Assert.Equal(65, run.ExitCode);
        Assert.Contains(problem, run.Error, StringComparison.Ordinal);
        Assert.Contains("MB1606", run.Error, StringComparison.Ordinal);
        Assert.Empty(run.Output);
    }

    [Fact]
    public async Task Host_name_is_resolved_by_the_address_option_and_becomes_the_node_name()
    {
        var text = ThreeNodeConfig.Replace("ring0_addr: 10.0.0.1", "ring0_addr: alpha.internal.example", StringComparison.Ordinal)
            .Replace("name: a\n", "\n", StringComparison.Ordinal);

        var run = await Import(text, "--address", "alpha.internal.example=10.9.9.9");

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Contains("{ name: \"alpha.internal.example\", id: 1, links: [\"10.9.9.9:5405\"] }", run.Output, StringComparison.Ordinal);
        Assert.Contains("the name is not resolved again later", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "[fd00::1]:5405")]
    [InlineData("ip_version: ipv4-6", "10.9.9.9:5405")]
    [InlineData("transport: udp", "10.9.9.9:5405")]
    [InlineData("transport: udp\nip_version: ipv6", "[fd00::1]:5405")]
    public void Host_name_with_several_addresses_resolves_to_the_one_corosync_would_use(string lines, string link)
    {
        var notes = new List<ImportNote>();
        var root = CorosyncFile.Read(
            Encoding.UTF8.GetBytes($"totem {{\n{lines}\n}}\nnodelist {{\nnode {{\nring0_addr: alpha\n}}\n}}\n"), notes);
        IReadOnlyList<IPAddress> resolved = [.. new[] { "127.0.1.1", "fe80::1", "10.9.9.9", "fd00::1" }.Select(IPAddress.Parse)];

        var imported = CorosyncImport.Run(
            root, new ImportOptions(null, [], new Dictionary<string, IReadOnlyList<IPAddress>> { ["alpha"] = resolved }), notes);

        Assert.Equal(link, imported?.Nodes[0].Links[0].ToString());
        Assert.Contains(notes, static note => note.Text.Contains("(choose with --address alpha=ADDRESS)", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Heuristics_are_parsed_as_in_corosync_and_incompatibilities_are_reported()
    {
        var run = await Import(ThreeNodeConfig.Replace("version: 2", """
            }
            quorum {
              device {
                model: net
                net {
                  host: q.example
                }
                heuristics {
                  mode: sync
                  exec_ping: /bin/ping -q -c 1 "www.example.org"
                  exec_test: /usr/bin/test -f /tmp/test.txt
                  exec_odd: /usr/bin/test "a b" = "a b"
                }
              }
            """, StringComparison.Ordinal));

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Contains(
            "heuristics: [\"/bin/ping -q -c 1 www.example.org\", \"/usr/bin/test -f /tmp/test.txt\"]", run.Output,
            StringComparison.Ordinal);
        Assert.Contains(
            "exec_test: membershipd cannot access home directories or other processes' files in /tmp", run.Error, StringComparison.Ordinal);
        Assert.Contains("exec_odd: not imported, because an argument is empty or contains a space", run.Error, StringComparison.Ordinal);
        Assert.Contains("heuristics.mode: sync is treated as on, so the commands run continuously", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Notes_with_the_same_reason_are_merged_on_screen_but_listed_separately_in_the_file()
    {
        var run = await Import(ThreeNodeConfig + "logging {\n to_syslog: yes\n debug: off\n}\n");

        Assert.Contains(
            "corosync.conf:23,24: logging.to_syslog, logging.debug: membershipd logs to standard error", run.Error,
            StringComparison.Ordinal);
        Assert.Contains("\n# line 24: logging.debug: membershipd logs", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Invalid_token_value_is_reported_without_a_note_about_the_default()
    {
        var run = await Import(ThreeNodeConfig.Replace("version: 2", "token: 10000 # ms", StringComparison.Ordinal));

        Assert.Contains("MB1606", run.Error, StringComparison.Ordinal);
        Assert.Contains("1 error, the first in line 2: totem.token is \"10000 # ms\"", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("a silent node stays a member", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Nodes_option_rejects_host_names()
    {
        var run = await Import("totem {\n token: 1000\n}\n", "--nodes", "n1=n1.test", "--cluster", "old");

        Assert.Equal(64, run.ExitCode);
        Assert.Contains("an import needs IP addresses", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task File_without_a_nodelist_requires_the_nodes_option()
    {
        const string MulticastConfig = "quorum {\n expected_votes: 5\n}\ntotem {\n token: 1000\n interface {\n ringnumber: 0\n"
            + " bindnetaddr: 10.0.0.0\n mcastaddr: 226.94.1.1\n }\n}\n";

        var refused = await Import(MulticastConfig);
        var named = await Import(MulticastConfig, "--nodes", "n1=10.0.0.1,n2=10.0.0.2,n3=10.0.0.3", "--cluster", "old");

        Assert.Equal(65, refused.ExitCode);
        Assert.Contains("specify the nodes with --nodes", refused.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("0 votes", refused.Error, StringComparison.Ordinal);
        Assert.Equal(0, named.ExitCode);
        // Corosync adds token_coefficient only for nodes in a nodelist.
        Assert.Contains("timing: { token: 2934ms, link_down: 2200ms }", named.Output, StringComparison.Ordinal);
        Assert.Contains(
            ":8: totem.interface.bindnetaddr: each node's addresses are listed in the nodes section", named.Error,
            StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--cluster", "a b", 64)]
    [InlineData("--cluster", "a\n", 64)]
    [InlineData("--address", "alpha", 64)]
    [InlineData("--nodes", "n1", 64)]
    public async Task Invalid_option_values_are_usage_errors(string option, string value, int exitCode)
    {
        Assert.Equal(exitCode, (await Import(ThreeNodeConfig, option, value)).ExitCode);
    }

    [Fact]
    public async Task Missing_or_oversized_file_exits_74()
    {
        await File.WriteAllBytesAsync(_scratch["huge"], new byte[CorosyncFile.BytesMax + 1]);

        Assert.Equal(74, (await Run("config", "import", _scratch["none"])).ExitCode);
        Assert.Equal(74, (await Run("config", "import", _scratch["huge"])).ExitCode);
    }

    [Fact]
    public async Task Control_characters_in_the_input_reach_neither_the_terminal_nor_the_YAML()
    {
        var run = await Import(ThreeNodeConfig.Replace("version: 2", "evil\e[2J\u2028cluster: x", StringComparison.Ordinal));

        Assert.Equal(0, run.ExitCode);
        Assert.DoesNotContain(
            run.Output + run.Error, static character => (char.IsControl(character) && character != '\n') || character == '\u2028');
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Fuzzed_input_never_throws_and_the_daemon_accepts_the_imported_configurations()
    {
        const int Seed = 20261121;
        const int Rounds = 4000;
        const int DaemonChecksMax = 12;
        var random = new Random(Seed);
        var samples = Directory.GetFiles(Path.Combine(SourceTree.Root, "tests/integration/Cli.Tests/corosync"), "*.conf")
            .Order(StringComparer.Ordinal)
            .Select(File.ReadAllBytes)
            .ToList();
        var lines = samples.SelectMany(static sample => Encoding.UTF8.GetString(sample).Split('\n')).ToList();
        var (importedCount, configurationsToCheck) = (0, new List<string>());
        for (var round = 0; round < Rounds; round++)
        {
            var bytes = Mutate(samples[random.Next(samples.Count)], lines, random);
            var notes = new List<ImportNote>();
            var root = CorosyncFile.Read(bytes, notes);
            var configuration = CorosyncImport.Run(
                root, new ImportOptions(null, [], new Dictionary<string, IReadOnlyList<System.Net.IPAddress>>()), notes);

            Assert.Equal(configuration is null, notes.Exists(static note => note.IsError));
            Assert.All(notes, note => Assert.InRange(note.Line, 0, bytes.Count(static each => each == '\n') + 1));
            if (configuration is null)
                continue;
            importedCount++;
            if (importedCount % 40 == 0 && configurationsToCheck.Count < DaemonChecksMax)
                configurationsToCheck.Add(configuration.Render(notes));
        }

        Assert.InRange(importedCount, 100, Rounds - 100); // Both successful and failed imports occur often enough.
        foreach (var text in configurationsToCheck)
        {
            await File.WriteAllTextAsync(_scratch["fuzzed.yaml"], text);
            var check = await Run("config", "check", _scratch["fuzzed.yaml"]);
            Assert.True(check.ExitCode == 0, $"seed {Seed}\n{check.Error}\n{text}");
        }
    }

    private static byte[] Mutate(byte[] sample, List<string> lines, Random random)
    {
        var text = Encoding.UTF8.GetString(sample).Split('\n').ToList();
        for (var change = random.Next(1, 5); change > 0; change--)
        {
            var at = random.Next(text.Count);
            switch (random.Next(5))
            {
                case 0: text.RemoveAt(at); break;
                case 1: text.Insert(at, lines[random.Next(lines.Count)]); break;
                case 2: text[at] = text[at].Replace('1', (char)('0' + random.Next(10))); break;
                case 3: text.Insert(at, text[random.Next(text.Count)]); break;
                default: text[at] = text[at].Length == 0 ? "{" : text[at][..random.Next(text[at].Length)]; break;
            }
            if (text.Count == 0) text.Add("");
        }
        var bytes = Encoding.UTF8.GetBytes(string.Join('\n', text));
        for (var noise = random.Next(8) == 0 ? random.Next(1, 20) : 0; noise > 0 && bytes.Length > 0; noise--)
            bytes[random.Next(bytes.Length)] = (byte)random.Next(256);
        return bytes;
    }
}
