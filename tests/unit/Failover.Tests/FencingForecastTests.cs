using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests that what-if forecasts rely on fencing only if it is known to work, and list the resources that wait for it.</summary>
public sealed class FencingForecastTests
{
    private static readonly NodeId First = new(1);

    [Fact]
    public void Forecast_does_not_rely_on_fence_devices_that_were_never_queried()
    {
        var cluster = FencingTests.CreateWithFenceDevices(3, FencingTests.ExclusiveDb);
        Assert.Equal([new LostService("db", NeedsOperator: false) { NeedsUntestedFencing = true }], ServicesLostWithNode1(cluster));

        cluster.RunForSeconds(30);
        Assert.Empty(ServicesLostWithNode1(cluster));
    }

    [Fact]
    public void Exclusive_service_is_lost_if_its_failover_needs_a_faulty_disk()
    {
        var cluster = FencingTests.CreateWithFenceDevices(3, "db exclusive prefer=1; web prefer=1");

        cluster[3].Failover.OnStateDisk(isFull: false, isHung: true);
        cluster.RunForSeconds(30);

        Assert.Equal([new LostService("db", NeedsOperator: false)], ServicesLostWithNode1(cluster));
    }

    [Fact]
    public void Failed_device_query_outweighs_a_member_that_has_not_queried_yet()
    {
        var cluster = FencingTests.CreateWithFenceDevices(3, FencingTests.ExclusiveDb);
        cluster.FenceDevices.NodesWithUnreachableDevices.Add(1);

        cluster.RunForSeconds(20);

        var capabilities = cluster[2].Failover.State.Fencing.Single(static machine => machine.Node == First).Capabilities;
        Assert.Equal([false, true], capabilities.Select(static member => member.Value.WasQueried).Order());
        Assert.Equal([new LostService("db", NeedsOperator: true)], ServicesLostWithNode1(cluster));
    }

    [Fact]
    public void Resources_that_depend_on_an_exclusive_one_also_wait_for_fencing()
    {
        var cluster = FencingTests.CreateWithFenceDevices(3, "db exclusive prefer=1; app with=db; log after=app prefer=1; web prefer=1");
        cluster.RunForSeconds(30);

        var fencing = Assert.Single(ForecastFencing(cluster, lost: 1));

        Assert.Equal((First, new NodeId(2), 0, false), (fencing.Node, fencing.Executor, fencing.Turn, fencing.IsUntested));
        Assert.Equal(["db", "app", "log"], fencing.Resources);
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(2, 2)]
    public void Forecast_reports_the_fencing_turn_of_the_survivor_in_a_two_node_cluster(int owner, int turn)
    {
        var cluster = FencingTests.CreateWithFenceDevices(2, $"db exclusive prefer={owner}", quorateAloneCount: 2);
        cluster.RunForSeconds(30);

        Assert.Equal(turn, Assert.Single(ForecastFencing(cluster, owner)).Turn);
    }

    private static IReadOnlyList<LostService> ServicesLostWithNode1(FailoverTestCluster cluster) =>
        cluster[2].Failover.Forecast!.Without([First], cluster.CreateQuorumState(cluster[2], cluster[2].View));

    private static IReadOnlyList<FencingForecast> ForecastFencing(FailoverTestCluster cluster, int lost)
    {
        var others = cluster.Nodes.FindAll(machine => machine != cluster[lost]);
        var quorumState = cluster.CreateQuorumState(others[0], others[0].View);
        return others[0].Failover.Forecast!.After([.. others.Select(static machine => machine.Id)], quorumState, []).Next.Fenced;
    }
}
