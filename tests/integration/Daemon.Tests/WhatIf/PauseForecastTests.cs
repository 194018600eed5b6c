using System.Text;
using Membership.Configuration;
using Membership.Daemon.WhatIf;
using Membership.Failover;
using Membership.Failover.Tests;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Tests.WhatIf;

/// <summary>Tests what <c>mbr whatif pause</c> predicts for node 1.</summary>
public sealed class PauseForecastTests
{
    private const string Gfs2 = """
        resources:
          - { name: dlm, type: ocf, agent: 'membership:dlm', copies: all }
          - { name: data, type: mount, device: /dev/sdb, at: /srv, fstype: gfs2, copies: all, with_copy: dlm }
        """;

    private const string Nfs = "resources: [{ name: data, type: mount, device: 'files:/export', at: /srv, copies: all }]";
    private static readonly NodeId First = new(1);

    [Theory]
    [InlineData(3, "", 500, false, false, "stays a member")]
    [InlineData(3, "", 3000, true, true, "returns within the grace")]
    [InlineData(3, Nfs, 3000, true, true, "returns within the grace")]
    [InlineData(3, Gfs2, 3000, true, false, "without the grace")]
    [InlineData(3, "", 8000, true, false, "outlasts the grace")]
    [InlineData(2, "", 3000, false, false, "No node has quorum")]
    public void Effect_depends_on_the_length_and_on_what_waits(int nodes, string yaml, uint ms, bool isLost, bool returns, string note)
    {
        var forecast = Pause(nodes, yaml, ms);

        Assert.Equal((isLost, returns), (forecast.Scenario.Lost.Contains(First), forecast.Returning.Contains(First)));
        Assert.Contains(note, Assert.Single(forecast.Scenario.Notes), StringComparison.Ordinal);
    }

    [Fact]
    public void Node_that_returns_keeps_its_exclusive_group_and_what_cannot_fail_over()
    {
        var before = Place("ip; db with=ip exclusive; web; local only=1", static _ => First);
        var after = Place("ip; db with=ip exclusive; web; local only=1", static name => name == "local" ? null : new NodeId(2));

        var predicted = Pause(3, "", 3000).RestoreKeptResources(before, after);

        Assert.Equal(["ip", "db", "local"], from each in predicted.Resources where each.Owner == First select each.Spec.Name);
    }

    [Theory]
    [InlineData(3000, "ip kept")]
    [InlineData(6000, "")]
    public void Group_stays_within_its_own_grace_and_a_script_without_one_is_named(uint milliseconds, string staying)
    {
        const string Yaml = """
            resources:
              - { name: ip, type: ip, address: 10.0.0.9/24 }
              - { name: kept, type: script, script: /bin/a, with: ip, grace: 5s }
              - { name: killed, type: script, script: /bin/b }
              - { name: frozen, type: systemd, unit: web }
            """;
        const string Names = "ip; kept with=ip; killed; frozen";
        var (before, forecast) = (Place(Names, static _ => First), Pause(3, Yaml, milliseconds));

        var predicted = forecast.RestoreKeptResources(before, Place(Names, static _ => new NodeId(2)));

        Assert.Equal(staying, string.Join(' ', from each in predicted.Resources where each.Owner == First select each.Spec.Name));
        Assert.StartsWith("killed cannot be frozen", forecast.DescribeKills(before, ReadFile(3, Yaml)), StringComparison.Ordinal);
    }

    private static FailoverState Place(string resources, Func<string, NodeId?> getOwner) => FailoverState.Unknown with
    {
        Resources =
        [
            .. ResourceSpecParser.Parse(resources).Select(spec => new ResourceStatus(
                spec, ResourceState.Running, getOwner(spec.Name), null, "", 1, false, false, null, [], [], null,
                Quorum.Outlook.Serving.Plain)),
        ],
    };

    private static PauseForecast Pause(int nodes, string yaml, uint milliseconds)
    {
        List<NodeId> ids = [.. Enumerable.Range(1, nodes).Select(static id => new NodeId((ushort)id))];
        var quorum = new QuorumInput(
            new QuorumOptions { Self = First, Voters = [.. ids.Select(static id => new Voter(id, 1))] }, QuorumRecord.Empty,
            [.. ids.Select(static id => new PresentNode(id, false, true, false))], false);
        var scenario = WhatIfScenario.Parse(
            [new V1.Supposition { Pause = new() { Node = 1, DurationMs = milliseconds } }], static id => new NodeId((ushort)id),
            static (_, _) => [], static id => $"n{id}");
        return PauseForecast.Create(scenario, ReadFile(nodes, yaml), quorum);
    }

    private static ClusterConfiguration ReadFile(int nodes, string yaml)
    {
        var ids = Enumerable.Range(1, nodes);
        var list = string.Concat(ids.Select(static id => $"  - {{ name: n{id}, id: {id}, links: [\"10.0.0.{id}:5405\"] }}\n"));
        var file = ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes($"cluster: lab\nkey_file: k\nnodes:\n{list}{yaml}\n"), "n1");
        return Assert.IsType<ClusterConfiguration>(file.Configuration);
    }
}
