using System.Text;
using System.Text.Json;
using Membership.Configuration;
using Membership.Links;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests the fencing and watchdog settings of the configuration file. Invalid settings are covered by wrong-files.txt.</summary>
public sealed class FencingConfigurationTests
{
    private const string Ipmi = "fence: { agent: fence_ipmilan, ip: 10.0.9.11 }";

    private static readonly string[] NodesWithEveryKey =
    [
        """
        watchdog: { device: /dev/watchdog }, fence: [
                [ { agent: fence_apc, ip: 10.0.9.1, plug: 3 }, { agent: fence_apc, ip: 10.0.9.2, plug: 3 } ],
                { agent: fence_ipmilan, ip: 10.0.9.11, username: ha, lanplus: true, secret_file: ipmi.secret, off_within: 15s, after: off } ]
        """,
        "watchdog: { device: /dev/watchdog1, trusted: true }",
        Ipmi,
    ];

    [Fact]
    public void Every_fence_and_watchdog_key_is_parsed_into_the_node_configuration()
    {
        var nodes = ReadValid(NodesWithEveryKey).Nodes;

        Assert.Equal([2, 1], nodes[0].FencingLevels.Select(static level => level.Count));
        Assert.Equal(["ip=10.0.9.2", "plug=3"], Parameters(nodes[0].FencingLevels[0][1]));
        var ipmi = nodes[0].FencingLevels[1][0];
        Assert.Equal(
            ("fence_ipmilan", "/etc/membership/ipmi.secret", TimeSpan.FromSeconds(15), true),
            (ipmi.Agent, ipmi.SecretFile, ipmi.OffWithin, ipmi.StaysOff));
        Assert.Equal(["ip=10.0.9.11", "lanplus=true", "username=ha"], Parameters(ipmi));
        Assert.Equal(
            [new WatchdogConfiguration("/dev/watchdog", false), new WatchdogConfiguration("/dev/watchdog1", true), null],
            nodes.Select(static node => node.Watchdog));
        var only = Assert.Single(Assert.Single(nodes[2].FencingLevels));
        Assert.Equal((null, TimeSpan.FromSeconds(40), false), (only.SecretFile, only.OffWithin, only.StaysOff));

        static IEnumerable<string> Parameters(FenceDevice device) => device.Parameters.Select(static each => $"{each.Key}={each.Value}");
    }

    [Fact]
    public void Fencing_plan_lists_the_other_nodes_with_their_maximum_fencing_time()
    {
        var plan = ReadValid(NodesWithEveryKey, "fencing: { delay: 1m, for_locks: true }\n").CreateFencingPlan(new NodeId(3));

        var target = Assert.Single(plan.Devices);
        Assert.Equal((new NodeId(1), TimeSpan.FromSeconds(55), true), (target.Node, target.OffWithin, target.StaysOff));
        Assert.Equal((TimeSpan.FromMinutes(1), true), (plan.Delay, plan.ForLocks));
    }

    [Theory]
    [InlineData("timing: lan\n", 10, 12)]
    [InlineData("timing: lan\n", 11, 13)]
    [InlineData("timing: wan\n", 30, 38)]
    public void Default_two_node_fencing_delay_exceeds_view_change_plus_power_off_time(string timing, int offWithin, int delay)
    {
        var fence = $"fence: {{ agent: fence_ipmilan, ip: 10.0.9.11, off_within: {offWithin}s }}";

        Assert.Equal(TimeSpan.FromSeconds(delay), ReadValid([fence, fence], timing).Fencing.Delay);
    }

