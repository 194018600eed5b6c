using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>Finds what keeps a file system or its device busy inside the kernel, where no process can be ended for it.</summary>
internal static class KernelHolders
{
    /// <summary>Returns one clause for each holder, with the command that releases it.</summary>
    public static IEnumerable<string> List(string mountPoint, BlockDevice? disk)
    {
        foreach (var device in ListNames("/sys/block").Where(static name => name.StartsWith("loop", StringComparison.Ordinal)))
        {
            if (ReadLines($"/sys/block/{device}/loop/backing_file") is [var file] && MountTable.IsWithin(file, mountPoint))
                yield return $"the loop device /dev/{device} holds {file} (losetup -d /dev/{device})";
        }

        foreach (var file in ListPaths("/proc/swaps", mountPoint)) yield return $"{file} is in use as swap space (swapoff {file})";
        foreach (var path in ListPaths("/proc/fs/nfs/exports", mountPoint)) yield return $"{path} is exported by NFS (exportfs -u)";
        foreach (var holder in disk is null ? [] : ListNames($"/sys/dev/block/{disk.Number}/holders"))
            yield return $"the device /dev/{holder} is stacked on it";
    }

    private static IEnumerable<string> ListPaths(string table, string mountPoint) =>
        ReadLines(table).Select(static line => line.Split(' ', '\t')[0]).Where(path => MountTable.IsWithin(path, mountPoint)).Distinct();

    private static string[] ListNames(string directory) =>
        ReadIfPresent(() => [.. Directory.EnumerateFileSystemEntries(directory).Select(static path => Path.GetFileName(path))]);

    private static string[] ReadLines(string path) => ReadIfPresent(() => File.ReadAllLines(path));

    private static string[] ReadIfPresent(Func<string[]> read)
    {
        try
        {
            return read();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return [];   // The kernel lacks the feature, or the device is not in use.
        }
    }
}
