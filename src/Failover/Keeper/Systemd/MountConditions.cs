namespace Membership.Keeper.Systemd;

/// <summary>The lines of a drop-in that make systemd skip a service's start while one of its file systems is not mounted.</summary>
/// <remarks>
/// systemd would evaluate <c>ConditionPathIsMountPoint=</c> itself, and hang with a file server. This command reads only the mount table:
/// the one of PID 1, because the unit's sandbox may add mounts of its own.
/// </remarks>
internal static class MountConditions
{
    /// <summary>The properties that <see cref="AreSupported"/> reads.</summary>
    public const string Properties = "RootDirectory,RootImage";

    private const string Heading = "# Needs a mount at ";

    /// <summary>Returns false for a unit with a root of its own, in which the command may not exist.</summary>
    public static bool AreSupported(IReadOnlyDictionary<string, string> unit) =>
        Properties.Split(',').All(property => unit.GetValueOrDefault(property, "").Length == 0);

    /// <summary>Leaves out a path that a line of a unit file cannot hold. Only the cluster's own starts check that one.</summary>
    public static string Format(IEnumerable<string> mountPoints) => string.Concat(
        from path in mountPoints
        where path is ['/', .., not (' ' or '\\')] && !path.Any(char.IsControl)
        select $"{Heading}{path}\nExecCondition=+/bin/grep -qF \" {string.Concat(path.Select(Escape))} \" /proc/1/mounts\n");

    public static IReadOnlyList<string> Parse(string dropIn) =>
        [.. from line in dropIn.Split('\n') where line.StartsWith(Heading, StringComparison.Ordinal) select line[Heading.Length..]];

    /// <summary>Escapes a character as the mount table does, and the result for a quoted argument in a unit file.</summary>
    private static string Escape(char character) => character switch
    {
        ' ' => @"\\040",
        '\\' => @"\\134",
        '"' => "\\\"",
        '%' or '$' => $"{character}{character}",
        _ => $"{character}",
    };
}
