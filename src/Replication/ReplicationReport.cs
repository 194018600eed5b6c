using System.Security.Cryptography;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Replication;

/// <summary>One member's contribution to the state exchange at the start of a view.</summary>
/// <param name="HighestEra">The highest era that the member may have used.</param>
/// <param name="Position">The log position of the member's state.</param>
/// <param name="IsFromRecord">True if the state was restored from disk and so lacks the volatile part.</param>
/// <param name="PreviousRing">
/// The primary view that directly preceded this view on the member, or the default value if there is none.
/// </param>
/// <param name="PreviousMemberCount">The number of members of the previous primary view.</param>
/// <param name="EarlierLeasesExpired">True if all earlier leases had expired in the previous primary view.</param>
/// <param name="MustConfirmExpiry">
/// True if the member had to confirm lease expiry in the previous primary view, unless that view became clear and the member cannot be
/// quorate alone. Without such a view, true if it could have been quorate alone under its previous voting configuration.
/// </param>
/// <param name="WitnessGrant">The witness grant number of the member's last primary view, or 0 if none is known.</param>
/// <param name="State">The serialized tables and the last applied operation of each node.</param>
/// <param name="Local">The node-local data of each table.</param>
/// <param name="AnnouncedPosition">
/// The log position up to which the member applied operations, and announced their results, as part of its last primary view.
/// </param>
/// <param name="IsProvisional">
/// True if the state started empty and an absent node may still hold leases. Nothing has been granted from such a state, so any established
/// state takes precedence.
/// </param>
/// <param name="ProtocolVersion">The protocol version in which the report is encoded. It is sent in the message header.</param>
internal sealed record ReplicationReport(
    ulong HighestEra,
    LogPosition Position,
    bool IsFromRecord,
    RingId PreviousRing,
    int PreviousMemberCount,
    bool EarlierLeasesExpired,
    bool MustConfirmExpiry,
    uint WitnessGrant,
    byte[] State,
    IReadOnlyList<byte[]> Local,
    LogPosition AnnouncedPosition,
    bool IsProvisional,
    uint ProtocolVersion)
{
    /// <summary>A smaller state is always sent in full.</summary>
    private const int AbridgedStateBytesMin = 256;

    /// <summary>The SHA-256 digest of a state that was omitted, or null if <see cref="State"/> is present.</summary>
    public byte[]? OmittedStateDigest { get; private init; }

    /// <summary>Returns the report with a digest in place of its state, or null if that is not worthwhile.</summary>
    public ReplicationReport? Abridge() => State.Length >= AbridgedStateBytesMin
        ? this with { State = [], OmittedStateDigest = SHA256.HashData(State) }
        : null;

    public ReplicationReport WithState(byte[] state) => this with { State = state, OmittedStateDigest = null };

    /// <summary>
    /// Returns true if this report's state is newer. An established state beats a provisional one; then the later log position wins; then a
    /// live state beats one restored from disk.
    /// </summary>
    public bool HasNewerStateThan(ReplicationReport other)
    {
        if (IsProvisional != other.IsProvisional) return other.IsProvisional;
        return Position.IsAfter(other.Position) || (Position == other.Position && !IsFromRecord && other.IsFromRecord);
    }

    public bool HasSameStateAs(ReplicationReport other) => Position == other.Position && State.AsSpan().SequenceEqual(other.State);

    public void Write(StateWriter writer)
    {
        writer.WriteUInt64(HighestEra);
        writer.WritePosition(Position);
        writer.WriteBoolean(IsFromRecord);
        writer.WriteRingId(PreviousRing);
        writer.WriteUInt16((ushort)PreviousMemberCount);
        writer.WriteBoolean(EarlierLeasesExpired);
        writer.WriteBoolean(MustConfirmExpiry);
        writer.WriteUInt32(WitnessGrant);
        writer.WriteBlob(State);
        writer.WriteBlobs(Local);
        writer.WritePosition(AnnouncedPosition);
        writer.WriteBoolean(IsProvisional);
        if (OmittedStateDigest is not null) writer.WriteBlob(OmittedStateDigest);
    }

    public static ReplicationReport? Read(ref StateReader reader, int tables)
    {
        var highest = reader.ReadUInt64();
        var position = reader.ReadPosition();
        var isFromRecord = reader.ReadBoolean();
        var (from, count, earlierLeasesExpired, mustConfirmExpiry) =
            (reader.ReadRingId(), reader.ReadUInt16(), reader.ReadBoolean(), reader.ReadBoolean());
        var grant = reader.ReadUInt32();
        var state = reader.ReadBlob().ToArray();
        var local = reader.ReadBlobs();
        var (announced, isProvisional) = reader.ProtocolVersion >= EarlierEncodings.Versioned
            ? (reader.ReadPosition(), reader.ReadBoolean())
            : default;
        var digest = state.Length == 0 ? reader.ReadBlob().ToArray() : null;
        return reader.IsComplete && local.Length == tables
            ? new ReplicationReport(
                highest, position, isFromRecord, from, count, earlierLeasesExpired, mustConfirmExpiry, grant, state, local, announced,
                isProvisional || position == default, reader.ProtocolVersion)
            { OmittedStateDigest = digest }
            : null;
    }
}
