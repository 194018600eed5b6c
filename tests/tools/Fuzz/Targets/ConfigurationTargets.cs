using System.Text;
using Membership.Configuration;
using Membership.Daemon.Witness.Server;
using Membership.Fuzz.Engine;
using Membership.Import;
using Membership.Import.Corosync;

namespace Membership.Fuzz.Targets;

/// <summary>Helpers shared by the fuzz targets for YAML files.</summary>
internal static class YamlFuzzing
{
    public static IReadOnlyList<string> Outcomes { get; } =
    [
        "read", "mistakes in values", "not valid YAML", "not UTF-8", "a control character", "a tab", "empty", "a second document",
        "anchors, aliases, tags or too deep", "no map",
    ];

    public static IReadOnlyList<byte[]> DictionaryTokens { get; } = [.. new[]
    {
        "cluster", "key_file", "timing", "link_policy", "link_priorities", "datagram_max", "ring", "quorum", "nodes", "api", "telemetry",
        "link_rates", "[any, 115200baud]",
        "resources", "name", "id", "links", "votes", "mode",
        "majority", "wait_for_all", "socket", "tcp", "tls", "roles", "page", "token", "consensus", "link_down", "listen", "ca",
        "certificate", "key", "clusters", "algorithm", "any", "true", "false",
        "null", "~", "250ms", "1s", "64KiB", "0", "-1", "1e9", "99999999999999999999", "0x10", "\"\"", "[]", "{}", ": ", "- ", "\n", "\n  ",
        "&a ", "*a", "!!str ", "%YAML 1.2\n", "\n---\n", "|\n", ">\n", "? ",
        "<<: ", "10.0.0.1:5405", "[fd00::1]:5405", "10.0.0.0/24:7801", "user:alice", "cert:*", "others", "type", "process", "command",
        "with", "after", "apart_from", "only", "/bin/a", "fence", "fencing", "watchdog", "agent", "fence_apc", "cuts", "power", "delay",
        "\ufeff", "\u0085", "\u2028",
    }.Select(Encoding.UTF8.GetBytes)];

    /// <summary>Returns the index of the outcome that corresponds to the first configuration error, or 0 if there is no error.</summary>
    public static int ClassifyErrors(IReadOnlyList<ConfigurationError> errors)
    {
        if (errors.Count == 0) return 0;
        if (errors.Any(error =>
            error.Text.Contains("is not allowed in a configuration", StringComparison.Ordinal)
            || error.Text.Contains("are nested more than", StringComparison.Ordinal)))
            return 8;
        var text = errors[0].Text;
        if (text.StartsWith("invalid YAML", StringComparison.Ordinal)) return 2;
        if (text.Contains("is not valid UTF-8", StringComparison.Ordinal)) return 3;
        if (text.StartsWith("control character", StringComparison.Ordinal)) return 4;
        if (text.StartsWith("YAML does not allow tabs", StringComparison.Ordinal)) return 5;
        if (text.StartsWith("the file is empty", StringComparison.Ordinal)) return 6;
        if (text.StartsWith("a second YAML document", StringComparison.Ordinal)) return 7;
        return text.Contains("but must be a map", StringComparison.Ordinal) && errors[0].Path.Length == 0 ? 9 : 1;
    }

    /// <summary>Checks that every error, with its source location and remedy, prints as one line without control characters.</summary>
    public static void CheckErrorsArePrintable(IReadOnlyList<ConfigurationError> errors)
    {
        foreach (var error in errors)
        {
            var line = error.ToString();
            if (line.AsSpan().ContainsAnyInRange('\0', '\u001f') && !line.Contains("\n  (umask", StringComparison.Ordinal))
                throw new PropertyViolationException("an error message contains a control character that could corrupt a terminal");
        }
    }

    public static SeedInput TextSeed(string name, string text) => new(name, Encoding.UTF8.GetBytes(text));
}

/// <summary>Base class for fuzzing a YAML configuration file. The parser must return either a configuration or a list of errors.</summary>
internal abstract class YamlTarget : FuzzTarget
{
    public override IReadOnlyList<string> ExpectedOutcomes => YamlFuzzing.Outcomes;

