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
    public void Every_record_declares_a_format_that_unsupported_replicas_refuse()
    {
        var world = new ReplicaWorld(1).Settle();
        var first = world.Record;

        Assert.All([first, new ReplicaWorld(3).Settle().Record], static record =>
        {
            var withoutAppendix = new ReplicaDecoder(record.ToBytes());
            Assert.Equal((int.MaxValue, 1), (ReplicaRecord.Decode(ref withoutAppendix).Format, record.Format));
        });
        Assert.Equal(1, first.Epoch.Number);
    }

    [Fact]
    public void Write_waits_until_an_epoch_without_the_marker_is_replaced()
    {
        var world = new ReplicaWorld(3).Settle();
        var writer = world.Replicas.Single(replica => replica.Id == world.Record.Replicas[^1].Id);
        world.RefusesSwaps = true;

        BeginEpochWithoutMarker(world, world.Record.Replicas);
        writer.Write();
        Assert.Equal((ReplicaPhase.Recovering, 0), (writer.Core.Phase, writer.Outbox.Count));
        world.RefusesSwaps = false;
        world.Settle();

        Assert.Equal((true, 3, 1), (world.Record.IsExtended, world.Record.Replicas.Length, world.Record.Epoch.Generation.Number));
    }

    [Fact]
    public void Newcomer_refuses_a_state_that_lists_an_unsupported_replica()
    {
        var world = new ReplicaWorld(2);
        world.Replace(0, isSupported: false);
        world.Replace(1);
        world.Group.Form(world.Nodes);

        var refusal = Assert.Throws<MembershipException>(() => world.Run(10));

        Assert.Equal(MembershipReason.Unsupported, refusal.Reason);
        Assert.Contains("on n0 has an SDK before 0.3.0. Run all replicas on SDK 0.3.0 first", refusal.Message, StringComparison.Ordinal);
        Assert.Equal((world.Replicas[0].Id, false), (Assert.Single(world.Record.Replicas).Id, world.Replicas[1].Core.HasState));
    }

    [Fact]
    public void Unsupported_newcomer_gets_no_copy()
    {
        var world = new ReplicaWorld(3).Settle();

        world.Replace(0, isSupported: false);
        world.Run(40);

        Assert.Equal((false, 2), (world.Replicas[0].Core.HasState, world.Record.Replicas.Length));
    }

    [Fact]
    public void Unsupported_replica_is_dropped_if_another_proposer_has_listed_it()
    {
        var world = new ReplicaWorld(3).Settle();
        world.Replace(0, isSupported: false);
        world.Run(40);
        var unsupported = world.Replicas[0];

        // Its next request is never served, so that it only answers heartbeats.
        world.IgnoresRequestsOf = unsupported.Id;
        BeginEpochWithoutMarker(world, [.. world.Record.Replicas, unsupported.Core.Self]);
        world.Run(10);

        Assert.Equal((true, false), (world.Record.IsExtended, world.Record.Lists(unsupported.Id)));
        Assert.All(world.Replicas[1..], static replica => Assert.Equal(ReplicaPhase.Active, replica.Core.Phase));
    }

    [Fact]
    public void Record_without_an_appendix_opens_and_gets_no_marker_from_a_removal()
    {
        var stored = new ReplicaWorld(2).Settle().Record with { IsExtended = false, Format = 3 };

        var read = ReplicaRecord.Parse(stored.Encode(new ReplicaEncoder()).Written.Span, mayBeStale: false);
        var rewritten = ReplicaRecord.Parse(read.Without(stored.Replicas[0].Id).ToBytes(), mayBeStale: false);

        Assert.Equal((3, false, stored.Replicas[1]), (rewritten.Format, rewritten.IsExtended, Assert.Single(rewritten.Replicas)));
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

    /// <summary>Acts as a proposer on SDK 0.3.0 does until its first write with a version, a time to live or a batch.</summary>
    private static void BeginEpochWithoutMarker(ReplicaWorld world, ReplicaEntry[] list)
    {
        var record = new ReplicaRecord(world.Record.Epoch with { Number = world.Record.Epoch.Number + 1 }, 1, list);
        var proposer = world.Replicas[^1];
        world.Store(record);
        ((IReplicaEffects)proposer).Multicast(new ReplicaMessage.Begin(new LogTail(record, proposer.Core.Counts.Committed, [])));
        world.Drain();
    }
}
