using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Tests;

namespace Membership.Failover.Tests.EarlierFormats;

/// <summary>Tests that a saved table of protocol versions 0 to 3 is converted exactly as commit f49aff1 converts it.</summary>
public sealed class EarlierFormatTests
{
    private static readonly NodeId Self = new(1);

    /// <summary>The two counts that version 7 appends to the recorded table of version 4.</summary>
    private static readonly byte[] EmptyCommandHistory = [0, 0, 0, 0];

    [Fact]
    public void Table_is_converted_to_the_recorded_state()
    {
        var samples = EarlierSample.Load("Records.txt");

        Assert.Equal([0u, 1u, 2u, 3u], samples.Select(static sample => sample.Version).Distinct());
        Assert.All(samples, sample =>
        {
            IInlineReplicatedTable table = new FailoverNode(Self, []);
            Assert.True(TryRead(table, sample.Bytes, sample.Version, isDurable: true));
            Assert.Equal([.. sample.Converted, .. EmptyCommandHistory], Serialize(table.Write));
        });
    }

    [Fact]
    public void Truncated_table_is_rejected_and_changes_nothing()
    {
        IInlineReplicatedTable table = FailoverTestCluster.CreateFormed(3, "web")[1].Failover;
        var before = Serialize(table.Write);
        foreach (var sample in EarlierSample.Load("Records.txt").Where(static sample => sample.Name == "rich"))
        {
            for (var length = 0; length < sample.Bytes.Length; length++)
                Assert.False(TryRead(table, sample.Bytes.AsSpan(0, length), sample.Version, isDurable: true), $"{length} bytes");
        }

        Assert.Equal(before, Serialize(table.Write));
    }

    [Fact]
    public void Damaged_table_changes_nothing_or_becomes_a_valid_state()
    {
        var random = new Random(1);
        foreach (var sample in EarlierSample.Load("Records.txt").Where(static sample => sample.Name == "rich"))
        {
            for (var round = 0; round < SeedCount.Choose(brief: 200, deep: 20_000); round++)
            {
                IInlineReplicatedTable table = new FailoverNode(Self, []);
                var (before, bytes) = (Serialize(table.Write), sample.Bytes.ToArray());
                bytes[random.Next(bytes.Length)] = (byte)random.Next(random.Next(2) == 0 ? 5 : 256);
                var reader = new StateReader(bytes) { ProtocolVersion = sample.Version };

                table.ReadDurable(ref reader);

                if (reader.HasFailed) Assert.Equal(before, Serialize(table.Write));
                else Assert.True(TryRead(table, Serialize(table.Write), ProtocolVersions.Newest, isDurable: false));
            }
        }
    }

    private static bool TryRead(IInlineReplicatedTable table, ReadOnlySpan<byte> bytes, uint version, bool isDurable)
    {
        var reader = new StateReader(bytes) { ProtocolVersion = version };
        if (isDurable) table.ReadDurable(ref reader);
        else table.Read(ref reader);
        return reader.IsComplete;
    }

    private static byte[] Serialize(Action<StateWriter> write)
    {
        var writer = new StateWriter { ProtocolVersion = ProtocolVersions.Newest };
        write(writer);
        return writer.ToArray();
    }
}
