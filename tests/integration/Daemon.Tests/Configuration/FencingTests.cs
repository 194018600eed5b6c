using System.Text;
using System.Text.Json;
using Membership.Daemon.Configuration;
using Membership.Links;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests the fencing and watchdog settings of the configuration file. Invalid settings are covered by wrong-files.txt.</summary>
public sealed class FencingTests
{
    private const string Ipmi = "fence: { agent: fence_ipmilan, ip: 10.0.9.11 }";

    private static readonly string[] EveryWord =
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
    public void Every_word_reaches_the_node()
    {
        var nodes = Good(EveryWord).Nodes;

        Assert.Equal([2, 1], nodes[0].Fence.Select(static level => level.Count));
        Assert.Equal(["ip=10.0.9.2", "plug=3"], Parameters(nodes[0].Fence[0][1]));
        var ipmi = nodes[0].Fence[1][0];
        Assert.Equal(("fence_ipmilan", "/etc/membership/ipmi.secret", TimeSpan.FromSeconds(15), true), (ipmi.Agent, ipmi.SecretFile, ipmi.OffWithin, ipmi.StaysOff));
        Assert.Equal(["ip=10.0.9.11", "lanplus=true", "username=ha"], Parameters(ipmi));
        Assert.Equal([new WatchdogConfiguration("/dev/watchdog", false), new WatchdogConfiguration("/dev/watchdog1", true), null], nodes.Select(static node => node.Watchdog));
        var only = Assert.Single(Assert.Single(nodes[2].Fence));
        Assert.Equal((null, TimeSpan.FromSeconds(10), false), (only.SecretFile, only.OffWithin, only.StaysOff));

        static IEnumerable<string> Parameters(FenceDevice device) => device.Parameters.Select(static each => $"{each.Key}={each.Value}");
    }

    [Fact]
    public void The_plan_of_a_node_has_the_other_machines_and_the_longest_time_they_take()
    {
        var plan = Good(EveryWord, "fencing: { delay: 1m, for_locks: true }\n").CreateFencingPlan(new NodeId(3));

        var target = Assert.Single(plan.Devices);
        Assert.Equal((new NodeId(1), TimeSpan.FromSeconds(25), true), (target.Node, target.OffWithin, target.StaysOff));
        Assert.Equal((TimeSpan.FromMinutes(1), true), (plan.Delay, plan.ForLocks));
    }

    [Theory]
    [InlineData("timing: lan\n", 10, 12)]
    [InlineData("timing: lan\n", 11, 13)]
    [InlineData("timing: wan\n", 30, 38)]
    public void A_pair_waits_longer_than_a_new_view_and_the_devices_take(string timing, int offWithin, int delay)
    {
        var fence = $"fence: {{ agent: fence_ipmilan, ip: 10.0.9.11, off_within: {offWithin}s }}";

        Assert.Equal(TimeSpan.FromSeconds(delay), Good([fence, fence], timing).Fencing.Delay);
    }

    [Fact]
    public void Power_is_no_part_of_what_parts_two_nodes_and_is_never_taken_from_another_one()
    {
        var (plain, local) = (Good(["", "", ""]), Good(EveryWord, "fencing: { delay: 1m }\n"));

        Assert.Equal((plain.Digest, plain.RingDigest, plain.ResourcesDigest), (local.Digest, local.RingDigest, local.ResourcesDigest));
        var agreed = CanonicalConfigurationParser.Parse(local, ConfigurationDigest.ToCanonicalText(plain), out _);
        Assert.NotNull(agreed);
        Assert.Equal(local.CreateFencingPlan(new NodeId(2)).Devices, agreed.CreateFencingPlan(new NodeId(2)).Devices);
        Assert.Equal((local.Fencing, local.Nodes[1].Watchdog), (agreed.Fencing, agreed.Nodes[1].Watchdog));
    }

