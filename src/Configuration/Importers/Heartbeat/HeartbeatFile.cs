using Membership.Text;

namespace Membership.Import.Heartbeat;

/// <summary>A non-empty line of a heartbeat file, split into its first word and the arguments that follow it.</summary>
internal sealed record HeartbeatLine(ImportSourceLine Origin, string Keyword, IReadOnlyList<string> Arguments)
{
    /// <summary>The first argument, or null if the line has no arguments.</summary>
    public string? FirstArgument => Arguments is [var first, ..] ? first : null;
}

/// <summary>
/// Splits heartbeat's ha.cf, haresources and authkeys files into lines and words. Accepts arbitrary bytes without throwing.
/// </summary>
internal static class HeartbeatFile
{
    // No-break spaces appear in text copied from web pages.
    private static readonly char[] Whitespace = [' ', '\t', '\r', '\v', '\f', '\u00a0'];
    private static readonly char[] WhitespaceAndCommas = [.. Whitespace, ','];

    /// <summary>Parses ha.cf, in which words are separated by whitespace or commas.</summary>
    public static IReadOnlyList<HeartbeatLine> ReadDirectives(string file, byte[] bytes) =>
    [
        .. Read(file, bytes, WhitespaceAndCommas, allowsContinuation: false)
            .Select(PreserveStonithCommas)
            .Select(RemoveSeparator)
            .Select(RedactSecrets),
    ];

    /// <summary>Parses haresources, in which a trailing backslash continues a line.</summary>
    public static IReadOnlyList<HeartbeatLine> ReadHaresources(string file, byte[] bytes) =>
        Read(file, bytes, Whitespace, allowsContinuation: true);

    /// <summary>Parses authkeys. The key is removed from each line's display text, so that it never appears in notes.</summary>
    public static IReadOnlyList<HeartbeatLine> ReadAuthkeys(string file, byte[] bytes) =>
    [
        .. Read(file, bytes, Whitespace, allowsContinuation: false)
            .Select(static line => line with { Origin = line.Origin with { Text = $"{line.Keyword} {line.FirstArgument}".TrimEnd() } }),
    ];

    private static List<HeartbeatLine> Read(string file, byte[] bytes, char[] separators, bool allowsContinuation)
    {
        var lines = new List<HeartbeatLine>();
        var texts = TextFileDecoder.Decode(bytes).Split('\n');
        for (var index = 0; index < texts.Length; index++)
        {
            var (number, text) = (index + 1, StripComment(texts[index]));
            while (allowsContinuation && text.EndsWith('\\'))
                text = text[..^1] + (++index < texts.Length ? " " + StripComment(texts[index]) : "");
            var words = text.Split(separators, StringSplitOptions.RemoveEmptyEntries);
            if (words.Length > 0)
                lines.Add(new HeartbeatLine(
                    new ImportSourceLine(file, number, string.Join(' ', text.Split(Whitespace, StringSplitOptions.RemoveEmptyEntries))),
                    words[0], words[1..]));
        }
        return lines;
    }

    /// <summary>Removes the separator from a directive written as <c>deadtime = 10</c> or <c>deadtime: 10</c>.</summary>
    private static HeartbeatLine RemoveSeparator(HeartbeatLine line)
    {
        var separator = line.Keyword.AsSpan().IndexOfAny(':', '=');
        if (separator <= 0)
            return line.Arguments is ["=" or ":", ..] ? line with { Arguments = [.. line.Arguments.Skip(1)] } : line;
        var rest = line.Keyword[(separator + 1)..];
        return line with { Keyword = line.Keyword[..separator], Arguments = rest.Length == 0 ? line.Arguments : [rest, .. line.Arguments] };
    }

    /// <summary>Splits a <c>stonith_host</c> line on whitespace only, because a password or a host list may contain commas.</summary>
    private static HeartbeatLine PreserveStonithCommas(HeartbeatLine line) =>
        line.Origin.Text.Split(' ') is [var word, .. var rest] && word == line.Keyword
            && HeartbeatDirectives.FindClosestDirective(word) == "stonith_host"
            ? line with { Arguments = rest }
            : line;

    /// <summary>
    /// Removes the values from the display text of <c>stonith_host</c> and <c>env</c> lines, because they may be secrets.
    /// </summary>
    private static HeartbeatLine RedactSecrets(HeartbeatLine line) =>
        (HeartbeatDirectives.FindClosestDirective(line.Keyword), line.Arguments) switch
        {
            ("stonith_host", [var user, var type, _, ..]) =>
                line with { Origin = line.Origin with { Text = $"{line.Keyword} {user} {type} ..." } },
            ("env", [var variable, ..]) =>
                line with { Origin = line.Origin with { Text = $"{line.Keyword} {variable.Split('=')[0]}=..." } },
            _ => line,
        };

    private static string StripComment(string line)
    {
        var comment = line.IndexOf('#', StringComparison.Ordinal);
        return (comment < 0 ? line : line[..comment]).Trim(Whitespace);
    }
}
