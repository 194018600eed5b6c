using System.Text;
using Membership.Configuration;
using Membership.Daemon.Keeper;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.ResourceTypes;
using static Membership.Daemon.Tests.Problems.ProblemFactsBuilder;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests the keys <c>run_on</c>, <c>faulted</c> and <c>on_standby</c>, from the file to the commands for the keeper.</summary>
public sealed class NodeCommandTests
{
    private const string Standby = "stopped: [/bin/down], on_standby: true, wait: false";

    private static readonly NodeId First = new(1), Second = new(2);

    [Fact]
    public void Probe_keeps_its_nodes_in_the_replicated_text()
    {
        var text = Assert.Single(ReadResources(Standby, "{ command: [/bin/check, 'a b'], required: true, run_on: n2 }")[0].Probes);

        var probe = ResourceProbe.Parse(text);
        Assert.Equal(["/bin/check", "a b"], probe.Command);
        Assert.Equal((true, false, true), (ResourceProbe.IsRequired(text), probe.RunsOn(First), probe.RunsOn(Second)));
    }

    [Fact]
    public void Hook_without_the_new_keys_keeps_the_settings_that_earlier_releases_replicate() =>
        Assert.Equal("""{"stopped":["/bin/down"],"is_detached":true}""", ReadResources("stopped: [/bin/down], wait: false")[1].Settings);

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public void Hook_has_its_commands_and_prerequisites_only_on_its_nodes(ushort node, bool isListed)
    {
        var resources = ReadResources($"started: [/bin/up], {Standby}, run_on: [n2]");
        var start = new KeeperCommand.Start("notify", 1, "hook", resources[1].Settings, 1000);

        var sent = ResourceEnvironment.AddTo(start, new LocalFacts("n", node, static () => 0, static path => path), resources);

        var settings = HookSettings.Parse(Assert.IsType<KeeperCommand.Start>(sent).Settings);
        Assert.Equal((isListed, isListed), (settings.Started is not null, settings.NotifiesStandby()));
        Assert.Equal(isListed, KeeperReadiness.ListTargets(resources, new NodeId(node), static spec => spec.Name == "notify").Any());
    }

    [Theory]
    [InlineData("faulted: [/bin/fault]", "faulted", "needs wait: false")]
    [InlineData("stopped: [/bin/down], on_standby: true", "on_standby", "needs wait: false")]
    [InlineData("started: [/bin/up], on_standby: true, wait: false", "on_standby", "which is missing")]
    [InlineData("started: [/bin/up], run_on: n9", "run_on", "not a configured node")]
    public void Invalid_combination_is_an_error(string keys, string key, string text)
    {
        var error = Assert.Single(Read(keys, "/bin/true").Errors);

        Assert.EndsWith(key, error.Path, StringComparison.Ordinal);
        Assert.Contains(text, error.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, 2, 2, false, HookCondition.Standby)]
    [InlineData(true, 2, 2, null, HookCondition.None)]
    [InlineData(true, 2, 2, true, HookCondition.Faulted)]
    [InlineData(true, 1, 2, true, HookCondition.Faulted)]
    [InlineData(true, 1, 1, false, HookCondition.None)]
    [InlineData(true, 2, 1, false, HookCondition.None)]
    [InlineData(true, 0, 0, false, HookCondition.None)]
    [InlineData(false, 2, 2, false, HookCondition.None)]
    [InlineData(false, 2, 2, true, HookCondition.Faulted)]
    public void Condition_follows_the_owner_and_the_required_probes_of_the_group(
        bool isPrimary, ushort owner, ushort wanted, bool? fails, HookCondition expected)
    {
        var specs = ReadResources(Standby, "{ command: [/bin/check], required: true }");
        var status = CreateResourceStatus(owner == 0 ? ResourceState.Blocked : ResourceState.Running, owner == 0 ? null : owner);
        var resources = specs.Select(spec => status with { Spec = spec, Wanted = wanted == 0 ? null : new NodeId(wanted) });
        var tracker = new ProbeFailureTracker();
        tracker.ApplyProbeResults([(specs[0].Probes[0], fails)]);

        var conditions = HookConditions.List(
            FailoverState.Unknown with { IsPrimary = isPrimary, Resources = [.. resources] }, First, tracker.FailedProbes);

        Assert.Equal(expected, Assert.Single(conditions).Condition);
    }

    private static IReadOnlyList<ResourceSpec> ReadResources(string hook, string probe = "/bin/true") =>
        Assert.IsType<ClusterConfiguration>(Read(hook, probe).Configuration).Resources;

    private static ConfigurationResult Read(string hook, string probe) => ConfigurationReader.Read(
        "m.yaml",
        Encoding.UTF8.GetBytes($$"""
            cluster: web
            key_file: k
            nodes: [{ name: n1, id: 1, links: ["10.0.0.1:5405"] }, { name: n2, id: 2, links: ["10.0.0.2:5405"] }]
            resources:
              - { name: ip, type: ip, address: 10.0.0.100/24, probes: [{{probe}}] }
              - { name: notify, type: hook, same_node_as: ip, {{hook}} }
            """),
        null);
}
