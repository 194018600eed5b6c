using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.Virtual;
using Membership.Virtual.Witness;
using Xunit;

namespace Membership.Simulation;

/// <summary>Tests what <c>mbr whatif</c> predicts for a database with two copies in a cluster of five nodes.</summary>
public class ReplicatedDataForecastTests
{
    private const long Second = 1_000_000_000;

    [Theory]
    [InlineData(1, new string[0])]
    [InlineData(2, new[] { ReplicatedDatabase.Name })]
    public void Loss_of_one_copy_blocks_writes_only_if_two_must_be_in_sync(int minInSync, string[] blocked)
    {
        var world = Boot(minInSync);

        Assert.Equal(blocked, PredictLoss(world, world.Hosts[0]).Intersect([ReplicatedDatabase.Name]));
        Assert.Equal(blocked, PredictLoss(world, world.Hosts[1]).Intersect([ReplicatedDatabase.Name]));
    }

    [Fact]
    public void Loss_of_the_primary_blocks_the_database_while_the_secondary_is_outdated()
    {
        var world = Boot(minInSync: 1);
        var primary = world.Hosts.Single(host => host.Id == GetSet(world)?.Primary?.Node);

        world.Hosts.Take(2).Single(host => host != primary).LosePower();
        world.RunTo(world.Now + (30 * Second), static () => false);

        Assert.Equal([ReplicatedDatabase.Name, "address"], PredictLoss(world, primary));
    }

    [Fact]
    public void Secondary_ranks_below_the_primary_and_cannot_serve_once_it_is_outdated()
    {
        var world = Boot(minInSync: 1);
        var copies = world.Hosts.Take(2).OrderByDescending(host => host.Id == GetSet(world)?.Primary?.Node).ToList();
        Assert.Equal([NodeRank.Owner, NodeRank.Idle], copies.Select(static host => host.Node?.Resources.Rank));

        copies[1].LosePower();
        world.RunTo(world.Now + (30 * Second), static () => false);

        Assert.Equal([NodeRank.Owner, NodeRank.Unable], copies.Select(host => copies[0].Node?.FailoverForecast?.GetRank(host.Id, [])));
    }

    private static SimulatedCluster Boot(int minInSync)
    {
        var quorum = new QuorumOptions
        {
            Self = new NodeId(1),
            Voters = [.. Enumerable.Range(1, 5).Select(static id => new Voter(new NodeId((ushort)id), 1))],
        };
        var options = CopyScenario.AddDatabase(new SimulatedClusterOptions { NodeCount = 5, Quorum = quorum }, static _ => 1) with
        {
            Resources = ReplicatedDatabase.CreateResources(2, isExclusive: false, new ReplicationSpec { MinInSync = minInSync }),
        };
        var world = new SimulatedCluster(options, 1, new KeyedHashCipherSuite());
        new CopyScenario(world, static _ => 0, (time, until) => world.RunTo(world.Now + time, until), static action => action()).Boot();
        return world;
    }

    private static CopySet? GetSet(SimulatedCluster world) => world.Hosts[^1].Node?.Resources.Resources[0].CopySet;

    private static IEnumerable<string> PredictLoss(SimulatedCluster world, SimulatedHost lost)
    {
        var node = world.Hosts[^1].Node;
        Assert.NotNull(node?.FailoverForecast);
        return node.FailoverForecast.Without([lost.Id], node.Quorum).Select(static service => service.Name);
    }
}
