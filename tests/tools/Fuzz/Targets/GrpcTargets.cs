using Google.Protobuf;
using Google.Protobuf.Reflection;
using Membership.Cli.Bench;
using Membership.Client;
using Membership.Fuzz.Engine;
using Membership.Grpc.Messages;
using Membership.V1;

namespace Membership.Fuzz.Targets;

/// <summary>Parses protobuf messages in the same way as the product.</summary>
internal static class ProtobufParsing
{
    /// <summary>Parses a message and discards unknown fields. Returns null if the bytes are not a valid message.</summary>
    public static T? Read<T>(MessageParser<T> parser, byte[] bytes) where T : class, IMessage<T>, new() =>
        (T?)Read((MessageParser)parser.WithDiscardUnknownFields(true), bytes);

    /// <summary>Parses a message. Returns null if the bytes are not a valid message.</summary>
    public static IMessage? Read(MessageParser parser, byte[] bytes)
    {
        try
        {
            return parser.ParseFrom(bytes);
        }
        catch (Exception refused) when (refused is InvalidDataException or InvalidProtocolBufferException)
        {
            return null;
        }
    }
}

/// <summary>Fuzzes every API message, as any client that can connect could send it. The first byte selects the message type.</summary>
internal sealed class ApiMessageTarget : FuzzTarget
{
    private static readonly MessageDescriptor[] Messages =
        [
            .. new[]
            {
                MembershipReflection.Descriptor, AdminReflection.Descriptor, GroupReflection.Descriptor, QuorumReflection.Descriptor,
                WitnessReflection.Descriptor,
            }
                .SelectMany(file => file.MessageTypes),
        ];

    public override string Name => "grpc/messages";

    public override bool StoresSeedsInCorpus => false;

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["read", "refused"];

    // Google.Protobuf's generated readers allocate an object per nested message, and a list that doubles in size per repeated field.
    public override long GetAllocationLimit(int length) => (200L * length) + (16 * 1024);

    public override int MinExecutionsPerSecond => 10_000;

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        for (var i = 0; i < Messages.Length; i++)
            yield return new SeedInput(Messages[i].Name, [(byte)i, .. CreateExample(Messages[i], 0).ToByteArray()]);
        yield return new SeedInput(
            "text-of-2-gib", [(byte)Array.IndexOf(Messages, SessionOpened.Descriptor), 0x0a, 0x18, 8, 7, 0x1a, 0xff, 0xff, 0xff, 0xff, 7]);
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (input.IsEmpty) return 1;
        var descriptor = Messages[input[0] % Messages.Length];
        if (ProtobufParsing.Read(KnownFields.ParserOf(descriptor.Parser.ParseFrom([])), input[1..].ToArray()) is not { } message) return 1;
        var size = message.CalculateSize();
        return message.ToByteArray().Length == size
            ? 0
            : throw new PropertyViolationException("a message's serialized length differs from its calculated size");
    }

    /// <summary>Creates a message with a value in every field.</summary>
    internal static IMessage CreateExample(MessageDescriptor descriptor, int depth)
    {
        var message = descriptor.Parser.ParseFrom(Array.Empty<byte>());
        foreach (var field in descriptor.Fields.InFieldNumberOrder())
        {
            if (field.IsMap
                || (field.ContainingOneof is { IsSynthetic: false } one && one.Accessor.GetCaseFieldDescriptor(message) is not null))
                continue;
            if (field.FieldType == FieldType.Message && depth > 2) continue;
            var value = CreateExampleValue(field, depth);
            if (!field.IsRepeated) field.Accessor.SetValue(message, value);
            else ((System.Collections.IList)field.Accessor.GetValue(message)).Add(value);
        }

        return message;
    }

    private static object CreateExampleValue(FieldDescriptor field, int depth) => field.FieldType switch
    {
        FieldType.Bool => true,
        FieldType.Bytes => ByteString.CopyFrom(1, 2, 3),
        FieldType.String => "text",
        FieldType.Double => 1.5,
        FieldType.Float => 1.5f,
        FieldType.Int32 or FieldType.SInt32 or FieldType.SFixed32 => 7,
        FieldType.Int64 or FieldType.SInt64 or FieldType.SFixed64 => 7L,
        FieldType.UInt32 or FieldType.Fixed32 => 7u,
        FieldType.UInt64 or FieldType.Fixed64 => 7UL,
        FieldType.Enum => 1,
        _ => CreateExample(field.MessageType, depth + 1),
    };
}

/// <summary>
/// Fuzzes the benchmark's hand-written protobuf reader, starting from the format that the daemon's hand-written encoder sends.
/// </summary>
internal sealed class WireReaderTarget : FuzzTarget
{
    public override string Name => "cli/wire-reader";

    public override bool StoresSeedsInCorpus => false;

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["read", "refused"];

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        var response = new GroupResponse();
        response.Events.Add(new GroupEvent
        {
            Position = 9,
            Message = new GroupMessage
            {
                Handle = 1,
                Counter = 3,
                Payload = ByteString.CopyFrom(new byte[24]),
                Following = { ByteString.Empty, ByteString.CopyFrom(1, 2) },
                Sender = new GroupMember { Node = 1, Pid = 2, Session = 3 },
            },
        });
        yield return new SeedInput("message", response.ToByteArray());
        response.Events.Add((GroupEvent)ApiMessageTarget.CreateExample(GroupEvent.Descriptor, 0));
        yield return new SeedInput("two", response.ToByteArray());

