using System.Text;
using Membership.Daemon.Configuration;
using Membership.Daemon.Resources;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests how the resource state is mapped to API messages.</summary>
public sealed class ProtoResourcesTests
{
    private static readonly FailoverState Known = FailoverState.Unknown with { IsPrimary = true, Differing = [new NodeId(1)], WithoutKeeper = [new NodeId(1), new NodeId(2)] };

    [Fact]
    public void Nodes_with_another_section_or_without_a_keeper_are_marked()
    {
        var web = new ResourceStatus(new ResourceSpec("web", "process", "{}"), ResourceState.Stopped, null, null, "", 1, false, false, null, [], [], null, false);

        var table = Proto().ToProto(new ResourceSnapshot(Known with { Resources = [web] }, 1, 0));

        Assert.Equal([("n1", true, true), ("n2", false, true), ("n3", false, false)], table.Nodes.Select(node => (node.Name, node.SectionDiffers, node.KeeperMissing)));
    }

    [Fact]
    public void Where_there_are_no_resources_no_keeper_is_missing()
    {
        var table = Proto().ToProto(new ResourceSnapshot(Known, 1, 0));

        Assert.Equal([(true, false), (false, false), (false, false)], table.Nodes.Select(node => (node.SectionDiffers, node.KeeperMissing)));
    }

    [Fact]
    public void A_resource_says_what_it_prefers_and_what_it_runs_with()
    {
        var spec = new ResourceSpec("web", "process", "{}") { Prefer = [new NodeId(2), new NodeId(1)], With = "web-ip" };
        var web = new ResourceStatus(spec, ResourceState.Stopped, null, null, "", 1, false, false, null, [], [], null, false);

        var shown = Proto().ToProto(web);

        Assert.Equal([2u, 1u], shown.Prefer);
        Assert.Equal("web-ip", shown.With);
    }

    [Fact]
    public void A_node_that_was_removed_is_there_as_long_as_something_waits_for_it()
    {
        var absence = new Absence(new NodeId(7), 5);
        var known = new ResourceSnapshot(Known with { Awaited = [absence] }, 1, 0) { MissingSince = new Dictionary<Absence, long> { [absence] = System.Diagnostics.Stopwatch.GetTimestamp() - 60_000_000_000 } };

        var node = Proto().ToProto(known).Nodes[^1];

        Assert.Equal((7u, "node-7"), (node.Node, node.Name));
        Assert.InRange(DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() - node.MissingSinceUnixMs, 59_000, 120_000);
    }

    private static ResourceStateMapper Proto()
    {
        var nodes = string.Concat(Enumerable.Range(1, 3).Select(id => $"  - {{ name: n{id}, id: {id}, links: [\"127.0.0.{id}:5405\"] }}\n"));
        var configuration = ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes($"cluster: lab\nkey_file: k\nnodes:\n{nodes}"), "n1").Configuration!;   // not null: the file is valid
        var current = new CurrentConfiguration(configuration);
        return new ResourceStateMapper(current, new ProtoQuorum(current, new ProtoViews(current)), new QuorumHistory(new ViewHistory()));
    }
}
