using Membership.Linux;

namespace Membership.Daemon.State;

/// <summary>Measures the space that is left for the state directory.</summary>
internal static class DiskSpace
{
    /// <summary>
    /// Returns the free bytes on a directory's file system, or null if they cannot be determined. Returns 0 if the file system is read-only
    /// (as after a disk error) or has no free inodes.
    /// </summary>
    public static long? GetFreeBytes(string directory)
    {
        if (FileCalls.StatFileSystem(directory, out var disk) != 0) return null;
        // Some file systems do not report inode counts.
        var canCreateFiles = !disk.IsReadOnly && (disk.TotalInodes == 0 || disk.InodesAvailable > 0);
        return canCreateFiles ? (long)(disk.BlocksAvailable * disk.BlockBytes) : 0;
    }
}
