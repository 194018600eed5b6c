using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>The rules for the directory at which a file system is mounted.</summary>
internal static class MountPoint
{
    /// <summary>Returns why nothing may be mounted at a path, or null. Blocks for as long as a file system on that path hangs.</summary>
    public static string? FindError(string path, string keeperDirectory)
    {
        var existing = path;
        while (!Path.Exists(existing)) existing = Path.GetDirectoryName(existing) ?? "/";
        // The mount table shows resolved paths, and a link could lead to a directory that must not be covered.
        if (FileCalls.ResolvePath(existing) is { } resolved && resolved != existing)
            return $"the mount point {path} contains a symbolic link; set at: {resolved}{path[existing.Length..]}";
        return File.Exists(existing)
            ? $"the mount point {path} cannot be a directory, because {existing} is a file"
            : FindConflict(path, FileCalls.ResolvePath(keeperDirectory) ?? Path.GetFullPath(keeperDirectory));
    }

    /// <summary>Returns an error if a mount would cover the keeper's directory, whose path must be resolved. Does no I/O.</summary>
    public static string? FindConflict(string path, string keeperDirectory) => MountTable.IsWithin(keeperDirectory, path)
        ? $"the mount point {path} contains the keeper's directory; choose another mount point"
        : null;
}
