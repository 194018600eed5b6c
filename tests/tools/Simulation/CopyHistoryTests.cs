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

    private static IEnumerable<SyncState> ListStates(SimulatedCluster world) =>
        GetStatus(world, Name).CopySet is { } set ? set.Copies.Select(set.GetSyncState) : [];
}
