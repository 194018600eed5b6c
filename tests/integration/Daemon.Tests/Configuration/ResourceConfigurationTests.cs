using System.Text;
using System.Text.Json;
using Membership.Configuration;
using Membership.Failover;
using Membership.Links;
using Membership.Settings;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>
/// Tests how the <c>resources</c> section of the configuration is parsed. Invalid sections are covered by wrong-files.txt.
/// </summary>
public sealed class ResourceConfigurationTests
{
    private const string Nodes = """
        cluster: web
        key_file: k
        nodes:
          - { name: n1, id: 1, links: ["10.0.0.1:5405"] }
          - { name: n2, id: 2, links: ["10.0.0.2:5405"] }
          - { name: n3, id: 3, links: ["10.0.0.3:5405"] }

        """;

    private const string SectionWithEveryKey = """
        resources:
          - name: report
            type: process
            command: [/usr/bin/report, --serve, "größer & <besser>"]
            directory: /var/lib/report
            environment: { TZ: UTC, LANG: C.UTF-8, EMPTY: "" }
            check: 5s
            check_command: [/usr/bin/curl, -f, "http://127.0.0.1/"]
            check_timeout: 2500ms
            prefer: [n2, 1]
            only: [n2, n1]
            with: web-ip
            after: [log, db]
            apart_from: batch
            failback: after 10m
            restarts: 0
            stop_timeout: 5s
            exclusive: true
          - { name: web-ip, type: ip, address: 10.0.0.100/24, interface: eth0, prefer: n1, failback: always }
          - { name: db, type: process, command: [/usr/bin/db] }
          - { name: log, type: ip, address: "FD00:0::64/64" }
          - { name: batch, type: process, command: [/usr/bin/batch], check_command: [/bin/true] }

        """;

    [Fact]
    public void Every_key_is_parsed_into_the_resource_spec()
    {
        var report = ReadValid(SectionWithEveryKey).Resources[0];

        Assert.Equal(("report", "process"), (report.Name, report.Type));
        Assert.Equal([new NodeId(2), new NodeId(1)], report.Prefer);
        Assert.Equal([new NodeId(1), new NodeId(2)], report.Only);
        Assert.Equal("web-ip", report.With);
        Assert.Equal(["db", "log"], report.After);
        Assert.Equal(["batch"], report.ApartFrom);
        Assert.Equal((Failback.After, TimeSpan.FromMinutes(10)), (report.Failback, report.FailbackAfter));
        Assert.Equal((0, TimeSpan.FromSeconds(5), true), (report.Restarts, report.StopTimeout, report.Exclusive));
    }

    [Fact]
    public void Settings_are_single_line_json_in_a_fixed_order_without_unset_keys()
    {
        var settings = ReadValid(SectionWithEveryKey).Resources.Select(resource => resource.Settings);

        Assert.Equal(
            [
                """{"command":["/usr/bin/report","--serve","größer & <besser>"],"directory":"/var/lib/report","environment":{"EMPTY":"","LANG":"C.UTF-8","TZ":"UTC"},"check":["/usr/bin/curl","-f","http://127.0.0.1/"],"check_interval_ms":5000,"check_timeout_ms":2500}""",
                """{"address":"10.0.0.100/24","interface":"eth0"}""",
                """{"command":["/usr/bin/db"]}""",
                """{"address":"fd00::64/64"}""",
                """{"command":["/usr/bin/batch"],"check":["/bin/true"],"check_interval_ms":10000,"check_timeout_ms":10000}""",
            ],
            settings);
    }

    [Theory]
    [InlineData("type: systemd, unit: nginx", """{"unit":"nginx.service","check_interval_ms":10000,"check_timeout_ms":10000}""")]
    [InlineData(
        "type: systemd, unit: data.mount, check: 2s, start_timeout: 5m",
        """{"unit":"data.mount","check_interval_ms":2000,"check_timeout_ms":2000,"start_timeout_ms":300000}""")]
    [InlineData("type: consumer", "{}")]
    [InlineData("type: script, script: x, monitor: true", """{"script":"x","check_interval_ms":10000,"check_timeout_ms":10000}""")]
    [InlineData(
        "type: script, script: x, monitor: false", """{"script":"x","monitor":false,"check_interval_ms":10000,"check_timeout_ms":10000}""")]
    [InlineData(
        "type: script, script: x, monitor: false, exclusive: true",
        """{"script":"x","monitor":false,"confirms_stop":true,"check_interval_ms":10000,"check_timeout_ms":10000}""")]
    [InlineData("type: script, script: httpd", """{"script":"httpd","check_interval_ms":10000,"check_timeout_ms":10000}""")]
    [InlineData(
        "type: script, script: /etc/ha.d/resource.d/drbddisk, arguments: r0, status: text, environment: { A: 1 }, check_timeout: 20s",
        """{"script":"/etc/ha.d/resource.d/drbddisk","arguments":["r0"],"environment":{"A":"1"},"status_is_text":true,"check_interval_ms":10000,"check_timeout_ms":20000}""")]
    public void Systemd_script_and_consumer_resources_produce_the_expected_settings(string keys, string settings) =>
        Assert.Equal(settings, ReadValid($"resources: [{{ name: db, {keys} }}]\n").Resources[0].Settings);