    public override bool IsText => true;

    // YamlDotNet allocates an object per token, the tree has an object per node, and each error (at most 100) has a message.
    public override long GetAllocationLimit(int length) => (700L * length) + (400 * 1024);

    public override int MinExecutionsPerSecond => 0;

    public override IReadOnlyList<byte[]> DictionaryTokens => YamlFuzzing.DictionaryTokens;

    public override int Run(ReadOnlySpan<byte> input)
    {
        var isRead = TryParseConfiguration(input, out var errors);
        YamlFuzzing.CheckErrorsArePrintable(errors);
        if (isRead != (errors.Count == 0))
            throw new PropertyViolationException(
                isRead
                    ? "the parser returned both a configuration and errors"
                    : "the parser returned neither a configuration nor an error");
        return YamlFuzzing.ClassifyErrors(errors);
    }

    /// <summary>Parses the input. Returns true if it yields a configuration.</summary>
    protected abstract bool TryParseConfiguration(ReadOnlySpan<byte> input, out IReadOnlyList<ConfigurationError> errors);
}

/// <summary>Fuzzes the cluster configuration file.</summary>
internal sealed class ConfigurationTarget : YamlTarget
{
    public override string Name => "configuration/membership";

    public override int CampaignWeight => 4;

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        const string Example = """
            cluster: web
            key_file: web.key
            timing: lan
            quorum: { mode: majority, wait_for_all: false }
            nodes:
              - { name: n1, id: 1, links: ["10.0.0.1:5405", "192.168.1.1:5405"], votes: 1 }
              - { name: n2, id: 2, links: ["10.0.0.2:5405", "192.168.1.2:5405"] }
            api: { socket: /run/membership/api.sock, page: "127.0.0.1:7800" }

            """;
        yield return YamlFuzzing.TextSeed("example", Example);
        yield return YamlFuzzing.TextSeed(
            "timing",
            Example.Replace("timing: lan", "timing: { token: 1s, consensus: 1200ms, link_down: 600ms }", StringComparison.Ordinal));
        yield return YamlFuzzing.TextSeed(
            "ring", Example + "ring: { post_token: 64KiB, window: 1MiB }\nlink_priorities: [2, 1]\nlink_policy: active\n");
        yield return YamlFuzzing.TextSeed(
            "roles",
            Example.Replace("page:", "roles: { read: [others], app: [\"user:1000\", \"group:ops\"] }, page:", StringComparison.Ordinal));
        yield return YamlFuzzing.TextSeed("resources", Example + """
            resources:
              - { name: web-ip, type: ip, address: 10.0.0.100/24, interface: eth0, prefer: [n1, 2], failback: after 10m }
              - { name: web, type: process, command: [/bin/web, -v], environment: { A: 1 }, check: 10s, check_command: [/bin/true], with: web-ip, only: n1 }
              - { name: db, type: process, command: [/bin/db], after: [web, web-ip], apart_from: web, restarts: 5, stop_timeout: 10s, exclusive: true }

            """);
        yield return YamlFuzzing.TextSeed(
            "agents", Example.Replace("votes: 1", "has: { memory: 32, san: a }", StringComparison.Ordinal) + """
            resources:
              - { name: vg, type: ocf, agent: "heartbeat:LVM", only: { san: [a, b] }, parameters: { volgrpname: w }, secret_files: { key: /s } }
              - { name: pages, type: mount, device: /dev/w/pages, at: /srv/w, fstype: xfs, options: [noatime], fsck: auto, with: vg }
              - { name: wiki, type: container, runtime: podman, image: localhost/w, volumes: ["/srv/w:/data"], with: pages, needs: { memory: 12 } }
              - { name: smart, type: ocf, agent: "pacemaker:HealthSMART", copies: all, check_level: 10 }
              - { name: app, type: systemd, unit: app, copies: [n1, n2], with_copy: [smart] }

            """);
        yield return YamlFuzzing.TextSeed(
            "power",
            Example.Replace(
                "votes: 1",
                "watchdog: { device: /dev/watchdog }, fence: [[{ agent: fence_apc, plug: 3 }, { agent: fence_apc, plug: 4 }], { agent: "
                + "fence_ipmilan, ip: 10.0.9.1, secret_file: s, off_within: 5s, after: off }]",
                StringComparison.Ordinal)
            + "fencing: { delay: 1m, for_locks: true }\n");
        yield return YamlFuzzing.TextSeed(
            "json", "{\"cluster\":\"web\",\"key_file\":\"k\",\"nodes\":[{\"name\":\"n1\",\"id\":1,\"links\":[\"[fd00::1]:5405\"]}]}");
        yield return YamlFuzzing.TextSeed("anchor", "cluster: &a web\nkey_file: *a\n");
        yield return YamlFuzzing.TextSeed("tag", "cluster: !!str web\n");
        yield return YamlFuzzing.TextSeed("two-documents", Example + "---\ncluster: other\n");
        yield return YamlFuzzing.TextSeed("unclosed", "cluster: [web\n");
        yield return YamlFuzzing.TextSeed("list", "- a\n- b\n");
        yield return YamlFuzzing.TextSeed("deep", string.Concat(Enumerable.Repeat("[", 40)));
        yield return YamlFuzzing.TextSeed("tab", "cluster: web\n\tkey_file: k\n");
        yield return new SeedInput("not-utf8", [.. "cluster: "u8, 0xff, 0xfe]);
        yield return new SeedInput("control", [.. "cluster: "u8, 7, (byte)'\n']);
        yield return YamlFuzzing.TextSeed("nothing", "# nothing\n");
    }

    protected override bool TryParseConfiguration(ReadOnlySpan<byte> input, out IReadOnlyList<ConfigurationError> errors)
    {
        var result = ConfigurationReader.Read("membership.yaml", input, null);
        errors = result.Errors;
        return result.Configuration is not null;
    }
}

