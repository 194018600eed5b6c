using System.Buffers.Binary;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Node;

namespace Membership.Daemon.Keeper;

/// <summary>Converts what a daemon of release 0.3.0 has left, so that the last node of a pair keeps serving through its upgrade.</summary>
/// <remarks>
/// The file <c>confirmed-down</c> has the number of entries as an int32 of either sign, the boot id at offset 8, and from offset 64 a node
/// id and an absence id of 8 bytes each. Bit 16 of the node id marks a departure. Byte 48 of the lease page has the flags.
/// </remarks>
internal static class EarlierInheritance
{
    private const int FileBytes = 4096, BootIdOffset = 8, EntriesOffset = 64, EntryBytes = 16, FlagsOffset = 48;
    private const int QuorumFlag = 1, CurrentRecordsFlag = 2, DepartureFlag = 1 << 16;

    /// <summary>Deletes the earlier file, and returns its content as an <see cref="InheritancePage"/>; null if there is none.</summary>
    public static byte[]? Take(string directory, byte[] bootId)
    {
        var path = Path.Combine(directory, "confirmed-down");
        if (!File.Exists(path)) return null;
        var (stored, flags) = (File.ReadAllBytes(path), File.ReadAllBytes(KeeperDirectory.GetLeasePath(directory))[FlagsOffset]);
        File.Delete(path);
        if (stored.Length < FileBytes) return [];
        var count = Math.Min(Math.Abs((long)BinaryPrimitives.ReadInt32LittleEndian(stored)), (FileBytes - EntriesOffset) / EntryBytes);
        var inheritance = new Inheritance
        {
            HasBeenQuorate = (flags & QuorumFlag) != 0,
            AreRecordsCurrent = (flags & CurrentRecordsFlag) != 0,
            Confirmed = [.. stored[EntriesOffset..].Chunk(EntryBytes).Take((int)count).Select(ReadAbsence)],
        };
        var page = new byte[InheritancePage.Bytes];
        InheritancePage.Begin(page, stored.AsSpan(BootIdOffset, bootId.Length));
        InheritancePage.Write(page, inheritance, default, default);
        return page;
    }

    private static Absence ReadAbsence(byte[] entry)
    {
        var node = BinaryPrimitives.ReadUInt64LittleEndian(entry);
        return new Absence(new NodeId((ushort)node), BinaryPrimitives.ReadUInt64LittleEndian(entry.AsSpan(sizeof(ulong))))
        {
            IsDeparture = (node & DepartureFlag) != 0,
        };
    }
}
