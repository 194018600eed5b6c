using Membership.Client;
using Membership.Client.Replicas;
using Xunit;

namespace Membership.Partitions.Replicas;

/// <summary>How a generation outlasts the clean stop of its last replica, and how an operator ends it.</summary>
public sealed class ParkingTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Generation_outlasts_the_simultaneous_stop_of_all_replicas(bool isCache)
    {
        var world = new ReplicaWorld(3, new ReplicaPolicy { AbandonAfter = TimeSpan.Zero }, isCache: isCache).Settle();
        var (generation, written) = (world.Record.Epoch.Generation, world.Replicas[0].Applied.ToList());

        foreach (var node in world.Nodes) world.Restart(node);
        world.Settle();

        Assert.Equal(generation, world.Record.Epoch.Generation);
        Assert.Equal(written, world.Replicas[0].Applied.Take(written.Count));
        Assert.All(world.Replicas, static replica => Assert.Equal(0, replica.Losses));
    }

    [Fact]
    public void Write_that_was_only_in_the_tail_is_applied_with_the_age_of_the_copy()
    {
        var world = new ReplicaWorld(1).Settle();
        var (replica, count) = (world.Replicas[0], world.Replicas[0].Applied.Count);
        replica.Outbox.Clear();
        var batch = new WriteBatch(new ReplicaId(-99), 1, new ReplicaEncoder().Bytes(BitConverter.GetBytes(9_900_001L)).Written.ToArray());
        var progress = new ReplicaMessage.Progress(world.Record.Epoch, 0, default(ExceptionReport) with { Thrown = [] }, batch);
        replica.Feed(core => core.OnMessage(default, batch.Writer, progress));
        Assert.Equal(count, replica.Applied.Count);

        world.Restart(0);
        world.Settle();

        Assert.Equal((9_900_001, ModelReplica.ParkedAge), (world.Replicas[0].Applied[count], world.Replicas[0].GreatestAge));
    }

    [Fact]
    public void Successor_of_a_parked_replica_waits_for_no_reserve()
    {
        var world = new ReplicaWorld(2, minimum: 1).Settle();
        world.DropByFreezing(0);
        var written = world.Replicas[1].Applied.ToList();

        world.Restart(1);
        world.Run(20);

        Assert.Equal(ReplicaPhase.Active, world.Replicas[1].Core.Phase);
        Assert.Equal(written, world.Replicas[1].Applied);
    }

    [Fact]
    public void Exit_of_the_last_replica_counts_only_once_every_node_has_answered()
    {
        var world = new ReplicaWorld(3).Settle();
        world.Group.Form([1, 2]);
        world.Group.Form([0]);
        world.Replace(1);
        world.Replace(2);
        world.Replace(0);
        world.Run(100);

        Assert.Equal(ReplicaPhase.AwaitingReplicas, world.Replicas[2].Core.Phase);
        Assert.Equal(2, world.Settle().Record.Epoch.Generation.Number);
    }

    [Fact]
    public void Replica_whose_daemon_has_stopped_continues_without_a_load()
    {
        var world = new ReplicaWorld(1).Settle();
        var (former, generation) = (world.Replicas[0].Id, world.Record.Epoch.Generation);

        world.Suspend(0);
        world.Settle();

        Assert.False(world.Record.Lists(former));
        Assert.Equal((generation, 0), (world.Record.Epoch.Generation, world.Replicas[0].Loads));
    }

    [Fact]
    public void Cleared_state_starts_empty_although_its_replicas_run()
    {
        var world = new ReplicaWorld(3).Settle();
        var written = world.Replicas[0].Applied.ToList();

        world.Store(world.Record.Cleared());
        world.Replicas[0].Interrupt();
        world.Group.Rejoin(0);
        world.Settle();

        Assert.All(world.Replicas, replica => Assert.Empty(replica.Applied.Intersect(written)));
    }
}
