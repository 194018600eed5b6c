using Membership.Failover.Placement;
using Membership.Failover.Table;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>All that a table of resources knows when a primary view begins, as bytes that can be read again elsewhere.</summary>
/// <param name="Rules">By which it decides.</param>
/// <param name="Sections">Of this node's file, by digest.</param>
/// <param name="State">The table before the view.</param>
/// <param name="Verdict">See <see cref="DecisionCodec.Write(StateWriter, QuorumState)"/>.</param>
/// <param name="Place">Where the view begins.</param>
/// <param name="IsClear">Nobody outside it holds anything.</param>
/// <param name="Members">What each said of itself.</param>
internal sealed record RecordedView(uint Rules, IReadOnlyDictionary<ulong, IReadOnlyList<ResourceSpec>> Sections, byte[] State, QuorumState Verdict, LogPosition Place, bool IsClear, IReadOnlyList<ReplicaMember> Members)
{
    public byte[] ToBytes(Func<string, string>? textAs = null)
    {
        var writer = new StateWriter { ProtocolVersion = Rules, MapText = textAs };
        writer.WriteUInt32(Rules);
        writer.WriteUInt16((ushort)Sections.Count);
        foreach (var (digest, section) in Sections) DecisionCodec.Write(writer, digest, section);
        writer.WriteBlob(textAs is null ? State : Renamed(State, textAs));
        DecisionCodec.Write(writer, Verdict);
        DecisionCodec.Write(writer, Place);
        writer.WriteBoolean(IsClear);
        writer.WriteUInt16((ushort)Members.Count);
        foreach (var member in Members)
        {
            writer.WriteNodeId(member.Node);
            writer.WriteUInt64(member.Incarnation);
            writer.WriteUInt32(member.ProtocolVersion);
            writer.WriteBlob(textAs is null ? member.Local.Span : Renamed(member, textAs));
        }

        return writer.ToArray();
    }

    public static RecordedView? Read(ReadOnlySpan<byte> bytes)
    {
        var reader = new StateReader(bytes);
        var rules = reader.ReadUInt32();
        Dictionary<ulong, IReadOnlyList<ResourceSpec>> sections = [];
        for (var left = reader.ReadCount(sizeof(ulong)); left > 0 && !reader.HasFailed; left--)
        {
            var (digest, section) = DecisionCodec.ReadSection(ref reader);
            sections[digest] = section;
        }

        var (state, verdict, place, isClear) = (reader.ReadBlob().ToArray(), DecisionCodec.ReadVerdict(ref reader), DecisionCodec.ReadPlace(ref reader), reader.ReadBoolean());
        var members = new ReplicaMember[reader.ReadCount(sizeof(ushort) + sizeof(ulong))];
        for (var i = 0; i < members.Length; i++)
        {
            var (node, boot, itsRules) = (reader.ReadNodeId(), reader.ReadUInt64(), reader.ReadUInt32());
            members[i] = new ReplicaMember(node, boot, reader.ReadBlob().ToArray(), itsRules);
        }

        return reader.IsComplete ? new RecordedView(rules, sections, state, verdict, place, isClear, members) : null;
    }

    private byte[] Renamed(byte[] state, Func<string, string> textAs)
    {
        var table = new VersionedResourceTable();
        table.SetProtocolVersion(Rules, isLive: false);
        var reader = new StateReader(state) { ProtocolVersion = Rules };
        table.Read(ref reader);
        var writer = new StateWriter { ProtocolVersion = Rules, MapText = textAs };
        table.Current.Write(writer);
        return writer.ToArray();
    }

    private static byte[] Renamed(ReplicaMember member, Func<string, string> textAs)
    {
        var reader = new StateReader(member.Local.Span) { ProtocolVersion = member.ProtocolVersion };
        var writer = new StateWriter { ProtocolVersion = member.ProtocolVersion, MapText = textAs };
        MemberReport.Read(member.Node, ref reader).Write(writer);
        return writer.ToArray();
    }
}

/// <summary>The bytes of the other steps.</summary>
internal static class DecisionCodec
{
    public static void Write(StateWriter writer, LogPosition place)
    {
        writer.WriteUInt64(place.Era);
        writer.WriteUInt64(place.Step);
    }

    public static LogPosition ReadPlace(ref StateReader reader) => new(reader.ReadUInt64(), reader.ReadUInt64());

    /// <summary>Of a verdict what a table of resources looks at.</summary>
    public static void Write(StateWriter writer, QuorumState verdict)
    {
        writer.WriteUInt64(verdict.Votes);
        writer.WriteUInt64(verdict.Needed);
        writer.WriteBoolean(verdict.Flags.Contains(TwoNode));
        writer.WriteNodeIds(verdict.NodesQuorateAlone);
        writer.WriteNodeIds(verdict.PossiblyActiveAbsentNodes);
        writer.WriteUInt16((ushort)verdict.Members.Count);
        foreach (var member in verdict.Members)
        {
            writer.WriteNodeId(member.Node);
            writer.WriteUInt64(member.Votes);
            writer.WriteBoolean(member.IsPresent);
        }
    }

    public static QuorumState ReadVerdict(ref StateReader reader)
    {
        var (votes, needed, isOfTwo, alone, acted) = (reader.ReadUInt64(), reader.ReadUInt64(), reader.ReadBoolean(), reader.ReadNodeIds(), reader.ReadNodeIds());
        var members = new QuorumMember[reader.ReadCount(sizeof(ushort) + sizeof(ulong) + 1)];
        for (var i = 0; i < members.Length; i++) members[i] = new QuorumMember(reader.ReadNodeId(), reader.ReadUInt64(), reader.ReadBoolean());
        return new QuorumState(null, true, votes, needed, 0, "", members, 0, false, false, isOfTwo ? [TwoNode] : []) { NodesQuorateAlone = alone, PossiblyActiveAbsentNodes = acted };
    }

    public static void Write(StateWriter writer, ulong digest, IReadOnlyList<ResourceSpec> section)
    {
        writer.WriteUInt64(digest);
        writer.WriteUInt16((ushort)section.Count);
        foreach (var spec in section) ResourceSpecCodec.Write(writer, spec);
    }

    public static (ulong Digest, IReadOnlyList<ResourceSpec> Section) ReadSection(ref StateReader reader)
    {
        var digest = reader.ReadUInt64();
        var section = new ResourceSpec[reader.ReadCount(1)];
        for (var i = 0; i < section.Length; i++) section[i] = ResourceSpecCodec.Read(ref reader);
        if (ResourceRelations.AreMalformed(section)) reader.MarkFailed();
        return (digest, section);
    }

    private const string TwoNode = "two-node";
}
