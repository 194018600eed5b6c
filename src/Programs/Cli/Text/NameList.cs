namespace Membership.Cli.Text;

/// <summary>Formats a list of names for use in a message.</summary>
internal static class NameList
{
    /// <summary>The maximum number of names listed. The rest are only counted.</summary>
    public const int ListedNamesMax = 6;

    /// <summary>Joins names with spaces and abbreviates a long list, as in <c>n1 n2 and 4 more</c>.</summary>
    public static string Format(IReadOnlyList<string> names) =>
        string.Join(' ', names.Take(ListedNamesMax)) + (names.Count > ListedNamesMax ? $" and {names.Count - ListedNamesMax} more" : "");
}
