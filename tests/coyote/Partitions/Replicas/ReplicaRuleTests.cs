using Membership.Client;
using Membership.Client.Replicas;
using Xunit;

namespace Membership.Partitions.Replicas;

/// <summary>The rules about time and choice, whose violation a search would not see as a disagreement.</summary>
public sealed class ReplicaRuleTests
{
    [Fact]
    public void Idle_replicas_send_nothing_and_an_exception_in_all_drops_none()
    {
        var world = new ReplicaWorld(3).Settle();
        var epoch = world.Record.Epoch;
        for (var count = 0; count < 30; count++) world.Settle();
        world.Run(3);

        foreach (var replica in world.Replicas) replica.Feed(static core => core.OnTick());

        Assert.Contains(world.Replicas[0].Applied, static write => write < 0);
        Assert.Equal(epoch, world.Record.Epoch);
        Assert.All(world.Replicas, static replica => Assert.Equal(0, replica.Outbox.Count + replica.Requests.Count + replica.Losses));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public void Only_the_replica_that_threw_alone_reloads(int flaky)
    {
        var world = new ReplicaWorld(3).Settle();
        var expected = world.Nodes.Select(node => world.Replicas[node].Loads + (node == flaky ? 1 : 0)).ToList();

        world.Replicas[flaky].IsFlaky = true;
        world.Settle();

        Assert.Equal(expected, world.Replicas.Select(static replica => replica.Loads));
    }

    [Fact]
    public void Frozen_replica_delays_a_write_by_two_to_three_seconds()
    {
        var world = new ReplicaWorld(3).Settle();
        world.Run(3);
        world.Frozen.Add(2);

        world.Replicas[0].Write();
        world.Run(ReplicaLimits.LateRounds - 1);
        Assert.Equal(1, world.Replicas[0].Outstanding);
        world.Run(4);

        Assert.Equal((0, 2), (world.Replicas[0].Outstanding, world.Record.Replicas.Length));
    }

    [Fact]
    public void First_replica_to_reconnect_waits_for_the_others()
    {
        var world = new ReplicaWorld(3).Settle();
        var loads = world.Replicas.Sum(static replica => replica.Loads);
        foreach (var node in world.Nodes)
        {
            world.Replicas[node].Interrupt();
            world.Group.RestartDaemon(node);
        }

        world.Group.Form([0, 1]);
        world.Run(ReplicaLimits.GraceRounds - 1);
        world.Settle();

        Assert.Equal(loads, world.Replicas.Sum(static replica => replica.Loads));
    }

    [Fact]
    public void After_a_reset_the_newest_copy_starts_the_generation()
    {
        var world = new ReplicaWorld(3).Settle();
        world.DropByFreezing(1);
        world.DropByFreezing(0);
        var newest = world.Replicas[0].Applied.ToList();
        world.Replace(2, host: "container");
        world.Frozen.Clear();
        world.Run(100);
        Assert.All(world.Replicas, static replica => Assert.Equal(ReplicaPhase.AwaitingReplicas, replica.Core.Phase));

        world.Store(world.Record.Emptied());
        world.Settle();

        Assert.Equal(new StateGeneration(2, world.Replicas[0].Id), world.Record.Epoch.Generation);
        Assert.Equal(newest, world.Replicas[2].Applied.Take(newest.Count));
        Assert.Equal([1, 1, 0], world.Replicas.Select(static replica => replica.Losses));
    }

    [Fact]
    public void Idle_replicas_learn_of_an_emptied_list_from_the_one_that_has_read_it()
    {
        var world = new ReplicaWorld(3).Settle();
        world.Run(10);
        world.AcceptLoss(world.Record);

        world.Replicas[0].Feed(static core => core.OnSendFailed());
        world.Run(40);

        Assert.Equal((2, 3), (world.Record.Epoch.Generation.Number, world.Record.Replicas.Length));
    }

    [Fact]
    public void Time_without_quorum_does_not_count_towards_abandoning()
    {
        var world = new ReplicaWorld(3, new ReplicaPolicy { AbandonAfter = TimeSpan.FromSeconds(10) }).Settle();
        foreach (var node in world.Nodes) world.Replace(node, host: $"container{node}");
        world.Run(30);
        foreach (var node in world.Nodes) world.Group.Form([node]);
        world.Run(100);

        world.Group.Form(world.Nodes);
        world.Run(39);
        Assert.Equal(1, world.Record.Epoch.Generation.Number);
        world.Run(4);

        Assert.Equal(2, world.Record.Epoch.Generation.Number);
    }

    [Fact]
    public void Abandoned_replica_acknowledges_nothing_when_it_thaws()
    {
        var world = new ReplicaWorld(3, new ReplicaPolicy { AbandonAfter = TimeSpan.FromSeconds(1) }).Settle();
        world.DropByFreezing(0);
        world.DropByFreezing(1);
        world.Frozen.SymmetricExceptWith(world.Nodes);
        world.Run(40);
        var (thawed, acknowledged) = (world.Replicas[2], world.Replicas[2].Acknowledged);

        thawed.Write();
        while (world.Group.OrderNext(2) || world.Group.DeliverNext(2)) thawed.ReadInbox(1);

        Assert.Equal((2, acknowledged), (world.Record.Epoch.Generation.Number, thawed.Acknowledged));
    }

    [Theory]
    [InlineData("accepted")]
    [InlineData("restored")]
    [InlineData("deleted")]
    public void Live_replicas_carry_their_state_over_a_loss_of_the_checkpoint(string loss)
    {
        var world = new ReplicaWorld(3).Settle();
        var old = world.Record;
        world.DropByFreezing(0);
        var applied = world.Settle().Replicas[0].Applied.ToList();

        if (loss == "accepted") world.AcceptLoss(old);
        else world.Store(loss == "restored" ? old : ReplicaRecord.None);
        world.Replace(1);
        world.Settle();

        Assert.Equal(2, world.Record.Epoch.Generation.Number);
        Assert.Equal(applied, world.Replicas[1].Applied.Take(applied.Count));
    }

    [Fact]
    public void Write_in_flight_is_not_acknowledged_by_fewer_than_the_minimum()
    {
        var world = new ReplicaWorld(3, minimum: 3).Settle();

        world.Frozen.Add(0);
        world.Replicas[2].Write();
        world.Run(40);
        Assert.Equal((ReplicaPhase.TooFewReplicas, 3), (world.Replicas[2].Core.Phase, world.Record.Replicas.Length));

        world.Replace(1);
        world.Run(40);

        Assert.Equal((2, 1), (world.Record.Replicas.Length, world.Replicas[2].Outstanding));
        world.Settle();
    }

    [Fact]
    public void Replica_that_failed_to_start_a_generation_joins_the_one_that_returns()
    {
        var world = new ReplicaWorld(3, new ReplicaPolicy { AbandonAfter = TimeSpan.FromSeconds(1) }).Settle();
        world.DropByFreezing(0);
        world.DropByFreezing(1);
        world.Frozen.SymmetricExceptWith([1, 2]);
        world.RefusesSwaps = true;
        world.Run(40);

        world.Frozen.Remove(2);
        world.Run(2);
        world.RefusesSwaps = false;
        world.Run(20);

        Assert.Equal((ReplicaPhase.Active, 1), (world.Replicas[1].Core.Phase, world.Record.Epoch.Generation.Number));
    }

    [Fact]
    public void Format_rises_when_the_last_old_replica_leaves_and_then_refuses_old_ones()
    {
        var world = new ReplicaWorld(3).Settle();
        foreach (var node in world.Nodes)
        {
            Assert.Equal(1, world.Record.Format);
            world.Replace(node, format: 2);
            world.Settle();
        }

        world.Run(ReplicaLimits.FormatRounds / 2);
        Assert.Equal(1, world.Record.Format);
        world.Run(ReplicaLimits.FormatRounds);
        world.Replace(0, format: 1);

        Assert.Equal(MembershipReason.Unsupported, Assert.Throws<MembershipException>(() => world.Run(10)).Reason);
        Assert.Equal((1, 2), (world.Record.Epoch.Generation.Number, world.Record.Format));
    }

    [Fact]
    public void Format_stays_while_one_replica_holds_it()
    {
        var world = new ReplicaWorld(3).Settle();
        foreach (var node in world.Nodes)
        {
            world.Replace(node, format: 2, policy: new ReplicaPolicy { UsedFormatMax = node == 1 ? 1 : null });
            world.Settle();
        }

        world.Run(2 * ReplicaLimits.FormatRounds);
        Assert.Equal(1, world.Record.Format);
        world.Replace(1, format: 2);
        world.Run(2 * ReplicaLimits.FormatRounds);

        Assert.Equal(2, world.Record.Format);
    }

    [Fact]
    public void Extended_write_is_refused_beside_an_old_SDK_and_then_keeps_it_out()
    {
        var world = new ReplicaWorld(3).Settle();
        world.Replace(0, isLegacy: true);
        var writer = world.Settle().Replicas[2];

        world.DropByFreezing(0);
        writer.Write(isExtended: true);
        writer.Write();
        world.Run(1);
        Assert.Equal((1, 0, false), (writer.Refused, writer.Outstanding, world.Record.IsExtended));
        world.Replace(0);
        world.Settle();
        writer.Write(isExtended: true);
        world.Drain();
        Assert.Equal((1, 0, true), (writer.Refused, writer.Outstanding, world.Record.IsExtended));
        world.Replace(0, isLegacy: true);
        world.Run(40);

        var asReadByOldSdk = new ReplicaDecoder(world.Record.ToBytes());
        Assert.Equal(int.MaxValue, ReplicaRecord.Decode(ref asReadByOldSdk).Format);
        Assert.Equal((1, 2), (world.Record.Format, world.Record.Replicas.Length));
    }

    [Fact]
    public void Seventeenth_replica_waits_and_the_longest_list_fits_into_a_checkpoint()
    {
        var world = new ReplicaWorld(ReplicaLimits.ReplicasMax + 1);
        world.Group.Form(world.Nodes);
        world.Run(10);
        var process = new ReplicaProcess(new string('h', ReplicaProcess.HostBytesMax), int.MaxValue, -1, -1, -1, -1);
        var longest = new ReplicaEntry(new ReplicaId(-1), int.MaxValue, ReplicaLimits.ReplicasMax, process);
        var record = new ReplicaRecord(new(new(-1, longest.Id), -1), int.MaxValue, [.. world.Record.Replicas.Select(_ => longest)])
        {
            Laggards = [.. Enumerable.Repeat(new Laggard(longest.Id, 1200), ReplicaRecord.LaggardsMax)],
        };

        Assert.Single(world.Replicas, static replica => replica.Core.Phase == ReplicaPhase.TooManyReplicas);
        Assert.InRange(record.ToBytes().Length, 0, Checkpoint.ValueBytesMax);
    }
}
