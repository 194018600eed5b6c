using Membership.Client;
using Membership.Client.Replicas;
using Xunit;

namespace Membership.Partitions.Replicas;

/// <summary>What a replica keeps, loads and waits for when it is dropped and returns.</summary>
public sealed class ReplicaLifeCycleTests
{
    [Fact]
    public void Successor_of_the_last_listed_replica_waits_for_the_dropped_one()
    {
        var world = new ReplicaWorld(3).Settle();
        world.DropByFreezing(0);
        world.DropByFreezing(1);
        var held = world.Replicas[1].Applied.ToList();

        world.Replace(2);
        world.Run(100);
        Assert.Equal(ReplicaPhase.AwaitingReplicas, world.Replicas[2].Core.Phase);
        Assert.Contains(world.Replicas[2].Core.Awaited, replica => replica.Id == world.Replicas[1].Id);
        world.Settle();

        Assert.Equal(held, world.Replicas[2].Applied.Take(held.Count));
        Assert.Empty(world.Record.Reserves);
    }

    [Theory]
    [InlineData(true, 1)]
    [InlineData(false, 0)]
    public void One_of_three_is_kept_as_a_reserve_only_if_it_is_still_connected(bool isConnected, int reserves)
    {
        var world = new ReplicaWorld(3).Settle();
        if (!isConnected) world.Group.Form([1, 2]);

        world.DropByFreezing(0);

        Assert.Equal((2, reserves), (world.Record.Replicas.Length, world.Record.Reserves.Length));
    }

    [Fact]
    public void Two_demanded_replicas_lose_nothing_with_one_process_while_a_newcomer_loads()
    {
        var world = new ReplicaWorld(3, minimum: 2).Settle();
        var written = world.Replicas[2].Applied.ToList();
        world.Frozen.Add(1);
        world.Replace(0);
        world.PausesLoads = true;
        world.Run(40);
        Assert.Equal([world.Replicas[2].Id], world.Record.Replicas.Select(static replica => replica.Id));

        world.Replace(2);
        world.Replace(0);
        world.Run(100);
        world.PausesLoads = false;
        world.Settle();

        Assert.Equal(written, world.Replicas[2].Applied.Take(written.Count));
    }

    [Theory]
    [InlineData(ReplicaLimits.HistoryBytes, 0)]
    [InlineData(0, 1)]
    public void Dropped_replica_loads_a_snapshot_only_if_the_log_is_gone(long historyBytes, int loads)
    {
        var world = new ReplicaWorld(3, new ReplicaPolicy { HistoryBytes = historyBytes }).Settle();
        var before = world.Replicas[1].Loads;

        world.DropByFreezing(1);
        world.Settle();

        Assert.Equal(before + loads, world.Replicas[1].Loads);
    }

    [Theory]
    [InlineData(true, 0)]
    [InlineData(false, 1)]
    public void Old_copy_is_released_before_a_snapshot_only_on_request(bool keepsCopy, int releases)
    {
        var world = new ReplicaWorld(3, new ReplicaPolicy { HistoryBytes = 0, KeepsCopy = keepsCopy }).Settle();

        world.DropByFreezing(1);
        world.Settle();

        Assert.Equal(releases, world.Replicas[1].Releases);
    }

    [Fact]
    public void Changes_of_the_list_and_writes_restart_no_snapshot()
    {
        var world = new ReplicaWorld(5, new ReplicaPolicy { HistoryBytes = 0 }).Settle();
        var donor = world.Nodes.Single(node => world.Replicas[node].Id == world.Record.Replicas[0].Id);
        var newcomers = world.Nodes.Where(node => node != donor).ToList();
        var before = world.Replicas[donor].Saves;
        world.PausesLoads = true;
        foreach (var node in newcomers) world.Replace(node);
        world.Run(10);

        foreach (var replica in newcomers.Select(node => world.Replicas[node]))
        {
            world.Replicas[donor].Write();
            while (world.Replicas[donor].Transfer() || replica.Transfer()) world.Run(1);
            world.Run(10);
            Assert.True(world.Record.Lists(replica.Id));
        }

        Assert.Equal(before + newcomers.Count, world.Replicas[donor].Saves);
    }

