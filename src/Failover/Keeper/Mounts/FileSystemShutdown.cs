using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>Shuts a mounted file system down as a power cut would, so that its unmount writes neither the cache nor the journal.</summary>
internal static class FileSystemShutdown
{
    /// <summary>XFS_IOC_GOINGDOWN, which ext4 and some others implement too.</summary>
    private const nuint ShutdownIoctl = 0x8004587D;

    private const uint WithoutLogFlush = 2;

    /// <summary>Returns null if the file system on the disk takes no more writes, and otherwise the reason. May block.</summary>
    public static unsafe string? Run(BlockDevice disk, string mountPoint)
    {
        var directory = FileCalls.Open(mountPoint, FileCalls.ReadOnly | FileCalls.DirectoryOnlyFlag | FileCalls.CloseOnExec, 0);
        if (directory < 0) return Libc.Describe(Libc.Errno);
        try
        {
            // The descriptor is examined, because the path may lead to the host's own file system at any moment.
            var mountId = FileStatus.Read($"/proc/self/fd/{directory}")?.MountId;
            if (disk.IsReplaced() || !MountTable.Read().Entries.Any(mount => mount.Id == mountId && disk.Backs(mount)))
                return $"{disk.Path} is not known to be mounted there";
            var flags = WithoutLogFlush;
            return FileCalls.Ioctl(directory, ShutdownIoctl, &flags) == 0 ? null : Libc.Describe(Libc.Errno);
        }
        finally
        {
            _ = Libc.Close(directory);
        }
    }
}
