using Membership.Linux;

namespace Membership.Settings;

/// <summary>The names of accounts, and what this host knows about them.</summary>
public static class HostAccounts
{
    private const int NameLengthMax = 256;

    /// <summary>Returns true for the name or numeric id of a user or a group.</summary>
    public static bool IsValidName(string name) =>
        name.Length is >= 1 and <= NameLengthMax && name[0] != '-'
        && name.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '-' or '_' or '@' or '$' or '\\');

    /// <summary>Returns false only if the user database is readable and lacks the user.</summary>
    public static bool MayExist(string user)
    {
        try
        {
            return Accounts.FindUser(user) is not null;
        }
        catch (IOException)
        {
            return true;
        }
    }

    /// <summary>Returns the file, or a directory above it or its target, that a user other than root can change. Null if none.</summary>
    public static string? FindPartOpenToOthers(string path) =>
        new[] { path, FileCalls.ResolvePath(path) }.SelectMany(ListParts).FirstOrDefault(IsOpenToOthers);

    private static IEnumerable<string> ListParts(string? path)
    {
        for (; !string.IsNullOrEmpty(path); path = Path.GetDirectoryName(path)) yield return path;
    }

    // In a sticky directory, others can add files but cannot replace root's.
    private static bool IsOpenToOthers(string path)
    {
        if (FileStatus.Read(path) is not { } status) return false;
        var mode = (UnixFileMode)status.Mode;
        var isWritable = mode.HasFlag(UnixFileMode.OtherWrite) || (status.Group != 0 && mode.HasFlag(UnixFileMode.GroupWrite));
        return status.Owner != 0 || (isWritable && !(status.IsDirectory && mode.HasFlag(UnixFileMode.StickyBit)));
    }
}
