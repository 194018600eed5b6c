namespace Membership.KeeperContract;

/// <summary>The file names in the keeper's runtime directory, and the limits of the protocol between daemon and keeper.</summary>
public static class KeeperDirectory
{
    /// <summary>The name of the Unix stream socket on which the keeper listens.</summary>
    public const string SocketName = "keeper.sock";

    /// <summary>The name of the memory-mapped lease file.</summary>
    public const string LeaseFileName = "lease";

    /// <summary>The maximum line length in either direction, excluding the line feed. A longer line closes the connection.</summary>
    public const int LineBytesMax = 4 << 20;

    /// <summary>The maximum total size of the files in one <see cref="KeeperCommand.Install"/>. In Base64 they fit into a line.</summary>
    public const int InstallBytesMax = 2 << 20;

    /// <summary>The maximum number of resources that one keeper holds. Further start commands are rejected.</summary>
    public const int ResourcesMax = 1000;

    /// <summary>Returns an error if files of this total size exceed <see cref="InstallBytesMax"/>, or null.</summary>
    public static string? CheckInstallSize(long sizeBytes) => sizeBytes is >= 0 and <= InstallBytesMax
        ? null
        : $"the configuration file and its secrets have {sizeBytes} bytes, but the limit is {InstallBytesMax >> 20} MiB.";

    /// <summary>Returns the path of the socket that the daemon connects to.</summary>
    public static string GetSocketPath(string directory) => Path.Combine(directory, SocketName);

    /// <summary>
    /// Returns the path of the socket for <c>mbr lock run</c> commands. It is outside the directory, which ordinary users cannot access.
    /// </summary>
    public static string GetLockCommandSocketPath(string directory) => directory + ".commands";

    /// <summary>Returns the path of the memory-mapped lease file.</summary>
    public static string GetLeasePath(string directory) => Path.Combine(directory, LeaseFileName);
}
