using Membership.Quorum;
using Membership.Totem;

namespace Membership.Replication;

/// <summary>One member's contribution to the state exchange at the start of a view.</summary>
/// <param name="HighestEra">The highest era that the member may have used.</param>
/// <param name="Place">The log position of the member's state.</param>
/// <param name="IsFromRecord">True if the state was restored from disk and so lacks the volatile part.</param>
/// <param name="From">The primary view that directly preceded this view on the member, or the default value if there is none.</param>
/// <param name="FromCount">The number of members of the previous primary view.</param>
/// <param name="WasClear">True if all earlier leases had expired in the previous primary view.</param>
/// <param name="Speaks">True if the member had to confirm lease expiry in the previous primary view. Without such a view, true if it could have been quorate alone under its previous voting configuration.</param>
/// <param name="Grant">The witness grant number of the member's last primary view, or 0 if none is known.</param>
/// <param name="State">The serialized tables and the last applied operation of each node.</param>
/// <param name="Local">The node-local data of each table.</param>
/// <param name="Heard">The log position up to which the member applied operations, and announced their results, as part of its last primary view. Not sent in protocol version 0.</param>
/// <param name="IsBlank">True if the state started empty and an absent node may still hold leases. Nothing has been granted from such a state, so any established state takes precedence. Sent from protocol version 1 on.</param>
/// <param name="Rules">The protocol version in which the report is encoded. It is sent in the message header.</param>
internal sealed record ReplicationReport(ulong HighestEra, Place Place, bool IsFromRecord, RingId From, int FromCount, bool WasClear, bool Speaks, uint Grant, byte[] State, IReadOnlyList<byte[]> Local, Place Heard, bool IsBlank, uint Rules)
{
    /// <summary>Returns true if this report's state is newer. An established state beats a provisional one; then the later log position wins; then a live state beats one restored from disk.</summary>
    public bool IsAfter(ReplicationReport other)
    {
        if (IsBlank != other.IsBlank) return other.IsBlank;
        return Place.IsAfter(other.Place) || (Place == other.Place && !IsFromRecord && other.IsFromRecord);
    }

    public bool HasStateOf(ReplicationReport other) => Place == other.Place && State.AsSpan().SequenceEqual(other.State);

    public void Write(StateWriter writer)
    {
        writer.UInt64(HighestEra);
        writer.UInt64(Place.Era);
        writer.UInt64(Place.Step);
        writer.Flag(IsFromRecord);
        writer.Ring(From);
        writer.UInt16((ushort)FromCount);
        writer.Flag(WasClear);
        writer.Flag(Speaks);
        writer.UInt32(Grant);
        writer.Blob(State);
        writer.Blobs(Local);
        if (Rules == 0) return;
        writer.UInt64(Heard.Era);
        writer.UInt64(Heard.Step);
        writer.Flag(IsBlank);
    }

    public static ReplicationReport? Read(ref StateReader reader, int tables)
    {
        var highest = reader.UInt64();
        var place = new Place(reader.UInt64(), reader.UInt64());
        var isFromRecord = reader.Flag();
        var (from, count, wasClear, speaks) = (reader.Ring(), reader.UInt16(), reader.Flag(), reader.Flag());
        var grant = reader.UInt32();
        var state = reader.Blob().ToArray();
        var local = reader.Blobs();
        var (heard, isBlank) = reader.Rules > 0 ? (new Place(reader.UInt64(), reader.UInt64()), reader.Flag()) : default;
        return reader.IsComplete && local.Length == tables ? new ReplicationReport(highest, place, isFromRecord, from, count, wasClear, speaks, grant, state, local, heard, isBlank || place == default, reader.Rules) : null;
    }
}
