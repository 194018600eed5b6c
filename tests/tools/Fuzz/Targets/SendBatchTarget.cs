using System.Buffers;
using Google.Protobuf;
using Membership.Daemon.Groups;
using Membership.Fuzz.Engine;
using Membership.V1;
using Level = Membership.Totem.DeliveryLevel;

namespace Membership.Fuzz.Targets;

/// <summary>
/// Fuzzes the daemon's hand-written parser for a client's send request. For any accepted input, it must agree with the generated protobuf
/// reader. Bit 0 of the first byte splits the input into segments.
/// </summary>
internal sealed class SendBatchTarget : FuzzTarget
{
    public override string Name => "daemon/send-batch";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["taken by hand", "taken by the generated reader", "refused"];

    // The hand-written parser copies the payloads into one pooled block. The generated reader, which runs for comparison, allocates an
    // object per payload.
    public override long GetAllocationLimit(int length) => (200L * length) + (16 * 1024);

    public override int MinExecutionsPerSecond => 10_000;

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        var send = new SendToGroup { Handle = 7, Level = DeliveryLevel.Safe, WithoutReceipts = true };
        send.Payloads.Add(ByteString.CopyFromUtf8("one"));
        send.Payloads.Add(ByteString.Empty);
        send.Payloads.Add(ByteString.CopyFrom(new byte[200]));
        yield return CreateSeed("three", 0, new GroupRequest { Send = send });
        yield return CreateSeed("three-in-pieces", 1, new GroupRequest { Send = send });
        yield return CreateSeed("none", 0, new GroupRequest { Send = new SendToGroup { Handle = 300 } });
        yield return CreateSeed("no-send", 0, new GroupRequest { Credit = new Credit() });
        yield return new SeedInput(
            "twice", [0, .. new GroupRequest { Send = send }.ToByteArray(), .. new GroupRequest { Send = send }.ToByteArray()]);
        yield return new SeedInput("later-field", [0, .. WrapSendRequest([8, 7, 0x7a, 1, 9])]);
        yield return new SeedInput("handle-as-bytes", [0, .. WrapSendRequest([0x0a, 1, 9])]);
        yield return new SeedInput(
            "handle-of-64-bits", [0, .. WrapSendRequest([8, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1])]);
        yield return new SeedInput("unknown-level", [0, .. WrapSendRequest([8, 7, 0x18, 9])]);
        yield return new SeedInput("cut", [0, .. WrapSendRequest([8])]);
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (input.IsEmpty) return 1;
        var bytes = input[1..].ToArray();
        var request = (input[0] & 1) == 0 || bytes.Length < 2 ? new ReadOnlySequence<byte>(bytes) : SplitIntoSegments(bytes);
        GroupSessionRequest session;
        try
        {
            session = GroupSessionRequest.Parse(request);
        }
        catch (Exception refused) when (refused is InvalidDataException or InvalidProtocolBufferException)
        {
            return 2;
        }

        if (session.SendBatch is not { } batch) return 1;
        using (batch)
        {
            if (ProtobufParsing.Read(GroupRequest.Parser, bytes) is not { RequestCase: GroupRequest.RequestOneofCase.Send, Send: var send })
                throw new PropertyViolationException("the hand-written parser accepted an input that is not a send request");
            if (send.Handle != batch.GroupHandle || send.WithoutReceipts != batch.WithoutReceipts
                || (send.Level == DeliveryLevel.Safe) != (batch.Level == Level.Safe))
                throw new PropertyViolationException("the two parsers returned different request fields");
            foreach (var payload in send.Payloads)
            {
                if (!batch.TryReadNextPayload(out var parsedPayload) || !parsedPayload.Span.SequenceEqual(payload.Span))
                    throw new PropertyViolationException("the two parsers returned different payloads");
            }

            return batch.TryReadNextPayload(out _)
                ? throw new PropertyViolationException("the hand-written parser returned an extra payload")
                : 0;
        }
    }

    private static byte[] WrapSendRequest(byte[] send) => [(GroupRequest.SendFieldNumber << 3) | 2, (byte)send.Length, .. send];

    private static SeedInput CreateSeed(string name, byte selector, GroupRequest request) =>
        new(name, [selector, .. request.ToByteArray()]);

    /// <summary>Splits the bytes into a sequence of three segments.</summary>
    private static ReadOnlySequence<byte> SplitIntoSegments(byte[] bytes)
    {
        var first = new Segment(bytes.AsMemory(0, 1), 0);
        var last = first.Append(bytes.AsMemory(1, (bytes.Length - 1) / 2)).Append(bytes.AsMemory(1 + ((bytes.Length - 1) / 2)));
        return new ReadOnlySequence<byte>(first, 0, last, last.Memory.Length);
    }

    private sealed class Segment : ReadOnlySequenceSegment<byte>
    {
        public Segment(ReadOnlyMemory<byte> memory, long at) => (Memory, RunningIndex) = (memory, at);

        public Segment Append(ReadOnlyMemory<byte> memory)
        {
            var next = new Segment(memory, RunningIndex + Memory.Length);
            Next = next;
            return next;
        }
    }
}
