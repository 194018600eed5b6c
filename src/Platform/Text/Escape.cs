using System.Globalization;
using System.Text;

namespace Membership.Text;

/// <summary>
/// Makes untrusted text safe for a terminal. Characters that could move the cursor, change colours or reorder a line are shown as \xHH or
/// \uHHHH.
/// </summary>
public static class Escape
{
    /// <summary>Escapes all control, format, line-separator, private-use and unassigned characters, and unpaired surrogates.</summary>
    public static string ForTerminal(string text)
    {
        var clean = true;
        foreach (var rune in text.EnumerateRunes())
            clean &= !NeedsEscaping(rune);
        if (clean)
            return text;

        var escaped = new StringBuilder(text.Length + 16);
        foreach (var rune in text.EnumerateRunes())
        {
            if (!NeedsEscaping(rune))
                escaped.Append(rune.ToString());
            else if (rune.Value <= 0xff)
                escaped.Append(CultureInfo.InvariantCulture, $"\\x{rune.Value:x2}");
            else
                escaped.Append(CultureInfo.InvariantCulture, $"\\u{rune.Value:x4}");
        }
        return escaped.ToString();
    }

    // EnumerateRunes returns U+FFFD for an unpaired surrogate.
    private static bool NeedsEscaping(Rune rune) => rune.Value == 0xfffd || Rune.GetUnicodeCategory(rune) is
        UnicodeCategory.Control or UnicodeCategory.Format or UnicodeCategory.LineSeparator or
        UnicodeCategory.ParagraphSeparator or UnicodeCategory.PrivateUse or UnicodeCategory.OtherNotAssigned;
}
