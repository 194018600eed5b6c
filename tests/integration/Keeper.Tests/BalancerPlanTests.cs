using Membership.Keeper.Balancing;

namespace Membership.Keeper.Tests;

/// <summary>Tests which servers of a balancer get which share. tests/system/Balancer sends real packets.</summary>
public sealed class BalancerPlanTests
{
    private static readonly int Slots = SlotTable.GetSlotCount(64);

    [Fact]
    public void Each_of_a_thousand_servers_gets_slots()
    {
        var servers = Enumerable.Range(0, 1024).Select(index => new PlannedServer(new($"10.1.{index / 200}.{index % 200}"), 1, false))
            .ToList();

        Assert.Equal(1024, SlotTable.FillByHash(servers, SlotTable.GetSlotCount(1024)).Distinct().Count());
    }

    [Fact]
    public void Too_few_servers_keep_their_connections_and_leave_the_new_ones_to_the_fallback()
    {
        ServerSettings first = new("10.0.0.11"), second = new("10.0.0.12"), fallback = new("10.0.0.20");
        BalancerSettings settings = new("10.0.0.100", [80], "tcp", "direct", "hash", [first, second], Fallback: fallback, MinServers: 2);

        Assert.Equal(
            [new(second, 0, KeepsClients: false), new(fallback, 1, KeepsClients: false)],
            PlannedServer.Plan(settings, [new(first.Name, Failure: "refused"), new(second.Name)], []));
    }

    [Fact]
    public void Snapshot_of_maps_that_were_missing_does_not_replace_the_memory()
    {
        var memory = new ConnectionMemory(TimeProvider.System);
        memory.Add(new(RuleTerms.OpenMap, [10, 0, 0, 9, 1, 0, 0, 0, 0, 80, 0, 0], 7, memory.Now + TimeSpan.FromHours(1)));
        var begun = memory.BeginSnapshot();

        memory.IsLost = true;
        memory.IsLost = false;

        Assert.False(memory.TryReplace(begun, []));
        Assert.Matches(@"^10\.0\.0\.9 \. 256 \. 80 timeout 25h expires \d+s : 7$", Assert.Single(memory.FormatElements(RuleTerms.OpenMap)));
    }

    [Fact]
    public void Added_server_takes_its_share_of_the_slots_and_moves_no_other()
    {
        var servers = CreateServers(1, 1, 2, 4);

        var moved = SlotTable.FillByHash(servers[..3], Slots).Zip(SlotTable.FillByHash(servers, Slots))
            .Where(slot => slot.First != slot.Second).ToList();

        Assert.All(moved, slot => Assert.Same(servers[3], slot.Second));
        Assert.InRange(moved.Count, 462, 562);
    }

    [Fact]
    public void Slots_are_the_same_in_every_release() =>
        Assert.Equal(
            "221313322332333113232332", string.Concat(SlotTable.FillByHash(CreateServers(1, 2, 3), Slots)[..24].Select(s => s.Weight)));

    [Fact]
    public void Round_robin_interleaves_the_servers_and_gives_the_smallest_weight_a_turn()
    {
        Assert.Equal([3, 2, 3, 2, 3], SlotTable.FillInTurns(CreateServers(2, 3), Slots).Select(server => server.Weight));
        Assert.Single(SlotTable.FillInTurns(CreateServers(1, 65535), Slots), server => server.Weight == 1);
    }

    [Fact]
    public void Failed_server_that_drains_gives_its_persistent_clients_to_the_fallback()
    {
        ServerSettings server = new("10.0.0.11", DrainsOnFailure: true), fallback = new("10.0.0.20");
        BalancerSettings settings = new("10.0.0.100", [80], "tcp", "direct", "hash", [server], Fallback: fallback, PersistenceMs: 1000);

        Assert.Equal(
            [new(server, 0, KeepsClients: false), new(fallback, 1, KeepsClients: false)],
            PlannedServer.Plan(settings, [new(server.Name, Failure: "refused")], []));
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