    [Theory]
    [InlineData("", "", 10, 12, 40, 42, false)]
    [InlineData("", "fencing: { delay: 15s }\n", 10, 15, 40, 42, false)]
    [InlineData("", "fencing: { delay: 1m }\n", 10, 60, 40, 60, false)]
    [InlineData(", off_within: 3s", "fencing: { delay: 5s }\n", 3, 5, 3, 5, false)]
    [InlineData(", off_within: 45s", "fencing: { delay: 15s }\n", 45, 47, 45, 47, true)]
    public void Times_of_a_pair_follow_the_protocol_version_and_a_short_delay_is_raised(
        string device, string fencing, int earlierLimit, int earlierDelay, int limit, int delay, bool needsVersion8)
    {
        var fence = $"fence: {{ agent: fence_ipmilan, ip: 10.0.9.11{device} }}";
        var configuration = ReadValid([fence, fence], fencing);

        var plan = configuration.CreateFencingPlan(new NodeId(1));

        var earlier = Assert.IsType<Failover.FencingPlan>(plan.Version7);
        Assert.Equal((earlierLimit, earlierDelay), (earlier.Devices[0].OffWithin.TotalSeconds, earlier.Delay.TotalSeconds));
        Assert.Equal((limit, delay), (plan.Devices[0].OffWithin.TotalSeconds, plan.Delay.TotalSeconds));
        Assert.Equal(needsVersion8, configuration.Fencing.IsDelayRefusedByVersion7);
    }

    [Fact]
    public void Fencing_settings_are_excluded_from_digests_and_always_come_from_the_local_file()
    {
        var (plain, local) = (ReadValid(["", "", ""]), ReadValid(NodesWithEveryKey, "fencing: { delay: 1m }\n"));

        Assert.Equal((plain.Digest, plain.RingDigest, plain.ResourcesDigest), (local.Digest, local.RingDigest, local.ResourcesDigest));
        var agreed = CanonicalConfigurationParser.Parse(local, ConfigurationDigest.ToCanonicalText(plain), out _);
        Assert.NotNull(agreed);
        Assert.Equal(local.CreateFencingPlan(new NodeId(2)).Devices, agreed.CreateFencingPlan(new NodeId(2)).Devices);
        Assert.Equal((local.Fencing, local.Nodes[1].Watchdog), (agreed.Fencing, agreed.Nodes[1].Watchdog));
    }

