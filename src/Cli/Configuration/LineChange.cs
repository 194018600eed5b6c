using System.Globalization;

namespace Membership.Cli.Configuration;

/// <summary>A line that an edit removes or adds.</summary>
/// <param name="Number">The 1-based line number: in the old text for a removed line, in the new text for an added line.</param>
/// <param name="IsNew">True if the line was added, false if it was removed.</param>
/// <param name="Text">The line's text, without the line terminator.</param>
internal sealed record LineChange(int Number, bool IsNew, string Text)
{
    /// <summary>Returns the lines between the common prefix and the common suffix of two texts: first the removed lines, then the added lines.</summary>
    public static IReadOnlyList<LineChange> Of(string before, string after)
    {
        var (old, @new) = (Lines(before), Lines(after));
        var shorter = Math.Min(old.Length, @new.Length);
        var same = 0;
        while (same < shorter && old[same] == @new[same])
            same++;
        var tail = 0;
        while (tail < shorter - same && old[^(tail + 1)] == @new[^(tail + 1)])
            tail++;
        return [.. Between(old, isNew: false), .. Between(@new, isNew: true)];

        IEnumerable<LineChange> Between(string[] lines, bool isNew) => lines[same..^tail].Select((line, index) => new LineChange(same + index + 1, isNew, line));
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Number,4} {(IsNew ? '+' : '-')} {Text}");

    private static string[] Lines(string text) => text.ReplaceLineEndings("\n").TrimEnd('\n').Split('\n');
}
