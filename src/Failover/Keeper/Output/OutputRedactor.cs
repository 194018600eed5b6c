using System.Text;
using System.Text.RegularExpressions;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Settings;

namespace Membership.Keeper.Output;

/// <summary>Turns a program's output into its last lines, printable and without secrets.</summary>
/// <remarks>
/// Secrets are searched before any line is shortened, and in the text without its line breaks, because a program or the journal may break a
/// line in the middle of one.
/// </remarks>
internal static partial class OutputRedactor
{
    private const string Tab = "    ";

    /// <param name="secrets">The known secrets. Passwords in URLs and after names such as <c>password=</c> are hidden too.</param>
    public static List<string> GetLastLines(string text, IEnumerable<string> secrets)
    {
        text = ColourPattern().Replace(text, "");
        var lines = text.Split('\n').Select(static line => line.TrimEnd('\r')).ToList();
        var joined = string.Concat(lines);
        var isSecret = new bool[joined.Length];
        foreach (var form in secrets.Concat(PrintedSecrets.List(text)).Distinct().SelectMany(SecretMask.GetPrintedForms).Distinct())
        {
            var unbroken = form.ReplaceLineEndings("");
            MarkOccurrences(joined, unbroken, isSecret);
            MarkPieces(lines, unbroken, isSecret);
        }

        return
        [
            .. Replace(lines, isSecret).Where(static line => !string.IsNullOrWhiteSpace(line)).TakeLast(KeeperEvent.Output.LinesMax)
                .Select(static line => ProgramOutput.Quote(line.TrimEnd().Replace("\t", Tab, StringComparison.Ordinal))),
        ];
    }

    private static void MarkOccurrences(string text, string secret, Span<bool> isSecret)
    {
        if (secret.Length == 0) return;
        for (var from = 0; text.IndexOf(secret, from, StringComparison.Ordinal) is >= 0 and var at; from = at + 1)
            isSecret.Slice(at, secret.Length).Fill(true);
    }

    /// <summary>Marks the beginning of a secret at the end of a line, and its end at the beginning. The rest may have been lost.</summary>
    private static void MarkPieces(List<string> lines, ReadOnlySpan<char> secret, Span<bool> isSecret)
    {
        foreach (var line in lines)
        {
            for (var length = Math.Min(line.Length, secret.Length); length >= RepeatedSecrets.LengthMin; length--)
            {
                if (line.AsSpan().EndsWith(secret[..length])) isSecret.Slice(line.Length - length, length).Fill(true);
                if (line.AsSpan().StartsWith(secret[^length..])) isSecret[..length].Fill(true);
            }

            isSecret = isSecret[line.Length..];
        }
    }

    private static IEnumerable<string> Replace(List<string> lines, bool[] isSecret)
    {
        var start = 0;
        foreach (var line in lines)
        {
            var shown = new StringBuilder();
            for (var index = 0; index < line.Length; index++)
            {
                if (!isSecret[start + index]) shown.Append(line[index]);
                else if (index == 0 || !isSecret[start + index - 1]) shown.Append(InlineSecrets.Placeholder);
            }

            start += line.Length;
            yield return shown.ToString();
        }
    }

    [GeneratedRegex(@"\e\[[0-9;]*m")]
    private static partial Regex ColourPattern();
}
