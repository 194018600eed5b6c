namespace Membership.Text;

/// <summary>Formats lists of names for use in messages.</summary>
public static class NameListFormatter
{
    /// <summary>The maximum number of names listed. The remaining names are shown as a count.</summary>
    public const int ListedNamesMax = 8;

    /// <summary>Joins names into a phrase such as "n1, n2 and n3".</summary>
    public static string Join(IReadOnlyList<string> names, string conjunction = "and") =>
        names.Count > ListedNamesMax ? $"{string.Join(", ", names.Take(ListedNamesMax))} {conjunction} {names.Count - ListedNamesMax} more"
            : names.Count > 1 ? $"{string.Join(", ", names.SkipLast(1))} {conjunction} {names[^1]}"
            : string.Concat(names);

    /// <summary>Joins two names into one identifier that does not depend on their order.</summary>
    public static string FormatUnorderedPair(string one, string other) =>
        string.CompareOrdinal(one, other) < 0 ? $"{one}-{other}" : $"{other}-{one}";
}
