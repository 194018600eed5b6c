using Google.Protobuf;
using Membership.Cpg;
using Membership.Daemon.Groups;
using Membership.Daemon.Streams;
using Membership.Links;
using Membership.Requests;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Groups;

/// <summary>
/// Tests runs, which pack consecutive messages or receipts into one entry. A client that accepts runs gets the same information as any
/// other client, in fewer bytes.
/// </summary>
public sealed class MessageRunTests
{
    [Fact]
    public void Expanded_runs_equal_the_single_events_for_random_frames()
    {
        var log = new GroupEventLog();
        var router = new GroupEventRouter(new NodeId(1), log);
        GroupEventLogReader[] readers = [new(log, new BatchSignal()), new(log, new BatchSignal())];
        foreach (var reader in readers)
        {
            router.Watch(reader, "a");
            router.Watch(reader, "b");
        }
        router.Watch(new GroupEventLogReader(log, new BatchSignal()), "of another reader");
        DeliverFrames(router, new Random(1));

        var (single, runs) = (Read(log, readers[0], writesRuns: false), Read(log, readers[1], writesRuns: true));

        Assert.Equal(single, runs.SelectMany(ExpandRun));
        Assert.Equal(readers[0].Position, readers[1].Position);
        Assert.InRange(runs.Count, 1, single.Count * 2 / 3);
        Assert.All(runs.Where(static run => run.Message?.Following.Count > 0), static run =>
            Assert.InRange(run.Message.Size + run.Message.Following.Sum(static payload => payload.Length), 0, 2048));
    }

    [Fact]
    public async Task Receipt_run_covers_consecutive_log_positions_and_clients_get_runs_only_on_request()
    {
        const int Messages = 300, TooLargeAt = 100;
        await using var daemons = await InProcessCluster.StartAsync(1);
        await using var sender = await TestGroupSession.OpenAsync(daemons[0], usesFastPath: true, readsRuns: true);
        await using var withoutRuns = await TestGroupSession.OpenAsync(daemons[0]);
        await withoutRuns.JoinAsync("g");
        await sender.JoinAsync("g", withoutOwn: true);
        await withoutRuns.WaitForMemberCountAsync(2);
        var payloads = Enumerable.Range(0, Messages).Select(static number => ByteString.CopyFromUtf8($"{number}")).ToList();

        await sender.SendAsync(
            payloads[..TooLargeAt].Append(ByteString.CopyFrom(new byte[sender.OpenedResponse.MessageBytesMax + 1]))
                .Concat(payloads[TooLargeAt..]));
        List<Proto.GroupMessage> messages = [];
        while (messages.Count < Messages) messages.Add(await withoutRuns.NextMessageAsync());
        List<Proto.Receipt> runs = [];
        while (runs.Sum(static run => 1 + run.Following) <= Messages) runs.AddRange(await sender.ReadReceiptsAsync(1));

        var receipts = runs
            .SelectMany(static run =>
                Enumerable.Range(0, 1 + (int)run.Following)
                    .Select(offsetInRun => (run.Failure, run.Counter + (ulong)offsetInRun, run.Seq, run.Index + (uint)offsetInRun)))
            .ToList();
        Assert.Contains("exceeds the limit", receipts[TooLargeAt].Failure, StringComparison.Ordinal);
        receipts.RemoveAt(TooLargeAt);
        Assert.Equal(messages.Select(static message => ("", message.Counter, message.Seq, message.Index)), receipts);
        Assert.Equal(payloads, messages.Select(static message => message.Payload));
        Assert.InRange(runs.Count, 2, Messages / 2);
    }

    // Delivers random frames in which the group, sender session or level occasionally changes between entries. Some entries belong to a
    // group that is not recorded, and some are membership changes.
    private static void DeliverFrames(GroupEventRouter router, Random random)
    {
        string[] groups = ["a", "b", "of another reader", "of nobody"];
        var (ring, group, session, level, counter) = (new RingId(new NodeId(1), 4, 7), "a", 1U, DeliveryLevel.Agreed, 0UL);
        for (var (frame, seq) = (1, 0UL); frame < 1000; frame++)
        {
            // A new ring may use exactly the sequence number and index that would continue a run of the old ring.
            var isNewRing = random.Next(10) == 0;
            (ring, seq) = isNewRing ? (ring with { Sequence = ring.Sequence + 4 }, seq) : (ring, seq + 1);
            for (var (index, entryCount) = (random.Next(2), random.Next(3) == 0 ? 1 : random.Next(40)); index < entryCount; index++)
            {
                switch (random.Next(20))
                {
                    case 0: group = groups[random.Next(groups.Length)]; break;
                    case 1: session++; break;
                    case 2: level = level == DeliveryLevel.Safe ? DeliveryLevel.Agreed : DeliveryLevel.Safe; break;
                    case 3:
                        counter++;
                        if (random.Next(2) == 0)
                            router.OnMembershipChanged(
                                new GroupChange(group, ViewId.Regular(ring), [], [], [], GroupChangeReason.Join, 1), frame);
                        continue;
                }
                var payload = new byte[random.Next(10) == 0 ? random.Next(1500) : random.Next(100)];
                random.NextBytes(payload);
                var order = new Delivery(ring, new Seq(seq), index, new NodeId(2), 9, ++counter, level, 2);
                router.OnMessage(
                    new GroupDelivery(group, new GroupMember(order.Sender, 5, session), 1, ViewId.Regular(ring), order), payload, frame);
            }
        }
        router.OnBatchEnd();
    }

    private static List<Proto.GroupEvent> Read(GroupEventLog log, GroupEventLogReader reader, bool writesRuns)
    {
        var encoder = new GroupResponseEncoder(log, hashesOnly: false) { WritesMessageRuns = writesRuns };
        List<Proto.GroupEvent> events = [];
        reader.Refresh();
        while (reader.ReadNext(out var record, out var offset, out var subscription) == LogReadResult.Event)
        {
            Assert.True(encoder.TryAdd(reader, record, offset, subscription));
            events.Add(Assert.Single(Proto.GroupResponse.Parser.ParseFrom(encoder.Response.Span).Events));
            Assert.Equal(events[^1].CalculateSize(), encoder.EventBytes);
            encoder.Clear();
        }
        return events;
    }

    // Expands a run into single events, as specified in group.proto.
    private static IEnumerable<Proto.GroupEvent> ExpandRun(Proto.GroupEvent run)
    {
        var each = run.Clone();
        each.Message?.Following.Clear();
        yield return each;
        foreach (var payload in run.Message?.Following ?? [])
        {
            each = each.Clone();
            each.Position++;
            each.Message.Counter++;
            each.Message.Index++;
            (each.Message.Payload, each.Message.Size, each.Message.RingId) = (payload, (uint)payload.Length, "");
            yield return each;
        }
    }
}