    [Fact]
    public void Differences_and_effective_configuration_show_fence_devices_but_hide_secrets()
    {
        string[] nodes =
        [
            "fence: { agent: fence_pve, ip: 10.0.9.1, token_secret: hunter2, secret_file: /s }", "watchdog: { device: /dev/watchdog }", "",
        ];
        var (before, after) = (ReadValid(["", "", ""]), ReadValid(nodes, "fencing: { for_locks: true }\n"));

        var differences = ConfigurationDifferences.Compare(before, after).ToDictionary(static each => each.What, static each => each.File);
        var text = EffectiveConfiguration.Format(after);
        var json = EffectiveConfiguration.FormatCheckResultJson(
            "m.yaml", new ConfigurationResult(after, [], []), self: null, effective: true);

        Assert.Equal(["fencing.for_locks", "nodes.n1.fence", "nodes.n2.watchdog"], differences.Keys.Order(StringComparer.Ordinal));
        Assert.Equal("fence_pve ip=10.0.9.1 token_secret=(hidden) secret_file /s off_within 40s after on", differences["nodes.n1.fence"]);
        Assert.Contains("node 1 = n1 votes 1 links 10.0.0.1:5405 fence fence_pve ip=10.0.9.1 ", text, StringComparison.Ordinal);
        Assert.Contains("node 2 = n2 votes 1 links 10.0.0.2:5405 watchdog /dev/watchdog\n", text, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", text + json, StringComparison.Ordinal);
        Assert.Equal(
            "10.0.9.1",
            JsonDocument.Parse(json).RootElement.GetProperty("effective").GetProperty("nodes")[0].GetProperty("fence")[0][0]
                .GetProperty("parameters")
                .GetProperty("ip")
                .GetString());
    }

    [Theory]
    [InlineData("exclusive: true", "exclusive: true, on_stop_failure: fence", true)]
    [InlineData("exclusive: false", "on_stop_failure: block", true)]
    [InlineData("exclusive: true", "exclusive: true, on_stop_failure: block", false)]
    [InlineData("restarts: 3", "on_stop_failure: fence", false)]
    public void On_stop_failure_changes_the_digest_only_if_it_differs_from_the_default(string one, string other, bool isEqual)
    {
        var (first, second) = (ReadValid(["", "", ""], Section(one)), ReadValid(["", "", ""], Section(other)));

        Assert.Equal(isEqual, first.ResourcesDigest == second.ResourcesDigest);
        Assert.Equal(isEqual, first.Resources[0].FencesOnStopFailure == second.Resources[0].FencesOnStopFailure);

        static string Section(string extraYaml) => $"resources: [{{ name: db, type: systemd, unit: db, {extraYaml} }}]\n";
    }

    [Theory]
    [InlineData("", "", "", "n1, n2, n3 have no fence device and no effective watchdog")]
    [InlineData(Ipmi, Ipmi, "", "n3 has no fence device and no effective watchdog")]
    [InlineData(Ipmi, Ipmi, "watchdog: { device: /dev/watchdog }", "")]
    public void Exclusive_resource_on_nodes_without_fencing_causes_a_warning(string one, string two, string three, string expected)
    {
        var warnings = Read([one, two, three], "resources: [{ name: db, type: systemd, unit: db, exclusive: true }]\n").Warnings;

        Assert.Equal(expected.Length == 0 ? 0 : 1, warnings.Count);
        Assert.All(warnings, warning => Assert.Contains(expected, warning.ToString(), StringComparison.Ordinal));
    }

    [Fact]
    public void Pair_without_a_witness_is_not_advised_a_watchdog_alone()
    {
        var file = Read(["", ""], "quorum: { mode: two-node }\nresources: [{ name: db, type: systemd, unit: db, exclusive: true }]\n");

        Assert.Contains(file.Warnings, static each => each.Text.Contains("those nodes, or add a witness", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("quorum: { mode: two-node }\n", Ipmi, "", "Only n1 can be fenced")]
    [InlineData(
        "quorum: { mode: two-node }\n", "watchdog: { device: /dev/watchdog }", "",
        "has a watchdog, but self-fencing does not work in quorum.mode two-node without a witness")]
    [InlineData(
        "quorum: { mode: two-node, witness: { address: \"w:5403\", algorithm: ffsplit, ca_file: a, certificate_file: b, key_file: c } }\n",
        "watchdog: { device: /dev/watchdog }", "", "")]
    public void Ineffective_fencing_in_a_two_node_cluster_causes_a_warning(string quorum, string one, string other, string expected)
    {
        var warnings = Read([one, other], quorum).Warnings
            .Where(static warning =>
                warning.Text.Contains("fence device", StringComparison.Ordinal)
                || warning.Text.Contains("watchdog", StringComparison.Ordinal) || warning.Text.Contains("level", StringComparison.Ordinal))
            .ToList();

        Assert.Equal(expected.Length == 0 ? 0 : 1, warnings.Count);
        Assert.All(warnings, warning => Assert.Contains(expected, warning.ToString(), StringComparison.Ordinal));
    }

    private static ConfigurationResult Read(string[] nodes, string extraYaml = "")
    {
        var list = string.Concat(
            nodes.Select(static (settings, i) =>
                $"  - {{ name: n{i + 1}, id: {i + 1}, links: "
                + $"[\"10.0.0.{i + 1}:5405\"]{(settings.Length == 0 ? "" : $", {settings}")} }}\n"));
        return ConfigurationReader.Read(
            "/etc/membership/m.yaml", Encoding.UTF8.GetBytes($"cluster: web\nkey_file: k\nnodes:\n{list}{extraYaml}"), null);
    }

    private static ClusterConfiguration ReadValid(string[] nodes, string extraYaml = "")
    {
        var result = Read(nodes, extraYaml);
        Assert.Empty(result.Errors.Select(static error => error.ToString()));
        return result.Configuration!;   // not null: there are no errors
    }
}
