using System.Runtime.InteropServices;

namespace Membership.Linux;

/// <summary>The type and location of a file, as far as the kernel has them cached.</summary>
/// <param name="FileSystem">The device number of the file system that contains the file.</param>
/// <param name="Device">The device that the file stands for, if it is a device node.</param>
/// <param name="MountId">The mount through which the file was reached. Null before Linux 5.8.</param>
public readonly record struct FileStatus(int Mode, uint Owner, ulong Inode, DeviceNumber FileSystem, DeviceNumber Device, int? MountId)
{
    private const int CurrentDirectory = -100;
    private const int NoAutomountAndDontSync = 0x800 | 0x4000;
    private const uint TypeOwnerInodeMask = 0x1 | 0x8 | 0x100;
    private const uint ModeGroupMask = 0x2 | 0x10;
    private const uint MountIdMask = 0x1000;
    private const int TypeBits = 0xF000;

    // The layout of struct statx.
    private const int StatxBytes = 256;
    private const int OwnerOffset = 20;
    private const int GroupOffset = 24;
    private const int ModeOffset = 28;
    private const int InodeOffset = 32;
    private const int DeviceOffset = 128;
    private const int FileSystemOffset = 136;
    private const int MountIdOffset = 144;

    public uint Group { get; init; }

    public bool IsDirectory => (Mode & TypeBits) == 0x4000;

    public bool IsRegularFile => (Mode & TypeBits) == 0x8000;

    public bool IsBlockDevice => (Mode & TypeBits) == 0x6000;

    public bool IsSocket => (Mode & TypeBits) == 0xC000;

    /// <summary>
    /// Reads the status of a path, following symbolic links. NFS and FUSE do not ask their server for the attributes. On failure, returns
    /// null and leaves the cause in <see cref="Libc.Errno"/>.
    /// </summary>
    public static FileStatus? Read(string path)
    {
        Span<byte> bytes = stackalloc byte[StatxBytes];
        if (FileCalls.Statx(CurrentDirectory, path, NoAutomountAndDontSync, TypeOwnerInodeMask | ModeGroupMask | MountIdMask, bytes) != 0)
            return null;
        return new FileStatus(
            MemoryMarshal.Read<ushort>(bytes[ModeOffset..]), MemoryMarshal.Read<uint>(bytes[OwnerOffset..]),
            MemoryMarshal.Read<ulong>(bytes[InodeOffset..]), MemoryMarshal.Read<DeviceNumber>(bytes[FileSystemOffset..]),
            MemoryMarshal.Read<DeviceNumber>(bytes[DeviceOffset..]),
            (MemoryMarshal.Read<uint>(bytes) & MountIdMask) == 0 ? null : (int)MemoryMarshal.Read<ulong>(bytes[MountIdOffset..]))
        {
            Group = MemoryMarshal.Read<uint>(bytes[GroupOffset..]),
        };
    }
}
