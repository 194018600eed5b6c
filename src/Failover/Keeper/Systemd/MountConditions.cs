namespace Membership.Keeper.Systemd;

/// <summary>The lines of a drop-in that make systemd skip a unit's start while one of its file systems is not mounted.</summary>
/// <remarks>An assertion would fail the start instead, and with it the upgrade of a package that starts its unit on a standby.</remarks>
internal static class MountConditions
{
    private const string Key = "ConditionPathIsMountPoint=";

    /// <summary>Leaves out a path that a line of a unit file cannot hold. Only the cluster's own starts check that one.</summary>
    public static string Format(IEnumerable<string> mountPoints) => string.Concat(
        from path in mountPoints
        where path is ['/', .., not (' ' or '\\')] && !path.Any(char.IsControl)
        select $"{Key}{path.Replace("%", "%%", StringComparison.Ordinal)}\n");

    public static IReadOnlyList<string> Parse(string dropIn) =>
    [
        .. from line in dropIn.Split('\n')
           where line.StartsWith(Key, StringComparison.Ordinal)
           select line[Key.Length..].Replace("%%", "%", StringComparison.Ordinal),
    ];
}
