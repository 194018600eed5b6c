using Membership.Keeper.Balancing;

namespace Membership.Keeper.Tests;

/// <summary>Tests which servers of a balancer get which share. tests/system/Balancer sends real packets.</summary>
public sealed class BalancerPlanTests
{
    [Fact]
    public void Added_server_takes_its_share_of_the_slots_and_moves_no_other()
    {
        var servers = CreateServers(1, 1, 2, 4);

        var moved = SlotTable.FillByHash(servers[..3]).Zip(SlotTable.FillByHash(servers)).Where(slot => slot.First != slot.Second).ToList();

        Assert.All(moved, slot => Assert.Same(servers[3], slot.Second));
        Assert.InRange(moved.Count, 462, 562);
    }

    [Fact]
    public void Slots_are_the_same_in_every_release() =>
        Assert.Equal("221313322332333113232332", string.Concat(SlotTable.FillByHash(CreateServers(1, 2, 3))[..24].Select(s => s.Weight)));

    [Fact]
    public void Round_robin_interleaves_the_servers_and_gives_the_smallest_weight_a_turn()
    {
        Assert.Equal([3, 2, 3, 2, 3], SlotTable.FillInTurns(CreateServers(2, 3)).Select(server => server.Weight));
        Assert.Single(SlotTable.FillInTurns(CreateServers(1, 65535)), server => server.Weight == 1);
    }

    [Fact]
    public void Failed_server_that_drains_gives_its_persistent_clients_to_the_fallback()
    {
        ServerSettings server = new("10.0.0.11", DrainsOnFailure: true), fallback = new("10.0.0.20");
        BalancerSettings settings = new("10.0.0.100", [80], "tcp", "direct", "hash", [server], Fallback: fallback, PersistenceMs: 1000);

        Assert.Equal(
            [new(server, 0, KeepsClients: false), new(fallback, 1, KeepsClients: false)],
            PlannedServer.Plan(settings, [new(server.Name, Failure: "refused")]));
    }

    [Theory]
    [InlineData("null")]
    [InlineData("""{"address":"web 1"}""")]
    [InlineData("""{"address":"10.0.0.11","port":65536}""")]
    [InlineData("""{"address":"10.0.0.11"},{"address":"10.0.0.11"}""")]
    public void Invalid_servers_are_refused(string servers) => Assert.Throws<ResourceException>(() => BalancerSettingsValidator.Parse(
        "lb", $$"""{"address":"10.0.0.100","ports":[80],"protocol":"tcp","method":"nat","scheduler":"hash","servers":[{{servers}}]}"""));

    private static PlannedServer[] CreateServers(params int[] weights) =>
        [.. weights.Select((weight, index) => new PlannedServer(new($"10.0.0.{11 + index}"), weight, KeepsClients: false))];
}
