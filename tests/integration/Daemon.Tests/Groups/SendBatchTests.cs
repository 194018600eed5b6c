using System.Buffers;
using System.Runtime.InteropServices;
using Google.Protobuf;
using Membership.Cpg;
using Membership.Daemon.Groups;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Requests;
using Membership.Tests;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Groups;

/// <summary>
/// Tests the in-place parsing of send requests. The result must match protobuf's, and the buffer is kept only as long as the ring thread
/// needs it.
/// </summary>
public sealed class SendBatchTests
{
    [Fact]
    public void In_place_parsing_of_a_send_matches_protobuf()
    {
        var random = new Random(3);
        for (var run = 0; run < 500; run++)
        {
            var send = new Proto.SendToGroup
            {
                Handle = (uint)random.Next(),
                Level = (Proto.DeliveryLevel)random.Next(4),
                WithoutReceipts = random.Next(2) == 1,
            };
            for (var count = random.Next(5); count > 0; count--)
                send.Payloads.Add(ByteString.CopyFrom(RandomBytes(random, random.Next(300))));
            var bytes = new Proto.GroupRequest { Send = send }.ToByteArray();

            using var read = GroupSessionRequest.Parse(new ReadOnlySequence<byte>(bytes)).SendBatch;

            Assert.NotNull(read);
            Assert.Equal((send.Handle, send.WithoutReceipts), (read.GroupHandle, read.WithoutReceipts));
            Assert.Equal(send.Level == Proto.DeliveryLevel.Safe ? DeliveryLevel.Safe : DeliveryLevel.Agreed, read.Level);
            Assert.Equal(send.Payloads.Select(payload => payload.ToByteArray()), ReadPayloads(read));
        }
    }

    [Fact]
    public void Small_payloads_submitted_together_are_read_one_by_one_and_each_gets_a_result()
    {
        var random = new Random(5);
        var batchedCount = 0;
        for (var run = 0; run < 200; run++)
        {
            // Set the fields that are encoded after the payloads too. The parser must not mistake them for a payload.
            var send = new Proto.SendToGroup { Handle = 1, Level = Proto.DeliveryLevel.Safe, WithoutReceipts = true };
            for (var count = random.Next(100); count > 0; count--)
                send.Payloads.Add(ByteString.CopyFrom(RandomBytes(random, random.Next(8) == 0 ? random.Next(5000) : random.Next(3) * 40)));
            using var batch = SendBatch.From(send);
            var sink = new RecordingSink();
            List<byte[]> payloads = [];
            while (batch.TryReadNextPayload(out var first))
            {
                var maxFollowing = random.Next(50);
                var submission = new Submission(
                    first, batch.Level, 1, sink, (ulong)payloads.Count, batch.TakeFollowingPayloads(maxFollowing, out var following));
                var end = payloads.Count + 1 + following;
                do payloads.Add(submission.Payload.ToArray());
                while (submission.CompleteAndAdvance(default));

                Assert.InRange(following, 0, maxFollowing);
                Assert.Equal(
                    [.. Enumerable.Repeat(false, following), true],
                    sink.Results[(end - 1 - following)..].Select(static result => result.IsLast));
                batchedCount += following;
            }

            Assert.Equal(send.Payloads.Select(static payload => payload.ToByteArray()), payloads);
            Assert.Equal(Enumerable.Range(0, payloads.Count), sink.Results.Select(static result => (int)result.Tag));
        }
        Assert.InRange(batchedCount, 5000, int.MaxValue);
    }

    [Fact]
    public void Requests_with_unknown_fields_and_non_send_requests_fall_back_to_protobuf_objects()
    {
        var send = new Proto.GroupRequest { Send = new Proto.SendToGroup { Handle = 3, Payloads = { ByteString.CopyFromUtf8("a") } } }
            .ToByteArray();
        byte[] withUnknownField = [.. send, 0x7a, 1, 0];   // field 15 of the request

        Assert.Equal(3U, ParseAsObject(withUnknownField).Send.Handle);
        Assert.Equal("g", ParseAsObject(new Proto.GroupRequest { Join = new Proto.JoinGroup { Group = "g" } }.ToByteArray()).Join.Group);
        Assert.Equal(Proto.GroupRequest.RequestOneofCase.None, ParseAsObject([]).RequestCase);
        using var batch = SendBatch.From(ParseAsObject(withUnknownField).Send);
        Assert.Equal([[(byte)'a']], ReadPayloads(batch));
    }