    [Fact]
    public void Stuttering_replica_is_dropped_and_returns_after_a_growing_delay()
    {
        var world = new ReplicaWorld(3).Settle();
        var slow = world.Replicas[0];
        var absences = new List<int>();

        for (var relapse = 0; relapse < 3; relapse++)
        {
            Stutter(world, stalls: 20);
            Assert.Equal(ReplicaPhase.TooSlow, slow.Core.Phase);
            Assert.False(world.Record.Lists(slow.Id));
            absences.Add(world.Record.Laggards.Single().DelayRounds);
            world.Settle();
        }

        Assert.Equal([20, 40, 80], absences);
    }

    [Fact]
    public void Stuttering_replica_stays_if_the_list_cannot_spare_it()
    {
        var world = new ReplicaWorld(3, minimum: 3).Settle();
        var epoch = world.Record.Epoch;

        Stutter(world, stalls: 20);

        Assert.Equal(epoch, world.Record.Epoch);
    }

    [Fact]
    public void One_pause_costs_a_replica_no_delay()
    {
        var world = new ReplicaWorld(3).Settle();
        world.DropByFreezing(1);

        world.Frozen.Clear();
        world.Run(3);

        Assert.Equal(ReplicaPhase.Active, world.Replicas[1].Core.Phase);
    }

    [Theory]
    [InlineData(2, 80)]
    [InlineData(60, 0)]
    public void Repeated_pauses_cost_a_delay_only_if_they_follow_closely(int ticksBetween, int lastDelay)
    {
        var world = new ReplicaWorld(3).Settle();

        for (var pause = 0; pause < 4; pause++)
        {
            world.Settle().Run(ticksBetween);
            world.DropByFreezing(1);
        }

        Assert.Equal(lastDelay, world.Record.Laggards.Single().DelayRounds);
    }

    [Fact]
    public void Slow_replica_returns_at_once_when_the_list_needs_it()
    {
        var world = new ReplicaWorld(3, minimum: 2).Settle();
        Stutter(world, stalls: 7);
        Assert.Equal(ReplicaPhase.TooSlow, world.Replicas[0].Core.Phase);

        world.Frozen.Add(1);
        world.Replicas[2].Write();
        world.Run(ReplicaLimits.LateRounds + 5);

        Assert.Equal((ReplicaPhase.Active, 0), (world.Replicas[0].Core.Phase, world.Replicas[2].Outstanding));
    }

    [Fact]
    public void Write_whose_caller_has_given_up_is_not_resent_after_later_writes()
    {
        var world = new ReplicaWorld(3).Settle();
        world.Replicas[0].Write();
        world.Group.Form([0]);
        world.Group.Form([1, 2]);
        world.DropByFreezing(0);
        world.Replicas[0].Abandon();
        var applied = world.Replicas[2].Applied.Count;

        world.Frozen.Clear();
        world.Run(1);
        world.Group.Form(world.Nodes);
        world.Run(40);

        Assert.Equal((ReplicaPhase.Active, applied), (world.Replicas[0].Core.Phase, world.Replicas[2].Applied.Count));
    }

    [Fact]
    public void Missed_batches_arrive_with_their_age()
    {
        var world = new ReplicaWorld(3).Settle();
        world.DropByFreezing(1);
        world.Replicas[2].Write();
        world.Run(40);

        world.Frozen.Clear();
        world.Run(1);

        Assert.InRange(world.Replicas[1].GreatestAge / ReplicaLimits.Tick, 40, 60);
    }

    /// <summary>Replica 0 runs for a moment after every five ticks, while replica 2 writes without a break.</summary>
    private static void Stutter(ReplicaWorld world, int stalls)
    {
        for (var stall = 0; stall < stalls; stall++)
        {
            world.Frozen.Add(0);
            for (var tick = 0; tick < 5; tick++)
            {
                if (world.Replicas[2].Outstanding == 0) world.Replicas[2].Write();
                world.Run(1);
            }

            world.Frozen.Clear();
            world.Replicas[0].Feed(static core => core.OnTick());
            world.Drain();
        }
    }
}
