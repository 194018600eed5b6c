using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>All that a table of resources knows when a primary view begins, as bytes that can be read again elsewhere.</summary>
/// <param name="Rules">By which it decides.</param>
/// <param name="Sections">Of this node's file, by digest.</param>
/// <param name="State">The table before the view.</param>
/// <param name="Verdict">See <see cref="DecisionBytes.Write(StateWriter, QuorumState)"/>.</param>
/// <param name="Place">Where the view begins.</param>
/// <param name="IsClear">Nobody outside it holds anything.</param>
/// <param name="Members">What each said of itself.</param>
internal sealed record ViewStep(uint Rules, IReadOnlyDictionary<ulong, IReadOnlyList<ResourceSpec>> Sections, byte[] State, QuorumState Verdict, LogPosition Place, bool IsClear, IReadOnlyList<ReplicaMember> Members)
{
    public byte[] ToBytes(Func<string, string>? textAs = null)
    {
        var writer = new StateWriter { ProtocolVersion = Rules, MapText = textAs };
        writer.UInt32(Rules);
        writer.UInt16((ushort)Sections.Count);
        foreach (var (digest, section) in Sections) DecisionBytes.Write(writer, digest, section);
        writer.Blob(textAs is null ? State : Renamed(State, textAs));
        DecisionBytes.Write(writer, Verdict);
        DecisionBytes.Write(writer, Place);
        writer.Flag(IsClear);
        writer.UInt16((ushort)Members.Count);
        foreach (var member in Members)
        {
            writer.Node(member.Node);
            writer.UInt64(member.Incarnation);
            writer.UInt32(member.ProtocolVersion);
            writer.Blob(textAs is null ? member.Local.Span : Renamed(member, textAs));
        }

        return writer.ToArray();
    }

    public static ViewStep? Read(ReadOnlySpan<byte> bytes)
    {
        var reader = new StateReader(bytes);
        var rules = reader.UInt32();
        Dictionary<ulong, IReadOnlyList<ResourceSpec>> sections = [];
        for (var left = reader.Count(sizeof(ulong)); left > 0 && !reader.HasFailed; left--)
        {
            var (digest, section) = DecisionBytes.ReadSection(ref reader);
            sections[digest] = section;
        }

        var (state, verdict, place, isClear) = (reader.Blob().ToArray(), DecisionBytes.ReadVerdict(ref reader), DecisionBytes.ReadPlace(ref reader), reader.Flag());
        var members = new ReplicaMember[reader.Count(sizeof(ushort) + sizeof(ulong))];
        for (var i = 0; i < members.Length; i++)
        {
            var (node, boot, itsRules) = (reader.Node(), reader.UInt64(), reader.UInt32());
            members[i] = new ReplicaMember(node, boot, reader.Blob().ToArray(), itsRules);
        }

        return reader.IsComplete ? new ViewStep(rules, sections, state, verdict, place, isClear, members) : null;
    }

    private byte[] Renamed(byte[] state, Func<string, string> textAs)
    {
        var table = new ResourceTable();
        table.GoBy(Rules, isLive: false);
        var reader = new StateReader(state) { ProtocolVersion = Rules };
        table.Read(ref reader);
        var writer = new StateWriter { ProtocolVersion = Rules, MapText = textAs };
        table.Write(writer);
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
internal static class DecisionBytes
{
    public static void Write(StateWriter writer, LogPosition place)
    {
        writer.UInt64(place.Era);
        writer.UInt64(place.Step);
    }

    public static LogPosition ReadPlace(ref StateReader reader) => new(reader.UInt64(), reader.UInt64());

    /// <summary>Of a verdict what a table of resources looks at.</summary>
    public static void Write(StateWriter writer, QuorumState verdict)
    {
        writer.UInt64(verdict.Votes);
        writer.UInt64(verdict.Needed);
        writer.Flag(verdict.Flags.Contains(TwoNode));
        writer.Nodes(verdict.QuorateAlone);
        writer.Nodes(verdict.MayHaveActed);
        writer.UInt16((ushort)verdict.Members.Count);
        foreach (var member in verdict.Members)
        {
            writer.Node(member.Node);
            writer.UInt64(member.Votes);
            writer.Flag(member.IsPresent);
        }
    }

    public static QuorumState ReadVerdict(ref StateReader reader)
    {
        var (votes, needed, isOfTwo, alone, acted) = (reader.UInt64(), reader.UInt64(), reader.Flag(), reader.Nodes(), reader.Nodes());
        var members = new QuorumMember[reader.Count(sizeof(ushort) + sizeof(ulong) + 1)];
        for (var i = 0; i < members.Length; i++) members[i] = new QuorumMember(reader.Node(), reader.UInt64(), reader.Flag());
        return new QuorumState(null, true, votes, needed, 0, "", members, 0, false, false, isOfTwo ? [TwoNode] : []) { QuorateAlone = alone, MayHaveActed = acted };
    }

    public static void Write(StateWriter writer, ulong digest, IReadOnlyList<ResourceSpec> section)
    {
        writer.UInt64(digest);
        writer.UInt16((ushort)section.Count);
        foreach (var spec in section) SpecText.Write(writer, spec);
    }

    public static (ulong Digest, IReadOnlyList<ResourceSpec> Section) ReadSection(ref StateReader reader)
    {
        var digest = reader.UInt64();
        var section = new ResourceSpec[reader.Count(1)];
        for (var i = 0; i < section.Length; i++) section[i] = SpecText.Read(ref reader);
        if (Relations.AreMalformed(section)) reader.Fail();
        return (digest, section);
    }

    private const string TwoNode = "two-node";
}
