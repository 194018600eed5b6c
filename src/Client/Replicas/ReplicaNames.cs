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

    /// <summary>Returns the label of a replica's session, by which <c>mbr state</c> finds it among the group's members.</summary>
    public static string GetLabel(ReplicaId id) => $"replica {id}";
}
