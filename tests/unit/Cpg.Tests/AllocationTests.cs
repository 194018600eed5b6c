using Membership.Links;
using Membership.Tests;
using Membership.Totem;
using Xunit;

namespace Membership.Cpg.Tests;

/// <summary>Tests the hot path of a group message, which must not allocate, copy or search.</summary>
public sealed class AllocationTests
{
    [Fact]
    public void Sending_and_delivering_allocate_nothing()
    {
        var effects = new NonAllocatingEffects();
        var core = CreateSingleNode(effects);
        var slot = core.Join(1, 0, "a", effects).Slot;
        effects.DeliverControlMessages(core);
        var payload = new byte[1000];
        for (var i = 0; i < 100; i++) SendAndDeliver(core, effects, slot, payload);

        var allocated = AllocationMeter.MeasureAllocatedBytes(() =>
        {
            for (var i = 0; i < 10_000; i++) SendAndDeliver(core, effects, slot, payload);
        });

        Assert.Equal(0, allocated);
        Assert.Equal(100 + (AllocationMeter.RoundCount * 10_000), effects.DeliveredMessageCount);
    }

    [Fact]
    public void Sending_and_delivering_allocate_nothing_with_200000_memberships()
    {
        var effects = new NonAllocatingEffects();
        var core = CreateSingleNode(effects);
        for (var session = 1u; session <= 200; session++)
        {
            for (var group = 0; group < 1000; group++) core.Join(session, 0, $"group {group}", effects);
        }

        effects.DeliverControlMessages(core);
        Assert.Equal(200_000, core.Counters.MembershipChangeCount);
        Assert.Equal(1000, core.GroupNames.Count());
        Assert.Equal(200, core.MembersOf("group 999").Count);
        var payload = new byte[100];
        for (var i = 0u; i < 100; i++) SendAndDeliver(core, effects, 1 + i, payload);

        var allocated = AllocationMeter.MeasureAllocatedBytes(() =>
        {
            for (var i = 0u; i < 10_000; i++) SendAndDeliver(core, effects, 1 + (i * 17), payload);
        });

        Assert.Equal(0, allocated);
        Assert.Equal(100 + (AllocationMeter.RoundCount * 10_000), effects.DeliveredMessageCount);
    }

    private static void SendAndDeliver(CpgNode core, NonAllocatingEffects effects, uint slot, ReadOnlySpan<byte> payload)
    {
        core.Send(slot, payload, DeliveryLevel.Agreed, effects);
        core.OnMessage(effects.CreateDelivery(), effects.LastSubmittedMessage, effects);
    }

    private static CpgNode CreateSingleNode(NonAllocatingEffects effects)
    {
        var core = new CpgNode(new CpgOptions { Self = NonAllocatingEffects.Self.Node });
        core.OnView(
            new View(ViewId.Regular(NonAllocatingEffects.Ring), [NonAllocatingEffects.Self], null, [NonAllocatingEffects.Self], []),
            effects);
        return core;
    }

    /// <summary>An effects stub that keeps the last submitted message in a reused buffer.</summary>
    private sealed class NonAllocatingEffects : ICpgEffects
    {
        public static readonly ViewMember Self = new(new NodeId(1), 1);
        public static readonly RingId Ring = new(new NodeId(1), 1, 1);

        private readonly byte[] _lastMessageBuffer = new byte[2000];
        private readonly List<byte[]> _controlMessages = [];
        private int _length;
        private ulong _counter;

        public long DeliveredMessageCount { get; private set; }

        public ReadOnlySpan<byte> LastSubmittedMessage => _lastMessageBuffer.AsSpan(0, _length);

        public Delivery CreateDelivery() => new(Ring, new Seq(_counter), 0, Self.Node, Self.Incarnation, _counter, DeliveryLevel.Agreed, 2);

        /// <summary>Delivers all control messages submitted so far.</summary>
        public void DeliverControlMessages(CpgNode core)
        {
            foreach (var message in _controlMessages) core.OnMessage(CreateDelivery(), message, this);
            _controlMessages.Clear();
        }

        public SubmitResult Submit(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload, DeliveryLevel level)
        {
            header.CopyTo(_lastMessageBuffer);
            payload.CopyTo(_lastMessageBuffer.AsSpan(header.Length));
            _length = header.Length + payload.Length;
            return new SubmitResult(SubmitStatus.Accepted, ++_counter);
        }

        public void SubmitControl(ReadOnlySpan<byte> payload) => _controlMessages.Add(payload.ToArray());

        public void Changed(GroupChange change)
        {
        }

        public void Message(in GroupDelivery message, ReadOnlySpan<byte> payload) => DeliveredMessageCount++;

        public void Dropped(ulong counter)
        {
        }
    }
}
