using System.Buffers.Binary;
using System.Numerics;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Node;

/// <summary>The layout of the memory in which a daemon keeps its <see cref="Inheritance"/>. The memory outlives the process.</summary>
/// <remarks>
/// Offset 0: the length of the record, a little-endian int32.
/// Offset 4: the format, an int32. Another release that does not know the format inherits nothing.
/// Offset 8: the host's time at which the daemon last acted, an int64.
/// Offset 16: the boot id.
/// Offset 60: the record's CRC-32C. A daemon that is killed during a write leaves nothing.
/// Offset 64: the record.
/// </remarks>
public static class InheritancePage
{
    /// <summary>The size of the page. The largest cluster needs a tenth of it, and the settings of any wrong fence devices.</summary>
    public const int Bytes = 64 * 1024;

    private const int Format = 1;
    private const int FormatOffset = 4, TimeOffset = 8, BootIdOffset = 16, ChecksumOffset = 60, RecordOffset = 64;

    /// <summary>Empties the page, and ties it to a boot of the host.</summary>
    public static void Begin(Span<byte> page, ReadOnlySpan<byte> bootId)
    {
        BinaryPrimitives.WriteInt32LittleEndian(page, 0);
        BinaryPrimitives.WriteInt32LittleEndian(page[FormatOffset..], Format);
        bootId.CopyTo(page[BootIdOffset..ChecksumOffset]);
    }

    /// <summary>Replaces the record. One that does not fit leaves the page empty.</summary>
    public static void Write(Span<byte> page, Inheritance inheritance, Instant now, HostClock clock)
    {
        var writer = new StateWriter();
        inheritance.Write(writer, clock);
        var record = writer.ToArray();
        Stamp(page, now, clock);
        if (record.AsSpan().SequenceEqual(GetRecord(page))) return;
        BinaryPrimitives.WriteUInt32LittleEndian(page[ChecksumOffset..], GetChecksum(record));
        BinaryPrimitives.WriteInt32LittleEndian(page, record.AsSpan().TryCopyTo(page[RecordOffset..]) ? record.Length : 0);
    }

    /// <summary>Records that the daemon is still acting.</summary>
    public static void Stamp(Span<byte> page, Instant now, HostClock clock) =>
        BinaryPrimitives.WriteInt64LittleEndian(page[TimeOffset..], clock.ToHostTime(now));

    internal static bool IsFromBoot(ReadOnlySpan<byte> page, ReadOnlySpan<byte> bootId) =>
        page.Length == Bytes && page[BootIdOffset..ChecksumOffset].StartsWith(bootId);

    internal static (Inheritance Inheritance, Instant EndedAt) Read(ReadOnlySpan<byte> page, HostClock clock)
    {
        if (page.Length != Bytes || BinaryPrimitives.ReadInt32LittleEndian(page[FormatOffset..]) != Format
            || BinaryPrimitives.ReadUInt32LittleEndian(page[ChecksumOffset..]) != GetChecksum(GetRecord(page)))
            return (Inheritance.None, default);
        var reader = new StateReader(GetRecord(page));
        var inheritance = Inheritance.Read(ref reader, clock);
        var endedAt = clock.ToInstant(BinaryPrimitives.ReadInt64LittleEndian(page[TimeOffset..]));
        return (reader.IsComplete ? inheritance : Inheritance.None, endedAt);
    }

    private static ReadOnlySpan<byte> GetRecord(ReadOnlySpan<byte> page) =>
        page.Slice(RecordOffset, Math.Clamp(BinaryPrimitives.ReadInt32LittleEndian(page), 0, Bytes - RecordOffset));

    private static uint GetChecksum(ReadOnlySpan<byte> record)
    {
        var checksum = uint.MaxValue;
        foreach (var each in record) checksum = BitOperations.Crc32C(checksum, each);
        return checksum;
    }
}
