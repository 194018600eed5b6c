using Membership.Cpg;
using Membership.Fuzz.Engine;
using Membership.Links;
using Membership.Totem;

namespace Membership.Fuzz.Targets;

/// <summary>Discards all effects of the process group core.</summary>
internal sealed class NullCpgEffects : ICpgEffects
{
    public SubmitResult Submit(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload, DeliveryLevel level) => new(SubmitStatus.Accepted, 1);

    public void SubmitControl(ReadOnlySpan<byte> payload)
    {
    }

    public void Changed(GroupChange change)
    {
    }

    public void Message(in GroupDelivery message, ReadOnlySpan<byte> payload)
    {
    }

    public void Dropped(ulong counter)
    {
    }
}

/// <summary>
/// Fuzzes process group messages as the ring delivers them. The first byte selects the sender: node 1, node 2, or (3) a new member whose
/// join list has not arrived.
/// </summary>
internal sealed class GroupMessageTarget : FuzzTarget
{
    private static readonly GroupError[] Errors = [.. Enum.GetValues<GroupError>().Where(error => error != GroupError.TooMany)];

    private static readonly ViewMember One = new(new NodeId(1), 11), Two = new(new NodeId(2), 22), Three = new(new NodeId(3), 33);

    private readonly NullCpgEffects _effects = new();
    private readonly long[] _droppedBefore = new long[Errors.Length];
    private CpgNode _node = null!; // set by ResetState
    private ulong _ringSequence;

    public GroupMessageTarget() => ResetState();

    public override string Name => "cpg/message";

    /// <summary>
    /// The expected outcomes. TooMany is omitted because it needs 262,144 group memberships on one node; Cpg.Tests covers it.
    /// </summary>
    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["taken", .. Errors.Select(error => error.ToString())];

    public override int MaxInputBytes => 512;

    public override bool IsStateful => true;

    // Each message that changes a group allocates a notification with the full member list. This bound covers 200 members and the group
    // name.
    public override long GetAllocationLimit(int length) => (4L * length) + (256 * 1024);

    public override int MinExecutionsPerSecond => 10_000;

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return CreateSeed("join", 1, [2, 9, 40, 100, .. "alpha"u8]);
        yield return CreateSeed("join-again", 1, [2, 10, 40, 100, .. "alpha"u8]);
        yield return CreateSeed("join-slot-taken", 1, [2, 1, 40, 100, .. "beta"u8]);
        yield return CreateSeed("join-bad-name", 2, [2, 11, 41, 100, 0x07]);
        yield return CreateSeed("message", 1, [1, 1, .. "hello"u8]);
        yield return CreateSeed("message-of-nobody", 2, [1, 99, .. "hello"u8]);
        yield return CreateSeed("leave", 1, [3, 1, 1]);
        yield return CreateSeed("leave-two", 2, [3, 2, 1, 2]);
        yield return CreateSeed("leave-of-nobody", 2, [3, 1, 77]);
        yield return CreateSeed("list", 2, EncodeJoinList());
        yield return CreateSeed("unknown-kind", 2, [9, 1]);
        yield return CreateSeed("stranger", 3, [1, 1, 2]);
        yield return CreateSeed("long-number", 1, [1, 0x80, 0x80, 0x80, 0x80, 0x0f, 1]);
        yield return CreateSeed("overlong-number", 1, [1, 0x81, 0x00, 1]);
    }

    public override void Reset() => ResetState();

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (input.IsEmpty) return 1;
        for (var i = 0; i < Errors.Length; i++) _droppedBefore[i] = _node.Counters.GetDroppedCount(Errors[i]);
        var sender = input[0] == 3 ? Three : input[0] % 2 == 0 ? Two : One;
        if (input[0] == 3) AddThirdNode();
        var ring = new RingId(new NodeId(1), _ringSequence, 11);
        _node.OnMessage(
            new Delivery(ring, new Seq(5), 0, sender.Node, sender.Incarnation, 1, DeliveryLevel.Agreed, 2), input[1..], _effects);
        if (input[0] == 3) RemoveThirdNode();
        for (var i = 0; i < Errors.Length; i++)
        {
            if (_node.Counters.GetDroppedCount(Errors[i]) != _droppedBefore[i]) return 1 + i;
        }

        return 0;
    }

    // Installs a view with a new member. That member's messages wait for its join list, and the view ends before the list arrives.
    private void AddThirdNode()
    {
        var old = ViewId.Regular(new RingId(new NodeId(1), _ringSequence, 11));
        var next = new RingId(new NodeId(1), ++_ringSequence, 11);
        _node.OnView(new View(new ViewId(next, old.Ring), [One, Two], old, [], []), _effects);
        _node.OnView(new View(ViewId.Regular(next), [One, Two, Three], null, [Three], []), _effects);
    }

    private void RemoveThirdNode()
    {
        var old = ViewId.Regular(new RingId(new NodeId(1), _ringSequence, 11));
        var next = new RingId(new NodeId(1), ++_ringSequence, 11);
        _node.OnView(new View(new ViewId(next, old.Ring), [One, Two], old, [], [Three]), _effects);
        _node.OnView(new View(ViewId.Regular(next), [One, Two], null, [], []), _effects);
    }

    private void ResetState()
    {
        _node = new CpgNode(new CpgOptions { Self = new NodeId(1) });
        _ringSequence = 4;
        var ring = new RingId(new NodeId(1), _ringSequence, 11);
        _node.OnView(new View(ViewId.Regular(ring), [One, Two], null, [One, Two], []), _effects);
        var list = EncodeJoinList();
        foreach (var member in new[] { One, Two })
            _node.OnMessage(new Delivery(ring, new Seq(1), 0, member.Node, member.Incarnation, 1, DeliveryLevel.Agreed, 2), list, _effects);
        foreach (var member in new[] { One, Two })
        {
            for (byte slot = 1; slot <= 3; slot++)
                _node.OnMessage(
                    new Delivery(ring, new Seq(2), 0, member.Node, member.Incarnation, slot, DeliveryLevel.Agreed, 2),
                    [2, slot, slot, 100, .. "alpha"u8], _effects);
        }
    }

    private static byte[] EncodeJoinList()
    {
        var message = new byte[64];
        var length = GroupWire.WriteJoinListHeader(message, 0, new RingId(new NodeId(1), 4, 11));
        message[1] = GroupWire.LastPartFlag;
        return message[..length];
    }

    private static SeedInput CreateSeed(string name, byte sender, byte[] message) => new(name, [sender, .. message]);
}

