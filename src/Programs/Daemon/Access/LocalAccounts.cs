using System.Globalization;

namespace Membership.Daemon.Access;

/// <summary>The local users and groups from <c>/etc/passwd</c> and <c>/etc/group</c>.</summary>
/// <remarks>Accounts from a directory service are not in these files and must be configured by numeric id.</remarks>
internal sealed class LocalAccounts
{
    private readonly Dictionary<string, uint> _userIdsByName = new(StringComparer.Ordinal);
    private readonly Dictionary<uint, string> _userNamesById = [];
    private readonly Dictionary<string, uint> _groupIdsByName = new(StringComparer.Ordinal);

    /// <param name="passwd">Lines of passwd(5).</param>
    /// <param name="group">Lines of group(5).</param>
    public LocalAccounts(IEnumerable<string> passwd, IEnumerable<string> group)
    {
        foreach (var (name, id) in passwd.Select(ParseEntry).OfType<(string, uint)>())
        {
            _userIdsByName.TryAdd(name, id);
            _userNamesById.TryAdd(id, name);
        }
        foreach (var (name, id) in group.Select(ParseEntry).OfType<(string, uint)>()) _groupIdsByName.TryAdd(name, id);
    }

    /// <summary>Reads the local account files. An unreadable file is treated as empty.</summary>
    public static LocalAccounts Read() => new(ReadLinesOrEmpty("/etc/passwd"), ReadLinesOrEmpty("/etc/group"));

    /// <summary>Resolves a user name or numeric id to a uid. Returns null for an unknown name.</summary>
    public uint? FindUserId(string text) => ParseId(text) ?? (_userIdsByName.TryGetValue(text, out var id) ? id : null);

    /// <summary>Resolves a group name or numeric id to a gid. Returns null for an unknown name.</summary>
    public uint? FindGroupId(string text) => ParseId(text) ?? (_groupIdsByName.TryGetValue(text, out var id) ? id : null);

    /// <summary>Returns the user name for a uid, or the uid as text if it has no name.</summary>
    public string GetUserName(uint user) => _userNamesById.GetValueOrDefault(user) ?? user.ToString(CultureInfo.InvariantCulture);

    // The line format is name:password:id:...
    private static (string Name, uint Id)? ParseEntry(string line)
    {
        var fields = line.Split(':');
        return fields.Length >= 3 && fields[0].Length > 0 && ParseId(fields[2]) is { } id ? (fields[0], id) : null;
    }

    private static uint? ParseId(string text) =>
        uint.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;

    private static string[] ReadLinesOrEmpty(string file)
    {
        try
        {
            return File.ReadAllLines(file);
        }
        catch (Exception missing) when (missing is IOException or UnauthorizedAccessException)
        {
            return [];   // no name resolves then, and a warning is logged for each affected grant
        }
    }
}
