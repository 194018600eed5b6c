using System.Globalization;
using System.Text;

namespace Membership.KeeperContract;

/// <summary>
/// Sanitizes text from programs and other nodes for lists, logs and JSON. The result is one line of limited length, without characters that
/// move the cursor or hide text.
/// </summary>
public static class SingleLineText
{
    /// <summary>The maximum length of a reason text in characters.</summary>
    public const int ReasonLengthMax = 1000;

    /// <summary>The maximum length in characters of program output quoted inside a reason text.</summary>
    public const int QuotedOutputLengthMax = 300;

    /// <summary>
    /// Truncates long text with "..." and escapes control characters, line breaks and bidirectional formatting characters as \u{..}.
    /// </summary>
    public static string Sanitize(string text, int max = ReasonLengthMax)
    {
        if (text.Length <= max && text.All(static character => character is >= ' ' and <= '~')) return text;
        var line = new StringBuilder(Math.Min(text.Length, max) + 3);
        foreach (var rune in text.EnumerateRunes())
        {
            if (line.Length >= max) return line.Append("...").ToString();
            if (IsPrintable(rune)) line.Append(rune.ToString());
            else line.Append(CultureInfo.InvariantCulture, $"\\u{{{rune.Value:x}}}");
        }

        return line.ToString();
    }

    private static bool IsPrintable(Rune rune) =>
        Rune.GetUnicodeCategory(rune) is not (UnicodeCategory.Control or UnicodeCategory.Format or UnicodeCategory.LineSeparator
            or UnicodeCategory.ParagraphSeparator or UnicodeCategory.Surrogate or UnicodeCategory.PrivateUse
            or UnicodeCategory.OtherNotAssigned);
}
