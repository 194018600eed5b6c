using System.Globalization;
using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>The names by which a primary knows its secondaries. They contain the identity, so that a rebuilt copy has a new one.</summary>
internal static class ReplicationNames
{
    public const string Prefix = "membership_";

    /// <summary>A secondary that never connects. A primary that waits for it acknowledges nothing.</summary>
    public const string Nobody = $"{Prefix}nobody";

    /// <summary>The wait set of a primary that is not open yet.</summary>
    public static CopyWaitSet Closed { get; } = new([], MayAcknowledgeAlone: false);

    public static string GetSlot(uint node) => string.Create(CultureInfo.InvariantCulture, $"{Prefix}{node}");

    public static string GetApplicationName(CopyReference copy) =>
        string.Create(CultureInfo.InvariantCulture, $"{Prefix}{copy.Node}_{copy.Identity:x}");

    /// <summary>Returns the copy that an application name stands for, or null for any other client.</summary>
    public static CopyReference? Parse(string name) =>
        name.StartsWith(Prefix, StringComparison.Ordinal) && name[Prefix.Length..].Split('_') is [var node, var identity]
        && uint.TryParse(node, CultureInfo.InvariantCulture, out var id)
        && ulong.TryParse(identity, NumberStyles.HexNumber, null, out var value)
            ? new CopyReference(id, value)
            : null;

    /// <summary>Returns the value of <c>synchronous_standby_names</c> under which a commit needs every listed copy.</summary>
    /// <param name="holdsCommits">No commit is acknowledged.</param>
    public static string FormatWaitSet(CopyWaitSet waitSet, bool holdsCommits = false)
    {
        List<string> names = [.. waitSet.Copies.Select(GetApplicationName)];
        if (holdsCommits || waitSet is { Copies.Count: 0, MayAcknowledgeAlone: false }) names.Add(Nobody);
        return names.Count == 0 ? "" : string.Create(CultureInfo.InvariantCulture, $"FIRST {names.Count} ({string.Join(", ", names)})");
    }
}
