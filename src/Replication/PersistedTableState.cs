using Membership.Quorum;

namespace Membership.Replication;

/// <summary>The on-disk record of the table state that must survive a full cluster restart.</summary>
/// <param name="Position">The log position of the recorded state.</param>
/// <param name="Tables">The output of <see cref="IInlineReplicatedTable.WriteDurable"/> for each table.</param>
public sealed record PersistedTableState(LogPosition Position, IReadOnlyList<byte[]> Tables)
{
    /// <summary>
    /// The protocol version in which the tables are encoded. A release that predates version numbers cannot read a record with a version
    /// above 0.
    /// </summary>
    public uint ProtocolVersion { get; init; }

    public byte[] Encode()
    {
        var writer = new StateWriter();
        writer.WritePosition(Position);
        writer.WriteBlobs(Tables);
        if (ProtocolVersion >= ProtocolFeatures.VersionedTables) writer.WriteUInt32(ProtocolVersion);
        return writer.ToArray();
    }

    /// <summary>Parses a record, or returns null if the bytes are malformed.</summary>
    public static PersistedTableState? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new StateReader(bytes);
        var record = new PersistedTableState(reader.ReadPosition(), reader.ReadBlobs());
        if (reader.IsComplete) return record;
        record = record with { ProtocolVersion = reader.ReadUInt32() };
        return reader.IsComplete && record.ProtocolVersion >= ProtocolFeatures.VersionedTables ? record : null;
    }
}
