using System.Globalization;

namespace Membership.Cli.Configuration;

/// <summary>A line that an edit removes or adds.</summary>
/// <param name="Number">The 1-based line number: in the old text for a removed line, in the new text for an added line.</param>
/// <param name="IsAdded">True if the line was added, false if it was removed.</param>
/// <param name="Text">The line's text, without the line terminator.</param>
internal sealed record LineChange(int Number, bool IsAdded, string Text)
{
    /// <summary>
    /// Returns the lines between the common prefix and the common suffix of two texts: first the removed lines, then the added lines.
    /// </summary>
    public static IReadOnlyList<LineChange> Diff(string before, string after)
    {
        var (old, @new) = (SplitLines(before), SplitLines(after));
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

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Number,4} {(IsAdded ? '+' : '-')} {Text}");

    private static string[] SplitLines(string text) => text.ReplaceLineEndings("\n").TrimEnd('\n').Split('\n');
}
