using Membership.Quorum;

namespace Membership.Replication;

/// <summary>The on-disk record of the table state that must survive a full cluster restart.</summary>
/// <param name="Position">The log position of the recorded state.</param>
/// <param name="Tables">The output of <see cref="IInlineReplicatedTable.WriteDurable"/> for each table.</param>
public sealed record PersistedTableState(LogPosition Position, IReadOnlyList<byte[]> Tables)
{
    /// <summary>The protocol version in which the tables are encoded. A table converts an earlier one when it reads the record.</summary>
    public uint ProtocolVersion { get; init; }

    /// <summary>The lock manager's long leases, which change independently of the tables. Null if there has never been one.</summary>
    public byte[]? LockLongLeases { get; init; }

    public byte[] Encode()
    {
        var writer = new StateWriter();
        writer.WritePosition(Position);
        writer.WriteBlobs(Tables);
        if (ProtocolVersion >= EarlierEncodings.Versioned || LockLongLeases is not null) writer.WriteUInt32(ProtocolVersion);
        if (LockLongLeases is not null) writer.WriteBlob(LockLongLeases);
        return writer.ToArray();
    }

    /// <summary>Parses a record, or returns null if the bytes are malformed.</summary>
    public static PersistedTableState? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new StateReader(bytes);
        var record = new PersistedTableState(reader.ReadPosition(), reader.ReadBlobs());
        if (reader.IsComplete) return record;
        record = record with { ProtocolVersion = reader.ReadUInt32() };
        if (reader.IsComplete) return record.ProtocolVersion >= EarlierEncodings.Versioned ? record : null;
        record = record with { LockLongLeases = reader.ReadBlob().ToArray() };
        return reader.IsComplete ? record : null;
    }
}
