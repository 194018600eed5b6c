using System.Globalization;

namespace Membership.Changes;

/// <summary>A line that an edit removes or adds.</summary>
/// <param name="Number">The 1-based line number: in the old text for a removed line, in the new text for an added line.</param>
/// <param name="IsAdded">True if the line was added, false if it was removed.</param>
/// <param name="Text">The line's text, without the line terminator.</param>
public sealed record LineChange(int Number, bool IsAdded, string Text)
{
    /// <summary>Bounds the time and memory of <see cref="DiffMinimal"/>. Larger changes are listed as one block.</summary>
    private const long LinePairsMax = 25_000_000;

    /// <summary>
    /// Returns the lines between the common prefix and the common suffix of two texts: first the removed lines, then the added lines.
    /// </summary>
    public static IReadOnlyList<LineChange> Diff(string before, string after) => DiffLines(SplitLines(before), SplitLines(after));

    /// <summary>Like <see cref="Diff"/>, but omits the unchanged lines between changes (the longest common subsequence).</summary>
    public static IReadOnlyList<LineChange> DiffMinimal(string before, string after)
    {
        var block = DiffLines(before.TrimEnd('\n').Split('\n'), after.TrimEnd('\n').Split('\n'));
        var (removed, added) = (block.Where(static line => !line.IsAdded).ToList(), block.Where(static line => line.IsAdded).ToList());
        if ((long)removed.Count * added.Count > LinePairsMax) return block;

        // common[i][j] is the number of lines that removed[i..] and added[j..] have in common.
        var common = Enumerable.Range(0, removed.Count + 1).Select(_ => new int[added.Count + 1]).ToArray();
        for (var i = removed.Count - 1; i >= 0; i--)
            for (var j = added.Count - 1; j >= 0; j--)
                common[i][j] = removed[i].Text == added[j].Text ? common[i + 1][j + 1] + 1 : Math.Max(common[i + 1][j], common[i][j + 1]);

        List<LineChange> changes = [];
        var (left, right) = (0, 0);
        while (left < removed.Count && right < added.Count)
        {
            if (removed[left].Text == added[right].Text) (left, right) = (left + 1, right + 1);
            else changes.Add(common[left + 1][right] >= common[left][right + 1] ? removed[left++] : added[right++]);
        }

        return [.. changes, .. removed[left..], .. added[right..]];
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Number,4} {(IsAdded ? '+' : '-')} {Text}");

    private static List<LineChange> DiffLines(string[] old, string[] @new)
    {
        var shorter = Math.Min(old.Length, @new.Length);
        var prefixLength = 0;
        while (prefixLength < shorter && old[prefixLength] == @new[prefixLength])
            prefixLength++;
        var suffixLength = 0;
        while (suffixLength < shorter - prefixLength && old[^(suffixLength + 1)] == @new[^(suffixLength + 1)])
            suffixLength++;
        return [.. Between(old, isNew: false), .. Between(@new, isNew: true)];

        IEnumerable<LineChange> Between(string[] lines, bool isNew) =>
            lines[prefixLength..^suffixLength].Select((line, index) => new LineChange(prefixLength + index + 1, isNew, line));
    }

    private static string[] SplitLines(string text) => text.ReplaceLineEndings("\n").TrimEnd('\n').Split('\n');
}
