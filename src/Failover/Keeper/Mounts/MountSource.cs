using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>The block device, share or directory that <c>device</c> resolves to on this host. Exactly one of them is set.</summary>
internal sealed record MountSource(BlockDevice? Disk = null, string? Share = null, BoundDirectory? Directory = null)
{
    /// <summary>Returns whether a mount shows this source.</summary>
    public bool Matches(MountEntry mount) => this switch
    {
        { Disk: { } disk } => disk.Backs(mount) && (mount.Root == "/" || mount.Type == "btrfs"),   // btrfs mounts subvolumes
        { Directory: { } directory } => mount.FileSystem == directory.FileSystem && mount.Root == directory.Root,
        _ => mount.Source.TrimEnd('/') == Share?.TrimEnd('/'),
    };
}

/// <summary>The source of a bind mount, as the mount table shows it.</summary>
/// <param name="Root">The path of the directory within its file system.</param>
internal sealed record BoundDirectory(DeviceNumber FileSystem, string Root);