        // Uses four-byte lengths, because the daemon's ResponseEncoder reserves that much space for a length.
        yield return new SeedInput("long-lengths", [0x0a, 0x86, 0x80, 0x80, 0x00, 0x08, 0x01, 0x32, 0x02, 0x0a, 0x00]);
        yield return new SeedInput("fixed", [0x0a, 0x0e, 0x09, 1, 2, 3, 4, 5, 6, 7, 8, 0x15, 1, 2, 3, 4]);
        yield return new SeedInput("group", [0x0b, 0x0c]);
    }

    // Allows for the exception that reports an invalid message.
    public override long GetAllocationLimit(int length) => (4L * length) + 4096;

    public override int Run(ReadOnlySpan<byte> input)
    {
        try
        {
            var events = new WireReader(input);
            while (events.Next())
            {
                var fields = new WireReader(events.Bytes);
                while (fields.Next())
                {
                    var inner = new WireReader(fields.Bytes);
                    while (inner.Next()) _ = BenchHeader.TryRead(inner.Bytes, out _);
                }
            }

            return 0;
        }
        catch (InvalidDataException)
        {
            return 1;
        }
    }
}

/// <summary>
/// Fuzzes the group session responses that a client reads. The generated and the hand-written reader must agree on the events, and the
/// hand-written reader must handle any event.
/// </summary>
internal sealed class GroupResponseTarget : FuzzTarget
{
    public override string Name => "client/group-response";

    public override bool StoresSeedsInCorpus => false;

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["read", "refused by both", "refused by one"];

    public override long GetAllocationLimit(int length) => (200L * length) + (16 * 1024);

    public override int MinExecutionsPerSecond => 10_000;

    public override int CampaignWeight => 5;

    public override IEnumerable<SeedInput> CreateSeedInputs() =>
    [
        .. new WireReaderTarget().CreateSeedInputs(), new SeedInput("wrong-inside", [0x0a, 0x02, 0x08, 0x80]),
        new SeedInput("bad-text", [0x0a, 0x04, 0x3a, 0x02, 0xff, 0xfe]),
    ];

    public override int Run(ReadOnlySpan<byte> input)
    {
        var bytes = input.ToArray();
        var response = ProtobufParsing.Read(GroupResponse.Parser, bytes);
        var events = 0;
        try
        {
            var fields = new WireReader(input);
            while (fields.Next())
            {
                if (fields.Field != GroupResponse.EventsFieldNumber || fields.Bytes.IsEmpty) continue;
                events++;
                DecodeEvent(new SessionEvent(fields.Bytes));
            }
        }
        catch (InvalidDataException)
        {
            return response is null ? 1 : 2;
        }

        if (response is null) return 2;
        return response.Events.Count >= events
            ? 0
            : throw new PropertyViolationException("the generated and the hand-written reader found different events");
    }

    private static void DecodeEvent(in SessionEvent sessionEvent)
    {
        var decoder = new SessionDecoder();
        if (sessionEvent.Kind is GroupEvent.EventOneofCase.Receipts) _ = decoder.DecodeReceipt(sessionEvent.Body, out _);
        if (sessionEvent.Kind is not GroupEvent.EventOneofCase.Message) return;
        _ = decoder.DecodeMessages(sessionEvent).CopyRemaining(out var following);
        try
        {
            while (following.UnreadCount > 0) _ = following.ReadNext();
        }
        catch (InvalidDataException error)
        {
            throw new PropertyViolationException($"a message batch was accepted, but fails when the application reads it: {error.Message}");
        }
    }
}

/// <summary>
/// Fuzzes the responses that a ring subscriber reads. The result must be a sequence of events without gaps, or an exception that locates
/// the gap.
/// </summary>
internal sealed class RingEventsTarget : FuzzTarget
{
    public override string Name => "client/ring-events";

    public override bool StoresSeedsInCorpus => false;

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["events", "a gap or a cut, told", "no message"];

    // These bytes come from the client's own authenticated daemon, so fields added by later versions are kept. With 100 levels of nested
    // protobuf groups, that costs about 600 bytes per input byte.
    public override long GetAllocationLimit(int length) => (800L * length) + (16 * 1024);

    public override int MinExecutionsPerSecond => 5_000;

    public override int CampaignWeight => 4;

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        var response = new SubscribeResponse { Boot = "0011223344556677" };
        response.Events.Add(new RingEvent
        {
            Position = 1,
            Message = new RingMessage
            {
                RingId = "1.4.9f3c51d0",
                Seq = 1,
                Sender = 2,
                Boot = "00aa",
                Counter = 1,
                Payload = ByteString.CopyFromUtf8("a"),
            },
        });
        response.Events.Add(new RingEvent { Position = 2, Message = new RingMessage { Seq = 2, Sender = 2, Counter = 2 } });
        yield return new SeedInput("two-messages", response.ToByteArray());
        response.Events.Add(new RingEvent { Position = 9, Message = new RingMessage { Seq = 3 } });
        yield return new SeedInput("gap", response.ToByteArray());
        yield return new SeedInput(
            "cut", new SubscribeResponse { Events = { new RingEvent { Position = 1, Cut = new Cut { Reason = "slow" } } } }.ToByteArray());
        yield return new SeedInput("everything", ApiMessageTarget.CreateExample(SubscribeResponse.Descriptor, 0).ToByteArray());
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        var bytes = input.ToArray();
        if (ProtobufParsing.Read((MessageParser)SubscribeResponse.Parser, bytes) is not SubscribeResponse response) return 2;
        try
        {
            var cursor = new RingCursor(new SubscribeOptions());
            var events = cursor.ExtractNewEvents(response);
            cursor.ThrowIfDisconnected();
            for (var i = 1; i < events.Count; i++)
            {
                if (events[i].Position <= events[i - 1].Position)
                    throw new PropertyViolationException("event positions are not in ascending order");
            }

            return 0;
        }
        catch (SubscriptionCutException)
        {
            return 1;
        }
    }
}
