using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>Finds the block device or directory that the settings of a mount resource name.</summary>
internal sealed class MountSourceResolver(MountSettings settings, MountCommandRunner commands, BlockingCalls calls)
{
    private const int BlkidNothingFound = 2;

    /// <summary>Whether udev maintains the links in /dev/disk.</summary>
    public static bool IsUdevRunning => Path.Exists("/run/udev/control");

    /// <summary>Returns why this host does not have the source, or null if its path leads to a file of the right kind. May block.</summary>
    public static string? DescribeAbsence(MountSettings settings) => (settings.Kind, FileStatus.Read(GetPath(settings))) switch
    {
        (MountKind.Bind, null) => $"directory {settings.Device} does not exist on this node",
        (MountKind.Bind, { IsDirectory: false }) => $"{settings.Device} is not a directory, so it cannot be the source of a bind mount",
        (MountKind.BlockDevice, null) => $"device {settings.Device} does not exist on this node",
        (MountKind.BlockDevice, { IsDirectory: true }) => $"{settings.Device} is a directory; to mount it, add options: [bind]",
        (MountKind.BlockDevice, { IsBlockDevice: false }) => $"{settings.Device} is not a block device",
        _ => null,
    };

    /// <summary>Returns the source, or null if this host does not have it.</summary>
    /// <exception cref="ResourceException">The source is ambiguous, or the host did not respond.</exception>
    public async Task<MountSource?> ResolveAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (settings.Kind == MountKind.Share) return new MountSource(Share: settings.Device);
        if (settings.Kind == MountKind.Bind) return await calls.RunAsync(settings.Device, FindDirectory, timeout, cancellationToken);
        return await FindDiskAsync(GetPath(settings), timeout, cancellationToken)
            ?? (settings.IsTag && !IsUdevRunning ? await SearchAllDevicesAsync(timeout, cancellationToken) : null);
    }

    /// <summary>Like <see cref="ResolveAsync"/>, but also finds a device that has just appeared and that udev has not seen yet.</summary>
    public async Task<MountSource?> SearchAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        await ResolveAsync(timeout, cancellationToken)
        ?? (settings.IsTag && IsUdevRunning ? await SearchAllDevicesAsync(timeout, cancellationToken) : null);

    /// <summary>Reads every block device of this host to find the UUID or label. Returns null if none has it.</summary>
    /// <exception cref="ResourceException">Several devices have it, or the search failed.</exception>
    private async Task<MountSource?> SearchAllDevicesAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var result = await commands.RunAsync(
            ["blkid", "--cache-file", "/dev/null", "--output", "device", "--match-token", settings.Device], timeout, cancellationToken);
        if (result.Exit?.ExitCode == BlkidNothingFound) return null;
        if (!result.IsSuccess) throw new ResourceException($"cannot search for {settings.Device}: {result}");
        var paths = result.Output.Split('\n').Where(static line => line.StartsWith("/dev/", StringComparison.Ordinal)).ToList();
        return paths is [var path]
            ? await FindDiskAsync(path, timeout, cancellationToken)
            : throw new ResourceException(
                $"{settings.Device} matches {paths.Count} devices ({string.Join(", ", paths)}); set device to the path of the right one");
    }

    /// <summary>Returns the path at which the device or directory exists, if it does. For a UUID or a label, that is udev's link.</summary>
    private static string GetPath(MountSettings settings)
    {
        if (!settings.IsTag) return settings.Device;
        var parts = settings.Device.Split('=', 2);
        var name = string.Concat(parts[1].Select(static c =>
            !char.IsAscii(c) || char.IsAsciiLetterOrDigit(c) || "#+-.:=@_".Contains(c) ? c.ToString() : $"\\x{(int)c:x2}"));
        return $"/dev/disk/{(parts[0] == "UUID" ? "by-uuid" : "by-label")}/{name}";
    }

    private async Task<MountSource?> FindDiskAsync(string path, TimeSpan timeout, CancellationToken cancellationToken) =>
        await calls.RunAsync($"the path {path}", () => BlockDevice.Find(path), timeout, cancellationToken) is { } disk ? new(disk) : null;

    private MountSource? FindDirectory()
    {
        if (FileCalls.ResolvePath(settings.Device) is not { } path)
            return Libc.Errno is Libc.Enoent or Libc.Enotdir ? null : throw new IOException(Libc.Describe(Libc.Errno));
        if (FileStatus.Read(path) is not { IsDirectory: true }) return null;
        var mount = MountTable.Read().FindContaining(path) ?? throw new IOException("its file system is not in the mount table");
        var root = Path.TrimEndingDirectorySeparator(Path.Join(mount.Root, path[mount.MountPoint.Length..].TrimStart('/')));
        return new MountSource(Directory: new BoundDirectory(mount.FileSystem, root));
    }
}
