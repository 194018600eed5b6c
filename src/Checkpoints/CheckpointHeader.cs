using Membership.Quorum;

namespace Membership.Checkpoints;

/// <summary>A table without its entries: how new it is, and whose disks count.</summary>
/// <param name="Branch">Rises when an operator accepts a loss (C7).</param>
/// <param name="Era">The ring sequence number of the view that adopted the table.</param>
/// <param name="Author">The incarnation that began the era. It tells apart rival views with equal numbers.</param>
/// <param name="Step">The number of changes in this era.</param>
/// <param name="Voters">One set, or the old and the new one (C5). Empty until the first table is on enough disks to be used.</param>
/// <param name="Grant">The witness's grant to the view that adopted the table, or an earlier one.</param>
/// <param name="LastVersion">The highest version that an entry has had.</param>
internal sealed record CheckpointHeader(
    ulong Branch, ulong Era, ulong Author, ulong Step, IReadOnlyList<RecordVoters> Voters, WitnessGrantId Grant, ulong LastVersion)
{
    public const int CreationsMax = 64;

    private const byte RestoredFlag = 1;
    private const byte CreationsFlag = 2;
    private const byte DeletedFlag = 4;

    /// <summary>Orders tables. Those with equal positions are equal.</summary>
    public (ulong Branch, ulong Era, ulong Author, ulong Step) Position => (Branch, Era, Author, Step);

    /// <summary>The table descends from a backup, so it has content even before it has voters (C8).</summary>
    public bool IsRestored { get; init; }

    /// <summary>The ids of the latest creations, oldest first (C9). Empty before protocol version 7.</summary>
    public IReadOnlyList<ulong> Creations { get; init; } = [];

    /// <summary>The tokens of deleted checkpoints (C10). Empty before protocol version 8.</summary>
    public DeletedTokens Deleted { get; init; } = DeletedTokens.None;

    /// <summary>Whether clients may expect entries in the table.</summary>
    public bool IsUsed => Voters.Count > 0 || IsRestored;

    /// <summary>False for a backup's table as the restore has written it, which every other table outranks.</summary>
    public bool WasAdopted => Era > 0;

    public CheckpointHeader WithCreation(ulong id) => this with { Creations = [.. Creations.TakeLast(CreationsMax - 1), id] };

    public void Write(StateWriter writer)
    {
        writer.WriteUInt64(Branch);
        writer.WriteUInt64(Era);
        writer.WriteUInt64(Author);
        writer.WriteUInt64(Step);
        WriteVoters(writer, Voters);
        Grant.Write(writer);
        writer.WriteUInt64(LastVersion);
        writer.WriteByte((byte)((IsRestored ? RestoredFlag : 0) | (Creations.Count > 0 ? CreationsFlag : 0)
            | (Deleted.IsEmpty ? 0 : DeletedFlag)));
        if (Creations.Count > 0) writer.WriteUInt16((ushort)Creations.Count);
        for (var i = 0; i < Creations.Count; i++) writer.WriteUInt64(Creations[i]);
        if (!Deleted.IsEmpty) Deleted.Write(writer);
    }

    public static CheckpointHeader Read(ref StateReader reader)
    {
        var header = new CheckpointHeader(
            reader.ReadUInt64(), reader.ReadUInt64(), reader.ReadUInt64(), reader.ReadUInt64(), ReadVoters(ref reader),
            WitnessGrantId.Read(ref reader), reader.ReadUInt64());
        var flags = reader.ReadByte();
        if (flags > (RestoredFlag | CreationsFlag | DeletedFlag)) reader.MarkFailed();
        var creations = new ulong[(flags & CreationsFlag) == 0 ? 0 : reader.ReadCount(sizeof(ulong))];
        for (var i = 0; i < creations.Length; i++) creations[i] = reader.ReadUInt64();
        var deleted = (flags & DeletedFlag) == 0 ? DeletedTokens.None : DeletedTokens.Read(ref reader);
        return header with { IsRestored = (flags & RestoredFlag) != 0, Creations = creations, Deleted = deleted };
    }

    public static void WriteVoters(StateWriter writer, IReadOnlyList<RecordVoters> all)
    {
        writer.WriteUInt16((ushort)all.Count);
        foreach (var voters in all) voters.Write(writer);
    }

    public static RecordVoters[] ReadVoters(ref StateReader reader)
    {
        var all = new RecordVoters[reader.ReadCount(sizeof(ulong))];
        for (var i = 0; i < all.Length; i++) all[i] = RecordVoters.Read(ref reader);
        return all;
    }
}
