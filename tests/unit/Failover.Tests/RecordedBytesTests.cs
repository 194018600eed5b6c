using System.Globalization;
using System.Runtime.CompilerServices;
using Membership.Failover.Table;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Tests;

namespace Membership.Failover.Tests;

/// <summary>
/// Checks the resource messages and disk records against those that the releases wrote in one history. Those of version 7 must still be
/// written, and those of versions 5 and 6 must still be read. No code can write the files of these two versions again.
/// </summary>
public sealed class RecordedBytesTests
{
    private const string Resources = "db prefer=2,1 exclusive; web with=db failback=10s; ip both; big probes=a,b restarts=2";
    private const string Message = "says", DiskRecord = "keeps";
    private const byte ReportKind = 0x15, OperationKind = 0x16;

    [Theory]
    [InlineData(ProtocolVersions.V7)]
    public void Resource_messages_and_disk_records_match_the_recorded_bytes(uint version)
    {
        var cluster = new FailoverTestCluster(3, Resources) { QuorumStateOverride = state => state with { ProtocolVersion = version } };

        // Without a record, release 0.3.0 labels its first report with version 5.
        var empty = new StateWriter { ProtocolVersion = version };
        new ResourceTable().WriteDurable(empty);
        foreach (var node in cluster.Nodes) node.StartFrom(new(default, [empty.ToArray(), [0, 0]]) { ProtocolVersion = version });
        cluster.FenceDevices.Configure();
        cluster[2].ArmWatchdog(10);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);
        cluster[1].FailingResources.Add("web");
        cluster.ActOnResource("db", ResourceAction.Move, 3);
        cluster.SetStandby(1);
        cluster.FormViews([1, 2], [3]);
        cluster.RunForSeconds(4);
        cluster[1].FailProbes("a");
        cluster.ActOnResource("web", ResourceAction.Hold);
        cluster[3].SubmitNote("late");
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(4);
        cluster.SetStandby(1, isOn: false);
        cluster[2].ReloadResources("db prefer=2,1 exclusive");
        cluster[2].Depart();

        GoldenFile.AssertMatches(cluster.RecordedBytes, $"Recorded-{version}.txt");
    }

    [Theory]
    [InlineData(5u)]
    [InlineData(6u)]
    public void Recorded_messages_of_an_earlier_version_parse(uint version) => Assert.All(Load(version, Message), line =>
    {
        var reader = new StateReader(line.Bytes);
        var kind = ReadHeader(ref reader);
        Assert.Equal(version, reader.ProtocolVersion);
        if (kind == ReportKind)
        {
            var (state, local) = ReadReport(ref reader);
            AssertReportParses(line.Node, local, version);
            if (state.Length > 0) AssertStateParses(state, version);
        }
        else if (kind == OperationKind)
        {
            var (_, table, payload) = (reader.ReadUInt64(), reader.ReadByte(), reader.ReadBlob().ToArray());
            if (table == 0) Assert.NotNull(Operation.Read(payload));
        }

        Assert.True(reader.IsComplete);
    });

    [Theory]
    [InlineData(5u)]
    [InlineData(6u)]
    public void Recorded_disk_records_of_an_earlier_version_parse(uint version) => Assert.All(Load(version, DiskRecord), line =>
    {
        var record = Assert.IsType<PersistedTableState>(PersistedTableState.Decode(line.Bytes));
        var reader = new StateReader(record.Tables[0]) { ProtocolVersion = record.ProtocolVersion };

        Assert.NotNull(TableCodec.Read(ref reader, isDurable: true));
        Assert.Equal((version, true), (record.ProtocolVersion, reader.IsComplete));
    });

    [Theory]
    [InlineData(5u)]
    [InlineData(6u)]
    [InlineData(7u)]
    public void Stopped_cluster_starts_from_its_recorded_disks_with_the_same_commands(uint version)
    {
        var cluster = new FailoverTestCluster(3, Resources);
        var disks = Load(version, DiskRecord);
        foreach (var node in cluster.Nodes)
            node.StartFrom(Assert.IsType<PersistedTableState>(PersistedTableState.Decode(disks.Last(line => line.Node == node.Id).Bytes)));
        cluster[2].Start();   // another incarnation than the one whose restart lease is recorded

        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(5);

        Assert.Equal(["web"], cluster[1].Failover.State.Resources.Where(static each => each.IsHeld).Select(static each => each.Spec.Name));
        Assert.Empty(cluster[1].Failover.State.Standby);
        Assert.All(["db", "ip", "big"], name => Assert.Equal(ResourceState.Running, cluster.StatusOf(name).State));
    }

    /// <summary>Returns node 2 as a member of its first recorded view.</summary>
    internal static TableMember LoadFirstReport(uint version)
    {
        var (node, bytes) = Load(version, Message).First(static line => line is { Node.Value: 2, Bytes: [ReportKind, ..] });
        var reader = new StateReader(bytes);
        ReadHeader(ref reader);
        return new TableMember(node, 1, ReadReport(ref reader).Local, version);
    }

    private static List<(NodeId Node, byte[] Bytes)> Load(uint version, string verb, [CallerFilePath] string testFile = "")
    {
        var file = Path.Combine(Path.GetDirectoryName(testFile)!, $"Recorded-{version}.txt");   // a source file has a directory
        List<(NodeId, byte[])> lines =
        [
            .. from line in File.ReadLines(file)
               let fields = line.Split(' ')
               where fields[1] == verb
               select (new NodeId(ushort.Parse(fields[0], CultureInfo.InvariantCulture)), Convert.FromHexString(fields[2])),
        ];
        Assert.NotEmpty(lines);
        return lines;
    }

    /// <summary>Reads the header of a replication message, and returns its kind.</summary>
    private static byte ReadHeader(ref StateReader reader)
    {
        var (kind, _, _) = (reader.ReadByte(), reader.ReadRingId(), reader.ReadUInt32());
        reader.ProtocolVersion = reader.ReadUInt32();
        return kind;
    }

    /// <summary>Reads a replication report. Its state is empty if a digest replaces it.</summary>
    private static (byte[] State, byte[] Local) ReadReport(ref StateReader reader)
    {
        _ = (reader.ReadUInt64(), reader.ReadPosition(), reader.ReadBoolean(), reader.ReadRingId(), reader.ReadUInt16());
        _ = (reader.ReadBoolean(), reader.ReadBoolean(), reader.ReadUInt32());
        var (state, local, _, _) = (reader.ReadBlob().ToArray(), reader.ReadBlobs(), reader.ReadPosition(), reader.ReadBoolean());
        if (state.Length == 0) _ = reader.ReadBlob();
        return (state, local[0]);
    }

    private static void AssertReportParses(NodeId node, byte[] local, uint version)
    {
        var reader = new StateReader(local) { ProtocolVersion = version };
        _ = MemberReport.Read(node, ref reader);
        Assert.True(reader.IsComplete);
    }

    /// <summary>The state has each node's last operation, the resource table and the notes.</summary>
    private static void AssertStateParses(byte[] state, uint version)
    {
        var reader = new StateReader(state) { ProtocolVersion = version };
        for (var left = reader.ReadUInt16(); left > 0; left--) _ = (reader.ReadNodeId(), reader.ReadUInt64(), reader.ReadUInt64());
        Assert.NotNull(TableCodec.Read(ref reader, isDurable: false));
        new NoteTable().Read(ref reader);
        Assert.True(reader.IsComplete);
    }
}
