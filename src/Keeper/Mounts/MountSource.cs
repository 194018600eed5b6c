using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>What the <c>device</c> of a mount resource stands for on this host. Exactly one of the three is set.</summary>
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
