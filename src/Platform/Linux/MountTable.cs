namespace Membership.Linux;

/// <summary>The mounts of one mount namespace. Reading them never accesses a mounted file system.</summary>
public sealed class MountTable(IReadOnlyList<MountEntry> entries)
{
    public IReadOnlyList<MountEntry> Entries => entries;

    /// <summary>Reads the mounts that a process sees.</summary>
    /// <param name="process">The PID, or null for this process.</param>
    /// <exception cref="IOException">The process has exited.</exception>
    public static MountTable Read(int? process = null) =>
        Parse(File.ReadAllText(process is null ? "/proc/self/mountinfo" : $"/proc/{process}/mountinfo"));

    public static MountTable Parse(string text) =>
        new([.. text.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(MountEntry.Parse)]);

    /// <summary>Returns whether a path is a directory or lies below it. Both must be absolute and normalized.</summary>
    public static bool IsWithin(string path, string directory) =>
        directory == "/" || path == directory || path.StartsWith(directory + '/', StringComparison.Ordinal);

    /// <summary>Returns the mount that a path without symbolic links leads to. Mounts that others cover are passed over.</summary>
    public MountEntry? FindContaining(string path)
    {
        var ids = entries.Select(static entry => entry.Id).ToHashSet();
        var onPath = entries.Where(entry => IsWithin(path, entry.MountPoint)).OrderBy(static entry => entry.MountPoint.Length).ToList();
        var current = onPath.Find(entry => entry.ParentId == entry.Id || !ids.Contains(entry.ParentId));
        while (current is not null && onPath.Remove(current) && onPath.Find(entry => entry.ParentId == current.Id) is { } child)
            current = child;
        return current;
    }

    /// <summary>Returns the mount that is visible at a directory, or null if the directory is not a mount point.</summary>
    public MountEntry? FindAt(string directory) => FindContaining(directory) is { } entry && entry.MountPoint == directory ? entry : null;

    /// <summary>Returns the selected mounts and everything that is mounted on top of them or below them.</summary>
    public IReadOnlyList<MountEntry> ListWithSubmounts(Func<MountEntry, bool> isSelected)
    {
        var found = entries.Where(isSelected).ToList();
        var ids = found.Select(static entry => entry.Id).ToHashSet();
        var children = entries.ToLookup(static entry => entry.ParentId);
        for (var i = 0; i < found.Count; i++) found.AddRange(children[found[i].Id].Where(child => ids.Add(child.Id)));
        return found;
    }
}
