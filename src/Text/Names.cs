namespace Membership.Text;

/// <summary>Formats lists of names for use in messages.</summary>
public static class Names
{
    /// <summary>The maximum number of names listed. The remaining names are shown as a count.</summary>
    public const int Max = 8;

    /// <summary>Joins names into a phrase such as "n1, n2 and n3".</summary>
    public static string Join(IReadOnlyList<string> names, string conjunction = "and") => names.Count > Max ? $"{string.Join(", ", names.Take(Max))} {conjunction} {names.Count - Max} more"
        : names.Count > 1 ? $"{string.Join(", ", names.SkipLast(1))} {conjunction} {names[^1]}"
        : string.Concat(names);

    /// <summary>Joins two names into one identifier that does not depend on their order.</summary>
    public static string Pair(string one, string other) => string.CompareOrdinal(one, other) < 0 ? $"{one}-{other}" : $"{other}-{one}";
}
