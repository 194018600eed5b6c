using System.Text;

namespace Membership.Client.Replicas;

/// <summary>Maps a replicated state to its group and its checkpoint, which are both named <c>@state/NAME</c>.</summary>
internal static class ReplicaNames
{
    public const string Prefix = "@state/";
    public const string CachePrefix = "@cache/";
    private const int NameBytesMax = 200;

    /// <summary>Returns the reason that a text cannot name a state, or null.</summary>
    public static string? Check(string name) => Encoding.UTF8.GetByteCount(name) is 0 or > NameBytesMax || name.Any(char.IsControl)
        ? $"the name of a replicated state must have 1 to {NameBytesMax} bytes of UTF-8, without control characters"
        : null;

    public static void Validate(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        if (Check(name) is { } error) throw new ArgumentException(error, nameof(name));
    }

    /// <summary>Whether a group or checkpoint is that of a replicated state or a cache.</summary>
    public static bool IsReserved(string fullName) =>
        fullName.StartsWith(Prefix, StringComparison.Ordinal) || fullName.StartsWith(CachePrefix, StringComparison.Ordinal);

    /// <summary>Returns the name that <c>mbr state</c> has for a group or checkpoint. That of a cache keeps its prefix.</summary>
    public static string GetShortName(string fullName) =>
        fullName.StartsWith(Prefix, StringComparison.Ordinal) ? fullName[Prefix.Length..] : fullName;

    public static string GetFullName(string shortName) =>
        shortName.StartsWith(CachePrefix, StringComparison.Ordinal) ? shortName : Prefix + shortName;

    /// <summary>Returns the subject of a sentence about a state or a cache.</summary>
    public static string GetTitle(string shortName) =>
        shortName.StartsWith(CachePrefix, StringComparison.Ordinal) ? $"Cache {shortName[CachePrefix.Length..]}" : $"State {shortName}";

    /// <summary>Returns the label of a replica's session, by which <c>mbr state</c> finds it among the group's members.</summary>
    public static string GetLabel(ReplicaId id) => $"replica {id}";
}
