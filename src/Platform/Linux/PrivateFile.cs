namespace Membership.Linux;

/// <summary>Keeps a file from the users who are neither its owner nor in its group.</summary>
public static class PrivateFile
{
    /// <summary>The permissions that such a file must not have.</summary>
    public const UnixFileMode OthersAccess = UnixFileMode.OtherRead | UnixFileMode.OtherWrite | UnixFileMode.OtherExecute;

    /// <summary>Returns true if the path leads to a regular file to which other users have access.</summary>
    public static bool IsExposed(string path) =>
        FileStatus.Read(path) is { IsRegularFile: true } status && ((UnixFileMode)status.Mode & OthersAccess) != 0;

    /// <summary>Takes the permissions of other users away. Only the owner and root can do that, so the caller keeps its access.</summary>
    /// <exception cref="IOException">The file system is read-only.</exception>
    /// <exception cref="UnauthorizedAccessException">The file belongs to another user.</exception>
    public static void Restrict(string path)
    {
        if (IsExposed(path)) File.SetUnixFileMode(path, File.GetUnixFileMode(path) & ~OthersAccess);
    }
}
