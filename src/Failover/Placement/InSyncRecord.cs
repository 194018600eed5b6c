using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>The durable record of a resource with roles: the copies that have every acknowledged write.</summary>
/// <remarks>
/// A record is true from its submission until a later one is durable, and all that time the primary waits for each copy in it
/// (invariant I63). docs/internals/replicated-data-model.md has the argument.
/// </remarks>
/// <param name="Branch">
/// The history that <c>mbr resource promote</c> began. The top 16 bits count the branches, and the others tell rivals apart.
/// </param>
/// <param name="InSync">The in-sync set, in ascending node order. Empty for OCF agents.</param>
/// <param name="Authors">
/// The nodes that may write a later record: those of the in-sync set, of a set that may not be durably replaced yet, and one that is about
/// to join. In ascending order.
/// </param>
/// <param name="Voters">One set of voters, or the old and the new one during a change. Each must be satisfied.</param>
public sealed record InSyncRecord(
    ulong Branch, IReadOnlyList<CopyId> InSync, IReadOnlyList<NodeId> Authors, IReadOnlyList<RecordVoters> Voters)
{
    /// <summary>The position at which the record was ordered.</summary>
    public LogPosition Version { get; init; }

    /// <summary>The start number of the primary role that wrote the record; 0 before the first promotion of the branch.</summary>
    public ulong RoleStart { get; init; }

    /// <summary>The witness's grant to the view that wrote the record, or an earlier one.</summary>
    public WitnessGrantId WitnessGrant { get; init; }

    /// <summary>The durable attributes of an OCF agent, in the order of their names.</summary>
    public IReadOnlyList<NodeAttribute> Attributes { get; init; } = [];

    /// <summary>An offset in the database's log that every in-sync copy has reached; 0 if none was recorded.</summary>
    public ulong LogOffset { get; init; }

    /// <summary>The record that this branch continues on an operator's statement; null for any other branch.</summary>
    public BranchOrigin? Origin { get; init; }

    public bool IsNewerThan(InSyncRecord? other) =>
        other is null || Branch > other.Branch || (Branch == other.Branch && Version.IsAfter(other.Version));

    public bool HasNode(NodeId node) => InSync.Any(copy => copy.Node == node);

    public bool Equals(InSyncRecord? other) =>
        other is not null
        && (Branch, Version, RoleStart, WitnessGrant) == (other.Branch, other.Version, other.RoleStart, other.WitnessGrant)
        && (LogOffset, Origin) == (other.LogOffset, other.Origin)
        && InSync.SequenceEqual(other.InSync) && Authors.SequenceEqual(other.Authors) && Voters.SequenceEqual(other.Voters)
        && Attributes.SequenceEqual(other.Attributes);

    public override int GetHashCode() => Branch.GetHashCode();

    internal void Write(StateWriter writer)
    {
        writer.WriteUInt64(Branch);
        writer.WriteUInt16((ushort)InSync.Count);
        foreach (var copy in InSync)
        {
            writer.WriteNodeId(copy.Node);
            writer.WriteUInt64(copy.Identity);
        }

        // A record always has voters, so a count of 0 announces the offset, and an offset of 0 the origin.
        if (Origin is not null)
        {
            writer.WriteUInt16(0);
            writer.WriteUInt64(0);
            Origin.Write(writer);
        }

        if (LogOffset != 0)
        {
            writer.WriteUInt16(0);
            writer.WriteUInt64(LogOffset);
        }

        writer.WriteUInt16((ushort)Voters.Count);
        foreach (var voters in Voters) voters.Write(writer);
        writer.WriteNodeIds(Authors);
        writer.WritePosition(Version);
        writer.WriteUInt64(RoleStart);
        WitnessGrant.Write(writer);
        NodeAttribute.WriteAll(writer, Attributes);
    }

    internal static InSyncRecord Read(ref StateReader reader)
    {
        var branch = reader.ReadUInt64();
        var inSync = new CopyId[reader.ReadCount(sizeof(ushort) + sizeof(ulong))];
        for (var i = 0; i < inSync.Length; i++) inSync[i] = new CopyId(reader.ReadNodeId(), reader.ReadUInt64());
        var (count, logOffset) = ReadCountOrOffset(ref reader);
        var origin = (count, logOffset) == (0, 0) ? BranchOrigin.Read(ref reader) : null;
        if (origin is not null) (count, logOffset) = ReadCountOrOffset(ref reader);
        var voters = new RecordVoters[logOffset == 0 ? count : reader.ReadCount(sizeof(ulong))];
        for (var i = 0; i < voters.Length; i++) voters[i] = RecordVoters.Read(ref reader);
        if (voters.Length == 0) reader.MarkFailed();
        return new InSyncRecord(branch, inSync, reader.ReadNodeIds(), voters)
        {
            LogOffset = logOffset,
            Origin = origin,
            Version = reader.ReadPosition(),
            RoleStart = reader.ReadUInt64(),
            WitnessGrant = WitnessGrantId.Read(ref reader),
            Attributes = NodeAttribute.ReadAll(ref reader),
        };
    }

    private static (int Count, ulong Offset) ReadCountOrOffset(ref StateReader reader) =>
        reader.ReadCount(sizeof(ulong)) is var count and > 0 ? (count, 0) : (0, reader.ReadUInt64());
}

/// <summary>The record that a member's own table had before a view.</summary>
/// <param name="Remembers">The member has lost nothing that it ever stored of this branch.</param>
/// <param name="WasCurrent">In its last primary view, this run of the member's daemon knew that no newer record was durable.</param>
internal sealed record RememberedRecord(string Name, InSyncRecord Record, bool Remembers, bool WasCurrent)
{
    /// <summary>The member was among the record's <see cref="Copies.RecordEntry.Heirs"/>.</summary>
    public bool IsHeir { get; init; }

    public static void WriteAll(StateWriter writer, IReadOnlyList<RememberedRecord> records)
    {
        writer.WriteUInt16((ushort)records.Count);
        foreach (var each in records)
        {
            writer.WriteString(each.Name);
            each.Record.Write(writer);
            writer.WriteBoolean(each.Remembers);
            writer.WriteBoolean(each.WasCurrent);
            if (each.Record.Origin is not null) writer.WriteBoolean(each.IsHeir);
        }
    }

    public static RememberedRecord[] ReadAll(ref StateReader reader)
    {
        var records = new RememberedRecord[reader.ReadCount(4 * sizeof(ulong))];
        for (var i = 0; i < records.Length; i++)
        {
            var (name, record) = (reader.ReadString(), InSyncRecord.Read(ref reader));
            records[i] = new RememberedRecord(name, record, reader.ReadBoolean(), reader.ReadBoolean())
            {
                IsHeir = record.Origin is not null && reader.ReadBoolean(),
            };
        }

        return records;
    }
}