/// <summary>Fuzzes the witness configuration file.</summary>
internal sealed class WitnessConfigurationTarget : YamlTarget
{
    public override string Name => "configuration/witness";

    public override int MaxInputBytes => 512;

    public override int CampaignWeight => 2;

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return YamlFuzzing.TextSeed(
            "any", "listen: \"0.0.0.0:7802\"\ntls: { ca: ca.pem, certificate: witness.pem, key: witness.key }\nclusters: any\n");
        yield return YamlFuzzing.TextSeed(
            "list",
            "listen: \"[::]:7802\"\ntls: { ca: ca.pem, certificate: witness.pem, key: witness.key }\nclusters: [{ name: web, algorithm: "
            + "ffsplit }, { name: db }]\n");
        yield return YamlFuzzing.TextSeed("anchor", "listen: &a \"0.0.0.0:7802\"\n");
        yield return YamlFuzzing.TextSeed(
            "two-documents", "listen: \"0.0.0.0:7802\"\ntls: { ca: a, certificate: b, key: c }\nclusters: any\n---\nmore: 1\n");
        yield return YamlFuzzing.TextSeed("unclosed", "tls: { ca: a\n");
        yield return YamlFuzzing.TextSeed("scalar", "listen\n");
        yield return YamlFuzzing.TextSeed("tab", "listen: x\n\ttls: y\n");
        yield return new SeedInput("not-utf8", [.. "listen: "u8, 0xff]);
        yield return new SeedInput("control", [.. "listen: "u8, 7]);
        yield return YamlFuzzing.TextSeed("nothing", "#\n");
    }

    protected override bool TryParseConfiguration(ReadOnlySpan<byte> input, out IReadOnlyList<ConfigurationError> errors)
    {
        var list = new ConfigurationErrorList("witness.yaml");
        var configuration = WitnessServerConfiguration.Read("witness.yaml", input, list);
        errors = list.Errors;
        return configuration is not null;
    }
}

