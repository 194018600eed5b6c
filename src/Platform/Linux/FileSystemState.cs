using System.Runtime.InteropServices;

namespace Membership.Linux;

/// <summary>The result of statvfs(3), in the layout used by the C libraries of 64-bit Linux.</summary>
[StructLayout(LayoutKind.Sequential, Size = 112)]
public readonly struct FileSystemState
{
    private const ulong ReadOnly = 1;   // ST_RDONLY

    private readonly ulong _preferredBytes;

    /// <summary>The size in bytes of the blocks in which capacity is counted (f_frsize).</summary>
    public readonly ulong BlockBytes;

    private readonly ulong _blocks;
    private readonly ulong _blocksFree;   // includes the blocks reserved for root

    public readonly ulong BlocksAvailable;

    /// <summary>The total number of inodes, or 0 if the file system does not count them.</summary>
    public readonly ulong TotalInodes;

    private readonly ulong _filesFree;

    public readonly ulong InodesAvailable;

    private readonly ulong _id;
    private readonly ulong _flags;

    public bool IsReadOnly => (_flags & ReadOnly) != 0;
}
