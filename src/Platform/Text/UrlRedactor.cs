using System.Text.RegularExpressions;

namespace Membership.Text;

/// <summary>Hides the credentials of the HTTP and HTTPS URLs in a text: the user information and the query.</summary>
/// <remarks>The text may be JSON or YAML, whose quoting stays intact. If a URL is ambiguous, more of it is hidden.</remarks>
public static partial class UrlRedactor
{
    private const string Placeholder = "(hidden)";

    /// <summary>Characters at the end of a match that belong to the surrounding syntax.</summary>
    private const string ClosingCharacters = ",;'}]\\";

    /// <summary>Returns the text with each credential replaced by <c>(hidden)</c>.</summary>
    public static string Redact(string text) => Redact(text, static _ => Placeholder);

    /// <summary>Returns the text with each credential replaced by the result of <paramref name="replace"/>.</summary>
    public static string Redact(string text, Func<string, string> replace) =>
        text.Contains("http", StringComparison.OrdinalIgnoreCase)
            ? UrlPattern().Replace(text, url => url.Groups["scheme"].Value + RedactAfterScheme(url.Groups["rest"].Value, replace))
            : text;

    private static string RedactAfterScheme(string text, Func<string, string> replace)
    {
        var url = text.AsSpan().TrimEnd(ClosingCharacters).ToString();
        var (at, query) = (url.LastIndexOf('@'), url.IndexOf('?', StringComparison.Ordinal));
        // The password contains a question mark, or the query contains an at sign.
        if (query >= 0 && query < at) return replace(url) + text[url.Length..];
        return (at > 0 ? replace(url[..at]) : "")
            + (query < 0 ? url[Math.Max(at, 0)..] : url[Math.Max(at, 0)..(query + 1)] + replace(url[(query + 1)..]))
            + text[url.Length..];
    }

    /// <summary>
    /// Matches a URL up to the next space or double quote. After "name:" without a port number, spaces count as part of a password. The
    /// slashes may be escaped, as JSON allows.
    /// </summary>
    [GeneratedRegex(
        """(?<scheme>https?:(?:\\?/){2})(?<rest>(?:[^\s"/:@\[]{1,256}:(?!\d+\b)[^"@\n]{0,256}@)?[^\s"]*)""",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex UrlPattern();
}