    [Fact]
    public void Omitted_resource_keys_get_their_defaults()
    {
        var resource = ReadValid("resources: [{ name: db, type: process, command: [/usr/bin/db] }]\n").Resources[0];

        Assert.Empty(resource.Prefer.Concat(resource.Only));
        Assert.Empty(resource.After.Concat(resource.ApartFrom));
        Assert.Null(resource.With);
        Assert.Equal(
            (Failback.Never, 3, TimeSpan.FromMinutes(1), false),
            (resource.Failback, resource.Restarts, resource.StopTimeout, resource.Exclusive));
    }

    [Theory]
    [InlineData("")]
    [InlineData("resources: []\n")]
    public void Missing_or_empty_resources_section_gives_no_resources_and_no_warnings(string section)
    {
        var result = Read(section);

        Assert.Empty(result.Configuration!.Resources);
        Assert.Empty(result.Warnings);
    }

    [Fact]
    public void Node_reference_matches_a_name_before_an_id()
    {
        const string NumericNames = "cluster: web\nkey_file: k\nnodes:\n  - { name: 2, id: 1, links: [\"10.0.0.1:5405\"] }\n"
            + "  - { name: 1, id: 2, links: [\"10.0.0.2:5405\"] }\n  - { name: n3, id: 3, links: [\"10.0.0.3:5405\"] }\n";
        var result = ConfigurationReader.Read(
            "m.yaml",
            Encoding.UTF8.GetBytes(NumericNames + "resources: [{ name: db, type: process, command: [/usr/bin/db], prefer: [1, 3] }]\n"),
            null);

        Assert.Equal([new NodeId(2), new NodeId(3)], result.Configuration!.Resources[0].Prefer);
    }

    [Fact]
    public void Resources_change_the_resources_digest_but_not_the_cluster_digest()
    {
        var (none, some) = (ReadValid(""), ReadValid(SectionWithEveryKey));

        Assert.Equal(none.Digest, some.Digest);
        Assert.NotEqual(none.ResourcesDigest, some.ResourcesDigest);
    }

    [Theory]
    [InlineData("only: [n1, n2]", "only: [2, n1]", true)]
    [InlineData("stop_timeout: 60s", "stop_timeout: 1m", true)]
    [InlineData("restarts: 3", "failback: never", true)]
    [InlineData("environment: { A: 1, B: 2 }", "environment: { B: 2, A: 1 }", true)]
    [InlineData("prefer: [n1, n2]", "prefer: [n2, n1]", false)]
    [InlineData("prefer: n1", "only: n1", false)]
    [InlineData("restarts: 3", "restarts: 4", false)]
    [InlineData("restarts: 3", "exclusive: true", false)]
    [InlineData("restarts: 3", "directory: /tmp", false)]
    public void Resources_digest_depends_on_values_and_not_on_their_formatting(string one, string other, bool isEqual)
    {
        var (first, second) = (ReadValid(Section(one)).ResourcesDigest, ReadValid(Section(other)).ResourcesDigest);

        Assert.Equal(isEqual, first == second);

        static string Section(string extraYaml) => $"resources: [{{ name: db, type: process, command: [/usr/bin/db], {extraYaml} }}]\n";
    }

    [Theory]
    [InlineData("exclusive: true")]
    [InlineData("split: serve-both")]
    public void Two_node_mode_accepts_a_resource_that_is_exclusive_or_serve_both(string setting)
    {
        const string TwoNode = "cluster: web\nkey_file: k\nquorum: { mode: two-node }\nnodes:\n  - { name: n1, id: 1, links: "
            + "[\"10.0.0.1:5405\"] }\n  - { name: n2, id: 2, links: [\"10.0.0.2:5405\"] }\n";
        var result = ConfigurationReader.Read(
            "m.yaml",
            Encoding.UTF8.GetBytes(TwoNode + "resources: [{ name: db, type: process, command: [/usr/bin/db], " + setting + " }]\n"), null);

        Assert.Empty(result.Errors);
        Assert.Equal(setting.StartsWith("split", StringComparison.Ordinal), result.Configuration!.Resources[0].ServesBothPartitions);
    }

    [Theory]
    [InlineData("", 1)]
    [InlineData(
        "quorum: { witness: { address: \"w:5403\", algorithm: ffsplit, ca_file: ca.pem, certificate_file: node.pem, key_file: "
        + "node.key } }\n",
        0)]
    public void Serve_both_in_majority_mode_causes_a_warning_only_without_a_witness(string quorum, int warnings)
    {
        var result = Read(quorum + "resources: [{ name: db, type: process, command: [/usr/bin/db], split: serve-both }]\n");

        Assert.Equal(
            warnings,
            result.Warnings.Count(static warning => warning.ToString().Contains(".split has no effect", StringComparison.Ordinal)));
    }