    [Fact]
    public void Corrupted_requests_are_accepted_or_rejected_exactly_as_protobuf_does()
    {
        var parser = Proto.GroupRequest.Parser.WithDiscardUnknownFields(true);   // the daemon parses all requests this way
        var random = new Random(4);
        var whole = new Proto.GroupRequest
        {
            Send = new Proto.SendToGroup
            {
                Handle = 300,
                Payloads = { ByteString.CopyFrom(RandomBytes(random, 40)), ByteString.Empty },
                Level = Proto.DeliveryLevel.Safe,
            },
        }.ToByteArray();
        var refused = 0;
        for (var run = 0; run < 20_000; run++)
        {
            var bytes = whole[..(random.Next(4) == 0 ? random.Next(whole.Length + 1) : whole.Length)];
            for (var flips = random.Next(3); flips > 0 && bytes.Length > 0; flips--)
                bytes[random.Next(Math.Min(bytes.Length, 8))] = (byte)random.Next(256);

            Proto.GroupRequest? expected = null;
            try
            {
                expected = parser.ParseFrom(bytes);
            }
            catch (InvalidProtocolBufferException)
            {
                refused++;
            }
            if (expected is null)
            {
                var refusal = Record.Exception(() => GroupSessionRequest.Parse(new ReadOnlySequence<byte>(bytes)));
                Assert.True(refusal is InvalidProtocolBufferException or InvalidDataException, $"{refusal}");
                continue;
            }
            var read = GroupSessionRequest.Parse(new ReadOnlySequence<byte>(bytes));
            using var send = read.SendBatch;
            if (send is null) Assert.Equal(expected, read.Message);
            else
                Assert.Equal(
                    expected.Send.Payloads.Select(payload => payload.ToByteArray()).Prepend(BitConverter.GetBytes(expected.Send.Handle)),
                    ReadPayloads(send).Prepend(BitConverter.GetBytes(send.GroupHandle)));
        }
        Assert.InRange(refused, 1000, 19_000);
    }

    [Fact]
    public async Task Buffer_returns_to_the_pool_only_after_the_last_submit_result()
    {
        var window = new ReceiptWindow(new ReceiptTable(1024), new BatchSignal());
        var tag = await window.ReserveAsync(CancellationToken.None);   // the window is not full, so the test continues on this thread
        window.Reserve(1, bytes: 0, receiptOnFailureOnly: false);
        var request = new Proto.GroupRequest
        {
            Send = new Proto.SendToGroup
            {
                Handle = 1,
                Payloads = { ByteString.CopyFrom(new byte[3000]), ByteString.CopyFrom(new byte[3000]) },
            },
        };
        // Not null, because the request is a send.
        var send = GroupSessionRequest.Parse(new ReadOnlySequence<byte>(request.ToByteArray())).SendBatch!;
        Assert.True(send.TryReadNextPayload(out var first));
        var sink = send.AddSubmissionReference(window);
        Assert.True(send.TryReadNextPayload(out _));
        send.AddSubmissionReference(window);
        send.CancelSubmission();
        send.Dispose();
        Assert.True(MemoryMarshal.TryGetArray(first, out var block));

        Assert.DoesNotContain(block.Array, PeekPooledArrays(block.Array!.Length));
        sink.OnSubmitResult(tag, new SendResult(GroupRequestStatus.NotRunning, 0), isLast: false);
        Assert.DoesNotContain(block.Array, PeekPooledArrays(block.Array.Length));
        sink.OnSubmitResult(tag + 1, new SendResult(GroupRequestStatus.NotRunning, 0), isLast: true);

        Assert.Contains(block.Array, PeekPooledArrays(block.Array.Length));
    }

    [Fact]
    public void Parsing_a_send_allocates_only_the_batch_object_regardless_of_payload_size()
    {
        var bytes = new ReadOnlySequence<byte>(
            new Proto.GroupRequest
            {
                Send = new Proto.SendToGroup { Handle = 1, Payloads = { Enumerable.Repeat(ByteString.CopyFrom(new byte[1024]), 100) } },
            }.ToByteArray());
        Consume();

        var allocated = AllocationMeter.MeasureAllocatedBytes(() =>
        {
            for (var run = 0; run < 100; run++) Consume();
        });

        Assert.InRange(allocated / 100, 0, 160);

        void Consume()
        {
            using var send = GroupSessionRequest.Parse(bytes).SendBatch!;   // not null, because the request is a send
            while (send.TryReadNextPayload(out _))
            {
            }
        }
    }

    private static byte[] RandomBytes(Random random, int count)
    {
        var bytes = new byte[count];
        random.NextBytes(bytes);
        return bytes;
    }

    private static List<byte[]> ReadPayloads(SendBatch send)
    {
        List<byte[]> payloads = [];
        while (send.TryReadNextPayload(out var payload)) payloads.Add(payload.ToArray());
        return payloads;
    }

    private static Proto.GroupRequest ParseAsObject(byte[] bytes)
    {
        var read = GroupSessionRequest.Parse(new ReadOnlySequence<byte>(bytes));
        Assert.Null(read.SendBatch);
        return read.Message!;   // either Send or Message is set
    }

    // Returns the arrays of this size that the pool would hand out on this thread. They are all returned to the pool again.
    private static List<byte[]> PeekPooledArrays(int length)
    {
        List<byte[]> rented = [.. Enumerable.Range(0, 64).Select(_ => ArrayPool<byte>.Shared.Rent(length))];
        rented.ForEach(block => ArrayPool<byte>.Shared.Return(block));
        return rented;
    }

    private sealed class RecordingSink : ISubmitResultSink
    {
        public List<(ulong Tag, bool IsLast)> Results { get; } = [];

        public void OnSubmitResult(ulong tag, SendResult result, bool isLast) => Results.Add((tag, isLast));
    }
}
