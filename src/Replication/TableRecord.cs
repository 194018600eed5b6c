using Membership.Quorum;

namespace Membership.Replication;

/// <summary>The on-disk record of the table state that must survive a full cluster restart.</summary>
/// <param name="Place">The log position of the recorded state.</param>
/// <param name="Tables">The output of <see cref="ISmallTable.WriteDurable"/> for each table.</param>
public sealed record TableRecord(Place Place, IReadOnlyList<byte[]> Tables)
{
    /// <summary>The protocol version in which the tables are encoded. A release that predates version numbers cannot read a record with a version above 0.</summary>
    public uint Rules { get; init; }

    public byte[] Encode()
    {
        var writer = new StateWriter();
        writer.UInt64(Place.Era);
        writer.UInt64(Place.Step);
        writer.Blobs(Tables);
        if (Rules > 0) writer.UInt32(Rules);
        return writer.ToArray();
    }

    /// <summary>Parses a record, or returns null if the bytes are malformed.</summary>
    public static TableRecord? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new StateReader(bytes);
        var record = new TableRecord(new Place(reader.UInt64(), reader.UInt64()), reader.Blobs());
        if (reader.IsComplete) return record;
        record = record with { Rules = reader.UInt32() };
        return reader.IsComplete && record.Rules > 0 ? record : null;
    }
}
