using System.Text;
using Membership.Configuration;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests the keys <c>has</c>, <c>only</c> with attributes, <c>needs</c>, <c>copies</c> and <c>with_copy</c>.</summary>
public sealed class PlacementConfigurationTests
{
    private const string Nodes = """
        cluster: web
        key_file: k
        nodes:
          - { name: n1, id: 1, links: ["10.0.0.1:5405"], has: { rack: a, memory: 32, disk: 2TB } }
          - { name: n2, id: 2, links: ["10.0.0.2:5405"], has: { rack: b, memory: 16 } }
          - { name: n3, id: 3, links: ["10.0.0.3:5405"], has: { rack: a } }

        """;

    [Theory]
    [InlineData("a: copies: all", "a@n1 a@n2 a@n3")]
    [InlineData("a: copies: [n3, n1]; b: after: a", "a@n1 a@n3 b")]
    [InlineData("a: copies: all, only: { rack: a }", "a@n1 a@n3")]
    [InlineData("c: copies: all, with_copy: b; b: copies: all, with_copy: a; a: copies: [n2]", "c@n2 b@n2 a@n2")]
    public void Clone_becomes_one_resource_per_node(string resources, string names)
    {
        var specs = ReadValid(resources);

        Assert.Equal(names, string.Join(' ', specs.Select(spec => spec.Name)));
        Assert.All(
            specs.Where(spec => spec.CopyOf is not null), copy => Assert.Equal(copy.Name, $"{copy.CopyOf}@n{Assert.Single(copy.Only)}"));
    }

    [Theory]
    [InlineData("{ rack: a }", "1 3", "rack: a")]
    [InlineData("{ rack: [a, b], memory: 16 }", "2", "memory: 16, rack: a or b")]
    public void Attributes_select_the_nodes_that_have_all_of_them(string only, string nodes, string text)
    {
        var spec = Assert.Single(ReadValid($"a: only: {only}"));

        Assert.Equal((nodes, text), (string.Join(' ', spec.Only), spec.OnlyAttributes));
    }

    [Fact]
    public void Need_carries_the_capacity_of_each_node_that_has_one()
    {
        var need = Assert.Single(Assert.Single(ReadValid("a: needs: { memory: 12 }")).Needs);

        Assert.Equal(("memory", 12u), (need.Name, need.Amount));
        Assert.Equal(new Dictionary<NodeId, uint> { [new(1)] = 32, [new(2)] = 16 }, need.Capacities);
    }

    [Fact]
    public void Digest_changes_only_with_the_attributes_that_a_resource_uses()
    {
        ulong Digest(string nodes) => ResourceSpecCodec.Digest(ReadValid("a: needs: { memory: 12 }", nodes));

        Assert.NotEqual(Digest(Nodes), Digest(Nodes.Replace("memory: 16", "memory: 8", StringComparison.Ordinal)));
        Assert.Equal(Digest(Nodes), Digest(Nodes.Replace("rack: b", "rack: c", StringComparison.Ordinal)));
    }

    [Fact]
    public void Copies_need_no_split_policy_in_two_node_mode()
    {
        var pair = string.Join('\n', Nodes.Split('\n').Where(line => !line.Contains("n3", StringComparison.Ordinal)));

        var result = Read("a: copies: all", $"{pair}quorum: {{ mode: two-node }}\n");

        Assert.Equal((QuorumMode.TwoNode, 2), (result.Configuration?.Quorum.Mode, result.Configuration?.Resources.Count));
    }

    [Theory]
    [InlineData("a: copies: 2", "resources[0].copies must be all or a list of nodes, not a count")]
    [InlineData("a: copies: []", "resources[0].copies must be all or a list of nodes")]
    [InlineData("a: copies: [n4]", "resources[0].copies[0] is n4, which is not a configured node")]
    [InlineData("a: copies: [n1], only: [n1]", "resources[0].only conflicts with the list under copies")]
    [InlineData("a: copies: all, exclusive: true", "resources[0].exclusive conflicts with copies")]
    [InlineData("a: copies: all, prefer: n1", "resources[0].prefer conflicts with copies")]
    [InlineData("a: copies: all; b: with: a", "resources[1].with is a, which has copies on several nodes. Use with_copy: a instead")]
    [InlineData("a: copies: all; b: apart_from: a", "resources[1].apart_from names a, which has copies")]
    [InlineData("a: prefer: n1; b: with_copy: a", "resources[1].with_copy names a, which has no copies. Use with: a instead")]
    [InlineData("a: copies: [n1]; b: with_copy: a, only: n2", "resources[1].with_copy needs copies that are on none of the nodes")]
    [InlineData("a: copies: [n1]; b: with_copy: a, copies: [n1, n2]", "resources[1].copies lists n2, where a resource of with_copy has no")]
    [InlineData("a: copies: all, with_copy: b; b: copies: all, with_copy: a", "creates a dependency cycle: a -> b -> a")]
    [InlineData("a: only: { rack: c }", "resources[0].only requires rack: c, which no node has")]
    [InlineData("a: only: { rakc: a }", "resources[0].only.rakc is not an attribute of any node. Did you mean rack?")]
    [InlineData("a: only: {}", "resources[0].only is an empty map")]
    [InlineData("a: needs: { memory: -1 }", "resources[0].needs.memory is -1, but must be a whole number")]
    [InlineData("a: needs: { memory: 1, memory: 2 }", "resources[0].needs.memory is defined twice")]
    [InlineData("a: needs: { disk: 1 }", "uses disk as a capacity, but node n1 has the value 2TB")]
    public void Invalid_placement_is_refused_with_one_error(string resources, string error) =>
        Assert.Contains(error, Assert.Single(Read(resources, Nodes).Errors).ToString(), StringComparison.Ordinal);

    [Theory]
    [InlineData("a: prefer: n1; b: same_node_as: a", "resources[1].same_node_as is a, but must be a resource of type ip")]
    [InlineData("a: prefer: n1; b: same_node_as: a, with: a", "resources[1].same_node_as conflicts with the key with")]
    [InlineData("a: prefer: n1; b: same_node_as: a, after: a", "resources[1].same_node_as conflicts with the key after")]
    [InlineData("a: probes: [{ command: [/bin/x], required: true, weight: 2 }]", "weight has no effect on a required probe")]
    public void Invalid_set_or_required_probe_is_refused(string resources, string error) =>
        Assert.Contains(Read(resources, Nodes).Errors, each => each.ToString().Contains(error, StringComparison.Ordinal));

    [Fact]
    public void Copies_count_towards_the_maximum_number_of_resources()
    {
        var result = Read(string.Join("; ", Enumerable.Range(0, 167).Select(i => $"r{i}: copies: all")), Nodes);

        Assert.Contains("has 501 entries when each copy is counted", Assert.Single(result.Errors).Text, StringComparison.Ordinal);
    }

    private static IReadOnlyList<ResourceSpec> ReadValid(string resources, string nodes = Nodes)
    {
        var result = Read(resources, nodes);
        Assert.Empty(result.Errors.Select(error => error.ToString()));
        return Assert.IsType<ClusterConfiguration>(result.Configuration).Resources;
    }

    /// <param name="resources">Processes in the form <c>NAME: KEYS; NAME: KEYS</c>.</param>
    private static ConfigurationResult Read(string resources, string nodes)
    {
        var lines = resources.Split("; ").Select(each => each.Split(": ", 2))
            .Select(parts => $"  - {{ name: {parts[0]}, type: process, command: [/bin/true], {parts[1]} }}\n");
        return ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes($"{nodes}resources:\n{string.Concat(lines)}"), null);
    }
}
