using Membership.Failover.Table;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>A snapshot of the resource table and its inputs at the start of a primary view.</summary>
/// <param name="ProtocolVersion">The protocol version of the table.</param>
/// <param name="Configurations">The resources of this node's configuration files, by digest.</param>
/// <param name="State">The serialized table before the view.</param>
/// <param name="Quorum">The quorum state of the view.</param>
/// <param name="Position">The log position at which the view begins.</param>
/// <param name="EarlierLeasesExpired">All leases of nodes outside the view have expired.</param>
/// <param name="Members">The members and their reports.</param>
internal sealed record RecordedView(uint ProtocolVersion, IReadOnlyDictionary<ulong, IReadOnlyList<ResourceSpec>> Configurations,
    byte[] State, QuorumState Quorum, LogPosition Position, bool EarlierLeasesExpired, IReadOnlyList<TableMember> Members)
{
    /// <summary>The view began under a protocol version whose decisions this release cannot make.</summary>
    public bool IsOfEarlierVersion => ProtocolVersion < ProtocolVersions.Oldest;

    /// <summary>Serializes the view. Replacing its texts also re-encodes the reports under the view's protocol version.</summary>
    public byte[] ToBytes(Func<string, string>? mapText = null)
    {
        var writer = new StateWriter { ProtocolVersion = ProtocolVersion, MapText = mapText };
        writer.WriteUInt32(ProtocolVersion);
        writer.WriteUInt16((ushort)Configurations.Count);
        foreach (var (digest, resources) in Configurations) DecisionCodec.Write(writer, digest, resources);
        writer.WriteBlob(mapText is null ? State : Anonymize(State, mapText));
        DecisionCodec.Write(writer, Quorum);
        writer.WritePosition(Position);
        writer.WriteBoolean(EarlierLeasesExpired);
        writer.WriteUInt16((ushort)Members.Count);
        foreach (var member in Members)
        {
            writer.WriteNodeId(member.Node);
            writer.WriteUInt64(member.Incarnation);
            writer.WriteUInt32(mapText is null ? member.ProtocolVersion : ProtocolVersion);
            writer.WriteBlob(mapText is null ? member.Local.Span : Anonymize(member, mapText));
        }


        return writer.ToArray();
    }

    public static RecordedView? Read(ReadOnlySpan<byte> bytes)
    {
        var reader = new StateReader(bytes);
        var version = reader.ReadUInt32();
        Dictionary<ulong, IReadOnlyList<ResourceSpec>> configurations = [];
        for (var left = reader.ReadCount(sizeof(ulong)); left > 0 && !reader.HasFailed; left--)
        {
            var (digest, resources) = DecisionCodec.ReadConfiguration(ref reader);
            configurations[digest] = resources;
        }


        var (state, quorum, position, leasesExpired) =
            (reader.ReadBlob().ToArray(), DecisionCodec.ReadQuorum(ref reader), reader.ReadPosition(),
            reader.ReadBoolean());
        var members = new TableMember[reader.ReadCount(sizeof(ushort) + sizeof(ulong))];
        for (var i = 0; i < members.Length; i++)
        {
            var (node, incarnation, memberVersion) = (reader.ReadNodeId(), reader.ReadUInt64(), reader.ReadUInt32());
            members[i] = new TableMember(node, incarnation, reader.ReadBlob().ToArray(), memberVersion);
        }


        return reader.IsComplete ? new RecordedView(version, configurations, state, quorum, position, leasesExpired, members) : null;
    }

    /// <summary>A daemon anonymizes only its own log, so the table has the current format.</summary>
    private byte[] Anonymize(byte[] state, Func<string, string> mapText)
    {
        var reader = new StateReader(state) { ProtocolVersion = ProtocolVersion };
        var table = TableCodec.Read(ref reader, isDurable: false) ?? throw new InvalidDataException("a view has a malformed table");
        var writer = new StateWriter { ProtocolVersion = ProtocolVersion, MapText = mapText };
        TableCodec.Write(writer, table, isDurable: false);
        return writer.ToArray();
    }

    private byte[] Anonymize(TableMember member, Func<string, string> mapText)
    {
        var reader = new StateReader(member.Local.Span) { ProtocolVersion = member.ProtocolVersion };
        var report = MemberReport.Read(member.Node, ref reader);
        var writer = new StateWriter { ProtocolVersion = ProtocolVersion, MapText = mapText };
        report.Write(writer);
        return writer.ToArray();
    }
}