/// <summary>Fuzzes the import of corosync.conf. A successful import must produce a valid configuration.</summary>
internal sealed class CorosyncImportTarget : FuzzTarget
{
    private static readonly ImportOptions DefaultOptions = new(null, [], new Dictionary<string, IReadOnlyList<System.Net.IPAddress>>());

    public override string Name => "import/corosync";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } =
        ["imported", "no corosync.conf", "a corosync.conf that makes no configuration"];

    public override bool IsText => true;

    // Lines, words and notes are strings. At most 20 errors are reported, but every line without an equivalent gets a note.
    public override long GetAllocationLimit(int length) => (400L * length) + (1024 * 1024);

    public override int MinExecutionsPerSecond => 0;

    public override int CampaignWeight => 3;

    public override IReadOnlyList<byte[]> DictionaryTokens { get; } = [.. new[]
    {
        "totem {\n", "nodelist {\n", "node {\n", "quorum {\n", "device {\n", "interface {\n", "net {\n", "}\n", "\n", ": ", "version: 2\n",
        "cluster_name: ", "token: ", "consensus: ", "token_coefficient: ", "link_mode: ", "passive", "rr",
        "ring0_addr: ", "ring1_addr: ", "nodeid: ", "name: ", "quorum_votes: ", "provider: corosync_votequorum\n", "two_node: 1\n",
        "wait_for_all: 1\n", "expected_votes: ", "last_man_standing: 1\n", "auto_tie_breaker: 1\n",
        "auto_tie_breaker_node: ", "allow_downscale: 1\n", "model: net\n", "host: ", "algorithm: ffsplit\n", "knet_link_priority: ",
        "linknumber: ", "bindnetaddr: ", "mcastport: ", "10.0.0.1", "fd00::1", "0", "1", "4294967296", "-1", "#",
    }.Select(Encoding.ASCII.GetBytes)];

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        const string Example = """
            totem {
                version: 2
                cluster_name: web
                transport: knet
                token: 3000
            }
            quorum {
                provider: corosync_votequorum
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
            }

            """;
        yield return YamlFuzzing.TextSeed("example", Example);
        yield return YamlFuzzing.TextSeed(
            "two-node", Example.Replace("corosync_votequorum", "corosync_votequorum\n    two_node: 1", StringComparison.Ordinal));
        yield return YamlFuzzing.TextSeed(
            "device",
            Example.Replace(
                "corosync_votequorum\n",
                "corosync_votequorum\n    device {\n        model: net\n        net {\n            host: 10.0.0.9\n            algorithm: "
                + "ffsplit\n        }\n    }\n",
                StringComparison.Ordinal));
        yield return YamlFuzzing.TextSeed(
            "interfaces",
            Example.Replace(
                "    token: 3000\n",
                "    interface {\n        linknumber: 0\n        knet_link_priority: 2\n        mcastport: 5500\n    }\n"
                + "    link_mode: rr\n",
                StringComparison.Ordinal));
        yield return YamlFuzzing.TextSeed("unclosed", "totem {\n  version: 2\n");
        yield return YamlFuzzing.TextSeed("text", "this is no configuration\n");
        yield return YamlFuzzing.TextSeed("no-nodes", "totem {\n  version: 2\n}\n");
        yield return YamlFuzzing.TextSeed("twice", Example.Replace("nodeid: 2", "nodeid: 1", StringComparison.Ordinal));
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        var notes = new List<ImportNote>();
        var root = CorosyncFile.Read(input.ToArray(), notes);
        if (notes.Exists(note => note.IsError)) return 1;
        _ = CorosyncImport.FindHostNames(root);
        if (CorosyncImport.Run(root, DefaultOptions, notes) is not { } imported)
            return notes.Exists(note => note.IsError)
                ? 2
                : throw new PropertyViolationException("the import returned neither a configuration nor an error");
        var text = imported.Render(notes);
        var read = ConfigurationReader.Read("membership.yaml", Encoding.UTF8.GetBytes(text), null);
        return read.Errors.Count == 0
            ? 0
            : throw new PropertyViolationException($"the imported configuration is invalid: {read.Errors[0].Path} {read.Errors[0].Text}");
    }
}
