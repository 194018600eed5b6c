using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>A block device of this host.</summary>
/// <param name="Path">The device node, without symbolic links.</param>
/// <param name="Sequence">
/// The kernel's disk sequence number, which tells the device from a later one with the same number. Null before Linux 5.15.
/// </param>
internal sealed record BlockDevice(string Path, DeviceNumber Number, string? Sequence)
{
    private const string DevicesByNumber = "/sys/dev/block";

    /// <summary>Returns the device at a path, or null if the path does not exist or is not a block device.</summary>
    /// <exception cref="IOException">The path cannot be examined.</exception>
    public static BlockDevice? Find(string path)
    {
        if (FileCalls.ResolvePath(path) is not { } resolved || FileStatus.Read(resolved) is not { } status)
            return Libc.Errno is Libc.Enoent or Libc.Enotdir ? null : throw new IOException(Libc.Describe(Libc.Errno));
        if (!status.IsBlockDevice) return null;
        var device = new BlockDevice(resolved, status.Device, ReadSequence(status.Device));
        return device.IsRemoved() ? null : device;   // A static device node outlives its device.
    }

    /// <summary>Returns whether the kernel no longer has the device, so that nothing on this host can write to it.</summary>
    public bool IsRemoved() => (Directory.Exists(DevicesByNumber) && !Directory.Exists($"{DevicesByNumber}/{Number}")) || IsReplaced();

    /// <summary>Returns whether the device's number now belongs to another device, which must be left alone.</summary>
    public bool IsReplaced() => Sequence is not null && ReadSequence(Number) is { } current && current != Sequence;

    /// <summary>Returns whether a mount shows any part of this device's file system.</summary>
    public bool Backs(MountEntry mount) =>
        mount.FileSystem == Number
        || (mount.Type == "btrfs" && mount.Source.StartsWith("/dev/", StringComparison.Ordinal)
            && FileStatus.Read(mount.Source) is { IsBlockDevice: true } source && source.Device == Number);

    /// <summary>Returns why the device may be in use on this host, or null if it certainly is not. May block.</summary>
    public string? DescribeUse()
    {
        var errno = TryOpenExclusively();
        // A DRBD secondary refuses every open with EMEDIUMTYPE, and cannot have been demoted while it was in use.
        if (errno is 0 or Libc.Emediumtype || IsRemoved()) return null;
        if (errno != Libc.Ebusy) return $"{Path} cannot be opened to verify that it is unused: {Libc.Describe(errno)}";
        return MountTable.Read().Entries.FirstOrDefault(Backs) is { } mount
            ? $"{Path} is mounted at {mount.MountPoint}"
            : $"{Path} is in use: it is mounted in another mount namespace, frozen, or held by a program or another device";
    }

    /// <summary>
    /// Opens the device with O_EXCL and closes it again. That fails while its file system exists in any mount namespace, or in none after
    /// a lazy unmount. Returns 0 or the errno.
    /// </summary>
    private int TryOpenExclusively()
    {
        if (FileStatus.Read(Path) is not { IsBlockDevice: true } node || node.Device != Number) return Libc.Enodev;
        // Read-only, because closing a writable descriptor makes udev probe the device again.
        var file = FileCalls.Open(Path, FileCalls.ReadOnly | FileCalls.ExclusiveFlag | FileCalls.Nonblocking | FileCalls.CloseOnExec, 0);
        if (file < 0) return Libc.Errno;
        _ = Libc.Close(file);
        return 0;
    }

    private static string? ReadSequence(DeviceNumber number)
    {
        var device = $"{DevicesByNumber}/{number}";
        // A partition has the sequence number of its disk.
        var directory = FileCalls.ResolvePath(File.Exists($"{device}/partition") ? $"{device}/.." : device);
        try
        {
            return directory is null ? null : File.ReadAllText($"{directory}/diskseq").Trim();
        }
        catch (IOException)
        {
            return null;   // The kernel is too old, or the device is being removed.
        }
    }
}
