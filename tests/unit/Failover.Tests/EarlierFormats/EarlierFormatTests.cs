using Membership.Failover.EarlierFormats;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Tests;

namespace Membership.Failover.Tests.EarlierFormats;

/// <summary>Tests that data of protocol versions 0 to 3 is converted exactly as commit f49aff1 converts it.</summary>
public sealed class EarlierFormatTests
{
    private static readonly NodeId Self = new(1);

    public static TheoryData<string, bool> Tables => new() { { "Records.txt", true }, { "States.txt", false } };

    [Theory]
    [MemberData(nameof(Tables))]
    public void Table_is_converted_to_the_recorded_state(string file, bool isDurable)
    {
        var samples = EarlierSample.Load(file);

        Assert.Equal([0u, 1u, 2u, 3u], samples.Select(static sample => sample.Version).Distinct());
        Assert.All(samples, sample =>
        {
            IInlineReplicatedTable table = new FailoverNode(Self, []);
            Assert.True(TryRead(table, sample.Bytes, sample.Version, isDurable));
            Assert.Equal(sample.Converted, Serialize(table.Write));
        });
    }

    [Fact]
    public void Report_is_converted_to_the_recorded_report() => Assert.All(EarlierSample.Load("Reports.txt"), static sample =>
    {
        var reader = new StateReader(sample.Bytes) { ProtocolVersion = sample.Version };

        var report = EarlierReportReader.Read(Self, ref reader);

        Assert.True(reader.IsComplete);
        Assert.Equal(sample.Converted, Serialize(report.Write));
    });

    [Fact]
    public void New_table_equals_the_converted_table_of_a_new_node_of_the_previous_release()
    {
        IInlineReplicatedTable table = new FailoverNode(Self, ResourceSpecParser.Parse("db"));

        Assert.Equal(EarlierSample.Load("States.txt").First(static sample => sample.Name == "empty").Converted, Serialize(table.Write));
    }

    [Theory]
    [MemberData(nameof(Tables))]
    public void Truncated_table_is_rejected_and_changes_nothing(string file, bool isDurable)
    {
        IInlineReplicatedTable table = FailoverTestCluster.CreateFormed(3, "web")[1].Failover;
        var before = Serialize(table.Write);
        foreach (var sample in EarlierSample.Load(file).Where(static sample => sample.Name == "rich"))
        {
            for (var length = 0; length < sample.Bytes.Length; length++)
                Assert.False(TryRead(table, sample.Bytes.AsSpan(0, length), sample.Version, isDurable), $"{length} bytes");
        }

        Assert.Equal(before, Serialize(table.Write));
    }

    [Theory]
    [MemberData(nameof(Tables))]
    public void Damaged_table_changes_nothing_or_becomes_a_valid_state(string file, bool isDurable)
    {
        var random = new Random(1);
        foreach (var sample in EarlierSample.Load(file).Where(static sample => sample.Name == "rich"))
        {
            for (var round = 0; round < SeedCount.Choose(brief: 200, deep: 20_000); round++)
            {
                IInlineReplicatedTable table = new FailoverNode(Self, []);
                var (before, bytes) = (Serialize(table.Write), sample.Bytes.ToArray());
                bytes[random.Next(bytes.Length)] = (byte)random.Next(random.Next(2) == 0 ? 5 : 256);
                var reader = new StateReader(bytes) { ProtocolVersion = sample.Version };

                if (isDurable) table.ReadDurable(ref reader);
                else table.Read(ref reader);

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
