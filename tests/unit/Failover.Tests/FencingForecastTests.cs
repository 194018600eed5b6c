using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests that what-if forecasts rely on fencing only if it is known to work, and list the resources that wait for it.</summary>
public sealed class FencingForecastTests
{
    private static readonly NodeId First = new(1);

    [Fact]
    public void Devices_that_nobody_has_queried_are_no_promise()
    {
        var cluster = PowerTests.WithDevices(3, PowerTests.Exclusive);
        Assert.Equal([new LostService("db", NeedsOperator: false) { NeedsUntestedFencing = true }], LostWithFirst(cluster));

        cluster.Run(30);
        Assert.Empty(LostWithFirst(cluster));
    }

    [Fact]
    public void A_failed_query_outweighs_a_member_that_has_not_queried_yet()
    {
        var cluster = PowerTests.WithDevices(3, PowerTests.Exclusive);
        cluster.Devices.Dead.Add(1);

        cluster.Run(20);

        var means = cluster[2].Failover.State.Machines.Single(static machine => machine.Node == First).Means;
        Assert.Equal([false, true], means.Select(static member => member.Value.WasAsked).Order());
        Assert.Equal([new LostService("db", NeedsOperator: true)], LostWithFirst(cluster));
    }

    [Fact]
    public void Resources_that_follow_an_exclusive_one_wait_for_the_fencing_too()
    {
        var cluster = PowerTests.WithDevices(3, "db exclusive prefer=1; app with=db; log after=app prefer=1; web prefer=1");
        cluster.Run(30);

        var fencing = Assert.Single(FencedWithout(cluster, lost: 1));

        Assert.Equal((First, new NodeId(2), 0, false), (fencing.Node, fencing.Executor, fencing.Turn, fencing.IsUntested));
        Assert.Equal(["db", "app", "log"], fencing.Resources);
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(2, 2)]
    public void The_survivor_of_a_pair_waits_for_its_turn(int owner, int turn)
    {
        var cluster = PowerTests.WithDevices(2, $"db exclusive prefer={owner}", alone: 2);
        cluster.Run(30);

        Assert.Equal(turn, Assert.Single(FencedWithout(cluster, owner)).Turn);
    }

    private static IReadOnlyList<LostService> LostWithFirst(Cluster cluster) =>
        cluster[2].Failover.Forecast!.Without([First], cluster.Verdict(cluster[2], cluster[2].View));

    private static IReadOnlyList<FencingForecast> FencedWithout(Cluster cluster, int lost)
    {
        var others = cluster.Machines.FindAll(machine => machine != cluster[lost]);
        var verdict = cluster.Verdict(others[0], others[0].View);
        return others[0].Failover.Forecast!.After([.. others.Select(static machine => machine.Id)], verdict, []).Next.Fenced;
    }
}
