using System.Text;
using Membership.Configuration;
using Membership.Daemon.WhatIf;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Tests.WhatIf;

public sealed class TieForecastTests
{
    private const string Witness =
        "witness: { address: \"10.0.1.9:5403\", algorithm: ffsplit, ca_file: a, certificate_file: b, key_file: c";

    [Theory]
    [InlineData("tie_breaker: lowest", "3 4")]
    [InlineData("tie_breaker: highest", "1 2")]
    [InlineData("tie_breaker: [n3]", "1 2")]
    [InlineData("mode: majority", "3 4")]
    [InlineData(Witness + ", tie_breaker: lowest }", "3 4")]
    [InlineData(Witness + ", tie_breaker: highest }", "1 2")]
    public void Half_that_keeps_quorum_continues_after_an_even_split(string quorum, string lost)
    {
        var paths =
            from one in (uint[])[1, 2]
            from other in (uint[])[3, 4]
            select new V1.Supposition { Path = new() { Node = one, OtherNode = other } };

        Assert.Equal(lost, FindLost(quorum, paths));
    }

    [Fact]
    public void Isolated_node_loses_against_the_majority() =>
        Assert.Equal("4", FindLost("tie_breaker: highest", [new V1.Supposition { Cable = new() { Node = 4, Link = "A" } }]));

    private static string FindLost(string quorum, IEnumerable<V1.Supposition> events)
    {
        List<NodeId> ids = [new(1), new(2), new(3), new(4)];
        var nodes = string.Concat(ids.Select(static id => $"  - {{ name: n{id}, id: {id}, links: [\"10.0.0.{id}:5405\"] }}\n"));
        var file = ConfigurationReader.Read(
            "m.yaml", Encoding.UTF8.GetBytes($"cluster: lab\nkey_file: k\nquorum: {{ {quorum} }}\nnodes:\n{nodes}"), "n1");
        Assert.Empty(file.Errors);
        var configuration = Assert.IsType<ClusterConfiguration>(file.Configuration);
        var input = new QuorumInput(
            configuration.CreateQuorumOptions(ids[0]),
            QuorumRecord.Empty with { Voting = QuorumRecord.Empty.Voting with { LastPrimaryMembers = ids } },
            [.. ids.Select(static id => new PresentNode(id, false, true, false))], configuration.Quorum.Witness is not null)
        { WitnessGrantHolders = ids };
        var scenario = WhatIfScenario.Parse(events, static id => new NodeId((ushort)id), static (_, _) => [], static id => $"n{id}");
        var forecast = new TieForecast(configuration, input, null, ids.Take(0).ToLookup(static id => id, static _ => ""), static _ => true);
        return string.Join(' ', forecast.Resolve(scenario).Lost);
    }
}