    [Fact]
    public void Failback_without_a_preferred_node_is_a_warning()
    {
        var warnings = Read("resources: [{ name: db, type: process, command: [/usr/bin/db], failback: always }]\n").Warnings;

        Assert.Contains(
            "m.yaml:7:74: resources[0].failback has no effect without prefer: there is no preferred node to fail back to.",
            warnings.Select(warning => warning.ToString()));
    }

    [Fact]
    public void At_most_500_resources_are_accepted()
    {
        var lines = string.Concat(
            Enumerable.Range(0, ConfigurationLimits.ResourcesMax)
                .Select(i => $"  - {{ name: r{i}, type: process, command: [/bin/a]{(i == 0 ? "" : $", with: r{i - 1}")} }}\n"));

        Assert.Equal(ConfigurationLimits.ResourcesMax, ReadValid("resources:\n" + lines).Resources.Count);
        var error = Assert.Single(Read("resources:\n" + lines + "  - { name: more, type: process, command: [/bin/a] }\n").Errors);
        Assert.Equal(
            "m.yaml:8:3: resources has 501 entries, above the maximum of 500. Combine related services into one resource.",
            error.ToString());
    }

    [Fact]
    public void The_effective_configuration_shows_each_resource()
    {
        var result = Read(SectionWithEveryKey);

        var text = EffectiveConfiguration.Format(result.Configuration!);
        var json = JsonDocument
            .Parse(EffectiveConfiguration.FormatCheckResultJson("m.yaml", result, self: null, effective: true)).RootElement
            .GetProperty("effective");

        Assert.Contains("\nresources = 5\n", text, StringComparison.Ordinal);
        Assert.Contains(
            "\nresource web-ip = ip prefer n1 failback always restarts 3 stop_timeout 60s exclusive false "
            + "{\"address\":\"10.0.0.100/24\",\"interface\":\"eth0\"}\n",
            text, StringComparison.Ordinal);
        Assert.Contains(
            "\nresource report = process with web-ip after db,log apart_from batch prefer n2,n1 only n1,n2 failback after 600s restarts 0 "
            + "stop_timeout 5s exclusive true {\"command\":",
            text, StringComparison.Ordinal);
        var report = json.GetProperty("resources")[0];
        Assert.Equal("/usr/bin/report", report.GetProperty("settings").GetProperty("command")[0].GetString());
        Assert.Equal(["n2", "n1"], report.GetProperty("prefer").EnumerateArray().Select(node => node.GetString()));
        Assert.Equal(5000, report.GetProperty("stop_timeout_ms").GetDouble());
    }

    [Fact]
    public void Stop_timeout_with_the_value_of_the_default_reaches_the_keeper_and_keeps_the_digest()
    {
        var omitted = Read("resources:\n  - { name: db, type: systemd, unit: db }").Configuration!;
        var pinned = Read("resources:\n  - { name: db, type: systemd, unit: db, stop_timeout: 60s }").Configuration!;

        Assert.Equal(omitted.ResourcesDigest, pinned.ResourcesDigest);
        Assert.Equal((null, 60_000), (GetSentTimeout(omitted), GetSentTimeout(pinned)));
        Assert.Contains("stop_timeout 60s (or the unit's, if longer) ", EffectiveConfiguration.Format(omitted), StringComparison.Ordinal);
        Assert.Contains("stop_timeout 60s exclusive", EffectiveConfiguration.Format(pinned), StringComparison.Ordinal);
        var differences = ConfigurationDifferences.ComparePinnedStopTimeouts(omitted.Resources, pinned.Resources);
        Assert.Equal("stop_timeout 60s", Assert.Single(differences).File);

        static long? GetSentTimeout(ClusterConfiguration file) => Daemon.Keeper.KeeperReadiness.CreateCommands(file.Resources, new(1))
            .OfType<KeeperContract.KeeperCommand.AddReadinessTarget>().Single().StopTimeoutMs;
    }

    [Fact]
    public void Restarts_of_an_address_with_the_value_of_the_default_is_a_change_only_from_version_8()
    {
        var omitted = ReadValid("resources:\n  - { name: ip, type: ip, address: 10.0.0.9/24 }");
        var pinned = ReadValid("resources:\n  - { name: ip, type: ip, address: 10.0.0.9/24, restarts: 3 }");

        var difference = Assert.Single(ConfigurationDifferences.Compare(pinned, omitted.Resources, pinned.Resources));
        Assert.Contains("restarts 3 (also for a failed check)", difference.File, StringComparison.Ordinal);
        Assert.Equal(omitted.ResourcesDigest, pinned.ResourcesDigest);
    }

    private static ConfigurationResult Read(string section) =>
        ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes(Nodes + section), null);

    private static ClusterConfiguration ReadValid(string section)
    {
        var result = Read(section);
        Assert.Empty(result.Errors.Select(error => error.ToString()));
        return Assert.IsType<ClusterConfiguration>(result.Configuration);
    }
}
