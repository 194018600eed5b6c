namespace Membership.Text;

/// <summary>Finds the closest known name to a mistyped one, for "Did you mean" suggestions.</summary>
public static class SpellingSuggester
{
    /// <summary>The maximum input length. No suggestion is made for longer input.</summary>
    private const int InputLengthMax = 64;

    /// <summary>
    /// Returns the known word with the smallest edit distance (insert, delete, replace, swap neighbours), or null if none is close.
    /// </summary>
    public static string? FindClosest(string word, IEnumerable<string> known)
    {
        if (word.Length is 0 or > InputLengthMax) return null;
        var normalized = Normalize(word);
        var (best, fewest) = ("", int.MaxValue);
        foreach (var candidate in known)
        {
            var edits = EditDistance(normalized, Normalize(candidate));
            if (edits < fewest) (best, fewest) = (candidate, edits);
        }
        return fewest <= Math.Max(1, Math.Max(word.Length, best.Length) / 3) ? best : null;
    }

    private static string Normalize(string word) => word.ToLowerInvariant().Replace('-', '_');

    // Computes the optimal string alignment distance, keeping only three rows of the matrix.
    private static int EditDistance(string a, string b)
    {
        Span<int> twoBack = stackalloc int[b.Length + 1];
        Span<int> oneBack = stackalloc int[b.Length + 1];
        Span<int> row = stackalloc int[b.Length + 1];
        for (var j = 0; j <= b.Length; j++) oneBack[j] = j;
        for (var i = 1; i <= a.Length; i++)
        {
            row[0] = i;
            for (var j = 1; j <= b.Length; j++)
            {
                row[j] = Math.Min(Math.Min(oneBack[j], row[j - 1]) + 1, oneBack[j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1));
                if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) row[j] = Math.Min(row[j], twoBack[j - 2] + 1);
            }
            var oldest = twoBack;
            twoBack = oneBack;
            oneBack = row;
            row = oldest;
        }
        return oneBack[b.Length];
    }
}
