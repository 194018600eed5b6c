namespace Membership.Keeper.Systemd;

/// <summary>
/// Parses <c>systemctl show</c> output for several units: NAME=VALUE lines, with a blank line between units, in the order requested.
/// </summary>
internal static class UnitProperties
{
    /// <param name="count">
    /// The number of units requested. If the output has a different number, they cannot be matched up, so all results are empty.
    /// </param>
    public static IReadOnlyList<IReadOnlyDictionary<string, string>> Parse(string text, int count)
    {
        var units = text.Trim().Split("\n\n").Select(static block => (IReadOnlyDictionary<string, string>)block.Split('\n')
            .Select(static line => line.Split('=', 2))
            .Where(static parts => parts.Length == 2)
            .DistinctBy(static parts => parts[0])
            .ToDictionary(static parts => parts[0], static parts => parts[1])).ToList();
        return units.Count == count ? units : [.. Enumerable.Repeat(new Dictionary<string, string>(), count)];
    }

    /// <summary>Splits a list of units. systemctl quotes a name that contains a backslash, and doubles the backslash.</summary>
    public static string[] SplitNames(string list) =>
    [
        .. list.Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Select(static name => name is ['"', .. var inner, '"'] ? inner.Replace(@"\\", @"\", StringComparison.Ordinal) : name),
    ];
}
