using System.Buffers;
using System.Globalization;
using System.Text;

namespace Membership.Text;

/// <summary>Escapes untrusted text so that it can be printed safely on one line of a terminal or log.</summary>
public static class Printable
{
    private static readonly SearchValues<char> CharactersNeedingQuotes = SearchValues.Create(" ,;:'");

    /// <summary>
    /// Truncates text to <paramref name="max"/> characters and escapes control characters, line breaks and bidirectional formatting
    /// characters.
    /// </summary>
    public static string Escape(string text, int max = 80)
    {
        if (text.Length <= max && !text.AsSpan().ContainsAnyExceptInRange(' ', '~')) return text;
        var safe = new StringBuilder(Math.Min(text.Length, max) + 3);
        foreach (var rune in text.EnumerateRunes())
        {
            if (safe.Length >= max) return safe.Append("...").ToString();
            var category = Rune.GetUnicodeCategory(rune);
            var needsEscape = category is UnicodeCategory.Control or UnicodeCategory.Format or UnicodeCategory.LineSeparator
                or UnicodeCategory.ParagraphSeparator or UnicodeCategory.Surrogate or UnicodeCategory.PrivateUse
                or UnicodeCategory.OtherNotAssigned;
            if (needsEscape) safe.Append(CultureInfo.InvariantCulture, $"\\u{{{rune.Value:x}}}");
            else safe.Append(rune.ToString());
        }
        return safe.ToString();
    }

    /// <summary>
    /// Escapes text like <see cref="Escape"/>, and quotes it if it is empty or contains spaces or separators, so that a message shows where
    /// the value ends. Credentials in URLs are hidden.
    /// </summary>
    public static string Quote(string text)
    {
        var safe = Escape(UrlRedactor.Redact(text));
        return safe.Length == 0 || safe.AsSpan().ContainsAny(CharactersNeedingQuotes) ? $"\"{safe}\"" : safe;
    }

    /// <summary>Returns a name as one argument of a suggested shell command.</summary>
    public static string QuoteForShell(string name) => name.All(static each => char.IsAsciiLetterOrDigit(each) || "@/._-".Contains(each))
        ? name
        : $"'{name.Replace("'", "'\\''", StringComparison.Ordinal)}'";
}
