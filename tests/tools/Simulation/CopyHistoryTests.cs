using Membership.Failover;
using Membership.Links;
using Membership.Virtual;
using Xunit;
using static Membership.Simulation.RollingRestartTests;

namespace Membership.Simulation;

/// <summary>Tests that the logs of the copies decide whether one follows the primary (I115).</summary>
public class CopyHistoryTests
{
    private const string Name = ReplicatedDatabase.Name;

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void Intact_copy_is_kept_if_a_primary_has_opened_without_the_end_of_its_log(int copies)
    {
        var kept = 0;
        for (var seed = 1UL; seed <= 6; seed++)
        {
            var random = new SeededRandom(seed);
            var (world, scenario) = Boot(copies, choose: count => random.Next(count));

            scenario.LoseEndOfLogs();

            if (ListStates(world).Contains(SyncState.Diverged)) kept++;
            scenario.Recover();
        }

        Assert.NotEqual(0, kept);
    }

    [Fact]
    public void Former_primary_is_kept_if_its_restarted_successor_has_lost_one_acknowledged_write()
    {
        var (world, scenario) = Boot(2);
        var (former, successor) = (scenario.Database.Copies[0], scenario.Database.Copies[1]);
        foreach (var host in world.Hosts) host.LosePower();
        (successor.Data.DamagedAt, scenario.Database.IsIntactCopyOff) = (successor.Data.Log.Count - 1, true);

        BootFormerPrimaryLast(world);

        Assert.True(successor.IsPrimary);
        Assert.Equal([SyncState.Diverged, SyncState.InSync], ListStates(world));
        Assert.False(successor.Data.Includes(former.Data.Log));
    }

    [Fact]
    public void Former_primary_is_rewound_if_its_successor_kept_running()
    {
        var (world, scenario) = Boot(2);
        world.Hosts[0].LosePower();
        scenario.Database.Copies[0].Data.Log.Add(scenario.Database.NextWrite());

        BootFormerPrimaryLast(world);

        Assert.True(scenario.IsHealthy());
    }

    [Fact]
    public void Restarted_copy_waits_for_the_peer_that_min_in_sync_needs_so_that_no_operator_is_needed()
    {
        var (world, scenario) = Boot(2, minInSync: 2);
        foreach (var host in world.Hosts) host.LosePower();
        scenario.Database.Copies[0].Data.Log.Add(scenario.Database.NextWrite());

        BootFormerPrimaryLast(world);

        Assert.True(scenario.IsHealthy());
        Assert.True(scenario.Database.Copies[0].IsPrimary);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Secondary_with_the_longest_log_takes_over(int longest)
    {
        var (world, scenario) = Boot(3);
        var (primary, write) = (scenario.Database.Copies[0], scenario.Database.NextWrite());
        world.Hosts[0].LosePower();
        primary.Data.Log.Add(write);
        var log = scenario.Database.Copies[longest].Data.Log;
        log.AddRange(primary.Data.Log.Skip(log.Count));

        Wait(world);

        Assert.True(scenario.Database.Copies[longest].IsPrimary);
    }

    [Fact]
    public void Copies_that_are_behind_follow_a_new_branch_without_a_rebuild()
    {
        var (world, scenario) = Boot(3);

        world.Hosts[0].SubmitOperatorCommand(new Operation.Promote(Name, new NodeId(1), MayLoseWrites: true));
        Wait(world);

        Assert.True(scenario.IsHealthy());
        Assert.Equal(2UL, GetStatus(world, Name).CopySet?.Record?.Branch >> 48);
    }

    [Fact]
    public void Secondary_that_is_in_sync_is_rebuilt()
    {
        var (world, scenario) = Boot(2);
        var before = scenario.Database.Copies[1].Data.Identity;

        world.Hosts[0].SubmitOperatorCommand(new Operation.Rebuild(Name, new NodeId(2)));
        Wait(world);

        Assert.True(scenario.IsHealthy());
        Assert.NotEqual(before, scenario.Database.Copies[1].Data.Identity);
    }

    private static void BootFormerPrimaryLast(SimulatedCluster world)
    {
        foreach (var host in world.Hosts.Skip(1).Where(static host => !host.IsRunning)) host.Start(hasDisk: true);
        Wait(world);
        world.Hosts[0].Start(hasDisk: true);
        Wait(world);
    }

    private static IEnumerable<SyncState> ListStates(SimulatedCluster world) =>
        GetStatus(world, Name).CopySet is { } set ? set.Copies.Select(set.GetSyncState) : [];
}