    [Fact]
    public void Differences_and_effective_values_name_devices_and_hide_secrets()
    {
        string[] nodes = ["fence: { agent: fence_pve, ip: 10.0.9.1, token_secret: hunter2, secret_file: /s }", "watchdog: { device: /dev/watchdog }", ""];
        var (before, after) = (Good(["", "", ""]), Good(nodes, "fencing: { for_locks: true }\n"));

        var differences = ConfigurationDifferences.Compare(before, after).ToDictionary(static each => each.What, static each => each.File);
        var text = EffectiveConfiguration.Format(after);
        var json = EffectiveConfiguration.Json("m.yaml", new ConfigurationResult(after, [], []), self: null, effective: true);

        Assert.Equal(["fencing.for_locks", "nodes.n1.fence", "nodes.n2.watchdog"], differences.Keys.Order(StringComparer.Ordinal));
        Assert.Equal("fence_pve ip=10.0.9.1 token_secret=(hidden) secret_file /s off_within 10s after on", differences["nodes.n1.fence"]);
        Assert.Contains("node 1 = n1 votes 1 links 10.0.0.1:5405 fence fence_pve ip=10.0.9.1 ", text, StringComparison.Ordinal);
        Assert.Contains("node 2 = n2 votes 1 links 10.0.0.2:5405 watchdog /dev/watchdog\n", text, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", text + json, StringComparison.Ordinal);
        Assert.Equal("10.0.9.1", JsonDocument.Parse(json).RootElement.GetProperty("effective").GetProperty("nodes")[0].GetProperty("fence")[0][0].GetProperty("parameters").GetProperty("ip").GetString());
    }

    [Theory]
    [InlineData("exclusive: true", "exclusive: true, on_stop_failure: fence", true)]
    [InlineData("exclusive: false", "on_stop_failure: block", true)]
    [InlineData("exclusive: true", "exclusive: true, on_stop_failure: block", false)]
    [InlineData("restarts: 3", "on_stop_failure: fence", false)]
    public void A_stop_that_fails_is_in_the_digest_only_where_it_is_not_as_usual(string one, string other, bool isEqual)
    {
        var (first, second) = (Good(["", "", ""], Section(one)), Good(["", "", ""], Section(other)));

        Assert.Equal(isEqual, first.ResourcesDigest == second.ResourcesDigest);
        Assert.Equal(isEqual, first.Resources[0].FencesOnStopFailure == second.Resources[0].FencesOnStopFailure);

        static string Section(string more) => $"resources: [{{ name: db, type: systemd, unit: db, {more} }}]\n";
    }

    [Theory]
    [InlineData("", "", "", "n1, n2, n3 have no fence device and no effective watchdog")]
    [InlineData(Ipmi, Ipmi, "", "n3 has no fence device and no effective watchdog")]
    [InlineData(Ipmi, Ipmi, "watchdog: { device: /dev/watchdog }", "")]
    public void What_is_exclusive_and_would_wait_for_a_person_is_a_warning(string one, string two, string three, string expected)
    {
        var warnings = Read([one, two, three], "resources: [{ name: db, type: systemd, unit: db, exclusive: true }]\n").Warnings;

        Assert.Equal(expected.Length == 0 ? 0 : 1, warnings.Count);
        Assert.All(warnings, warning => Assert.Contains(expected, warning.ToString(), StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("quorum: { mode: two-node }\n", Ipmi, "", "Only n1 can be fenced")]
    [InlineData("quorum: { mode: two-node }\n", "watchdog: { device: /dev/watchdog }", "", "has a watchdog, but self-fencing does not work in quorum.mode two-node without a witness")]
    [InlineData("quorum: { mode: two-node, witness: { address: \"w:5403\", algorithm: ffsplit, ca_file: a, certificate_file: b, key_file: c } }\n", "watchdog: { device: /dev/watchdog }", "", "")]
    [InlineData("quorum: { mode: two-node }\n", "fence: [{ agent: fence_apc, plug: 1 }, { agent: fence_apc, plug: 2 }]", Ipmi, "put them in one level")]
    public void A_pair_is_warned_of_what_does_not_do_what_it_seems_to(string quorum, string one, string other, string expected)
    {
        var warnings = Read([one, other], quorum).Warnings.Where(static warning => warning.Text.Contains("fence device", StringComparison.Ordinal) || warning.Text.Contains("watchdog", StringComparison.Ordinal) || warning.Text.Contains("level", StringComparison.Ordinal)).ToList();

        Assert.Equal(expected.Length == 0 ? 0 : 1, warnings.Count);
        Assert.All(warnings, warning => Assert.Contains(expected, warning.ToString(), StringComparison.Ordinal));
    }

    private static ConfigurationResult Read(string[] nodes, string more = "")
    {
        var list = string.Concat(nodes.Select(static (words, i) => $"  - {{ name: n{i + 1}, id: {i + 1}, links: [\"10.0.0.{i + 1}:5405\"]{(words.Length == 0 ? "" : $", {words}")} }}\n"));
        return ConfigurationReader.Read("/etc/membership/m.yaml", Encoding.UTF8.GetBytes($"cluster: web\nkey_file: k\nnodes:\n{list}{more}"), null);
    }

    private static ClusterConfiguration Good(string[] nodes, string more = "")
    {
        var result = Read(nodes, more);
        Assert.Empty(result.Errors.Select(static mistake => mistake.ToString()));
        return result.Configuration!;   // not null: there are no errors
    }
}