/// <summary>Fuzzes one part of a join list, with fresh state for each execution.</summary>
internal sealed class JoinListTarget : FuzzTarget
{
    private static readonly ViewMember Member = new(new NodeId(1), 1);
    private static readonly RingId Ring = new(Member.Node, 1, 1);
    private static readonly View View = new(ViewId.Regular(Ring), [Member], null, [Member], []);

    public override string Name => "cpg/join-list";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["taken", "Malformed", "StaleJoinList"];

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return new SeedInput("empty", EncodeJoinList(0, GroupWire.LastPartFlag, []));
        yield return new SeedInput("one", EncodeJoinList(0, GroupWire.LastPartFlag, [5, .. "alpha"u8, 1, 1, 7, 100]));
        yield return new SeedInput("two-groups", EncodeJoinList(0, 0, [1, .. "a"u8, 2, 1, 7, 100, 2, 8, 100, 1, .. "b"u8, 1, 3, 7, 100]));
        yield return new SeedInput(
            "long-numbers", EncodeJoinList(0, GroupWire.LastPartFlag, [1, .. "a"u8, 1, 0xff, 0xff, 0xff, 0xff, 0x0f, 7, 100]));
        yield return new SeedInput("other-ring", WithByte(EncodeJoinList(0, GroupWire.LastPartFlag, []), 3, 9));
        yield return new SeedInput("second-part-first", EncodeJoinList(1, 0, [1, .. "a"u8, 1, 1, 7, 100]));
        yield return new SeedInput("name-not-utf8", EncodeJoinList(0, GroupWire.LastPartFlag, [2, 0xc3, 0x28, 1, 1, 7, 100]));
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (input.IsEmpty) return 1;
        var lists = new JoinListExchange();
        lists.Begin(View);
        return lists.AddPart(new Delivery(Ring, new Seq(1), 0, Member.Node, Member.Incarnation, 1, DeliveryLevel.Agreed, 2), input) switch
        {
            null => 0,
            GroupError.Malformed => 1,
            GroupError.StaleJoinList => 2,
            var other => throw new PropertyViolationException($"a join list part was rejected with the unexpected error {other}"),
        };
    }

    private static byte[] EncodeJoinList(uint part, byte flags, byte[] body)
    {
        var message = new byte[64];
        var length = GroupWire.WriteJoinListHeader(message, part, Ring);
        message[1] = flags;
        return [.. message[..length], .. body];
    }

    private static byte[] WithByte(byte[] bytes, int at, byte value)
    {
        bytes[at] = value;
        return bytes;
    }
}
