using System.Globalization;

namespace Membership.Keeper.Mounts;

/// <summary>Finds out whether a file system is full or frozen, without changing it.</summary>
/// <param name="commands">A runner of its own, because a program stays blocked until the file system is thawed.</param>
internal sealed class WriteCheck(MountCommandRunner commands)
{
    /// <summary>The format of <c>stat -f</c>: the block size, the available and all blocks, and the free and all inodes.</summary>
    public const string UsageFormat = "%S %a %b %d %c";

    /// <summary>A file system refuses writes while it still counts a few free blocks.</summary>
    private const double FreeBytesMin = 1 << 20;

    /// <summary>Returns what the output of <see cref="UsageFormat"/> shows to be exhausted, or null.</summary>
    public static string? DescribeShortage(string usage)
    {
        var figures = usage.Split(' ').Select(static each => double.TryParse(each, CultureInfo.InvariantCulture, out var n) ? n : 0);
        if (figures.ToArray() is not [var size, var available, var blocks, var freeInodes, var inodes]) return null;
        if (available * size < FreeBytesMin && available < blocks / 100) return "is full";
        return inodes > 0 && freeInodes == 0 ? "has no free inodes" : null;
    }

    /// <summary>The kernel waits for write access before it looks up the name, so removing a missing directory blocks too.</summary>
    public async Task<bool> IsFrozenAsync(string mountPoint, TimeSpan timeout, CancellationToken cancellationToken)
    {
        string[] command = ["rmdir", Path.Join(mountPoint, ".membership-write-check")];
        return (await commands.RunAsync(command, timeout, cancellationToken)).Exit is null;
    }
}
