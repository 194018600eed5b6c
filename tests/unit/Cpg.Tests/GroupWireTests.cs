using Membership.Links;
using Membership.Totem;
using Xunit;

namespace Membership.Cpg.Tests;

/// <summary>Tests the wire format of the group service.</summary>
public sealed class GroupWireTests
{
    [Theory]
    [InlineData(1u, 2)]
    [InlineData(127u, 2)]
    [InlineData(128u, 3)]
    [InlineData(16_383u, 3)]
    [InlineData(16_384u, 4)]
    [InlineData(2_097_152u, 5)]
    [InlineData(268_435_456u, 6)]
    [InlineData(uint.MaxValue, 6)]
    public void Message_header_is_two_to_six_bytes_depending_on_the_slot(uint slot, int expected)
    {
        Span<byte> header = stackalloc byte[GroupWire.MessageHeaderBytesMax];

        var length = GroupWire.WriteMessageHeader(header, slot);

        Assert.Equal(expected, length);
        var reader = new GroupMessageReader(header[1..length]);
        Assert.Equal(slot, reader.ReadVarint());
        Assert.True(reader.IsAtEnd && !reader.HasFailed);
    }

    [Theory]
    [InlineData(new byte[0])]
    [InlineData(new byte[] { 0x80 })]
    [InlineData(new byte[] { 0x80, 0x00 })]
    [InlineData(new byte[] { 0xFF, 0x80, 0x00 })]
    [InlineData(new byte[] { 0xFF, 0xFF, 0xFF, 0xFF, 0x10 })]
    [InlineData(new byte[] { 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0x01 })]
    public void Truncated_overlong_or_non_canonical_varint_is_rejected(byte[] bytes)
    {
        var reader = new GroupMessageReader(bytes);
        reader.ReadVarint();

        Assert.True(reader.HasFailed);
        Assert.True(reader.IsAtEnd);
    }

    [Fact]
    public void Large_join_list_is_split_into_parts_and_round_trips()
    {
        var effects = new ControlMessageRecorder();
        var table = new GroupTable(new NodeId(1));
        var node = table.AddNode(new ViewMember(new NodeId(1), 7));
        var expected = new List<(string, JoinListEntry)>();
        for (var group = 0; group < 300; group++)
        {
            for (var session = 1u; session <= 40; session++)
            {
                var entry = new JoinListEntry((uint)expected.Count + 1, session * 1000, session);
                var name = $"{group:D4} {new string('x', 60)}";
                Assert.Null(table.StageJoin(node, entry.Slot, entry.Session, entry.Pid, System.Text.Encoding.UTF8.GetBytes(name)));
                expected.Add((name, entry));
            }
        }

        table.ApplyAndEmitStagedChanges(GroupChangeReason.Join, default, effects);
        new JoinListWriter(new RingId(new NodeId(1), 5, 7), GroupWire.ControlMessageBytesMax, effects).Write(table.GetSortedGroups(), node);

        var list = new JoinList();
        var read = new List<(string, JoinListEntry)>();
        Assert.All(effects.Submitted, part => Assert.InRange(part.Length, 1, GroupWire.ControlMessageBytesMax));
        Assert.True(effects.Submitted.Count >= 3);
        foreach (var part in effects.Submitted)
        {
            var header = new GroupMessageReader(part.AsSpan(1));
            Assert.Equal(part == effects.Submitted[^1], header.ReadByte() == GroupWire.LastPartFlag);
            Assert.Equal((uint)effects.Submitted.IndexOf(part), header.ReadVarint());
            Assert.Equal(new RingId(new NodeId(1), 5, 7), header.ReadRingId());
            Assert.True(list.TryAdd(header.Remaining));
            var reader = new JoinListReader(header.Remaining);
            while (reader.TryReadNext(out var entry)) read.Add((System.Text.Encoding.UTF8.GetString(reader.CurrentGroupName), entry));
            Assert.False(reader.HasFailed);
        }

        Assert.Equal(expected, read);
    }

    [Fact]
    public void Join_list_with_duplicate_unsorted_or_invalid_entries_is_rejected()
    {
        Assert.True(new JoinList().TryAdd([1, (byte)'a', 2, 1, 1, 0, 2, 2, 0, 1, (byte)'b', 1, 3, 1, 0]));
        Assert.False(new JoinList().TryAdd([1, (byte)'a', 2, 1, 1, 0, 2, 1, 0]));
        Assert.False(new JoinList().TryAdd([1, (byte)'b', 1, 1, 1, 0, 1, (byte)'a', 1, 2, 1, 0]));
        Assert.False(new JoinList().TryAdd([1, (byte)'a', 0]));
        Assert.False(new JoinList().TryAdd([1, (byte)'a', 1, 0, 1, 0]));
        Assert.False(new JoinList().TryAdd([0, 1, 1, 1, 0]));
        Assert.False(new JoinList().TryAdd([1, (byte)'a', 0xFF, 0xFF, 0xFF, 0xFF, 0x0F, 1, 1, 0]));
    }

    private sealed class ControlMessageRecorder : ICpgEffects
    {
        public List<byte[]> Submitted { get; } = [];

        public SubmitResult Submit(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload, DeliveryLevel level) => default;

        public void SubmitControl(ReadOnlySpan<byte> payload) => Submitted.Add(payload.ToArray());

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
}
