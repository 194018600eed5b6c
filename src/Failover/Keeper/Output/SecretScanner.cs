using System.Text;
using System.Text.RegularExpressions;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Settings;
using Membership.Text;

namespace Membership.Keeper.Output;

/// <summary>Hides known and recognizable secrets in what programs print. Immutable.</summary>
/// <remarks>
/// This is the second defence, which also keeps secrets from operators and from the logs. The first is <see cref="ConfidentialText"/>.
/// Secrets are searched in the text without its line breaks, because a program or the journal may break a line in the middle of one.
/// </remarks>
/// <param name="secrets">The known secrets. Passwords in URLs and after names such as <c>password=</c> are hidden too.</param>
internal sealed partial class SecretScanner(IEnumerable<string> secrets)
{
    private const string Tab = "    ";

    private readonly string[] _forms = [.. ListPrintedForms(secrets)];

    /// <summary>Returns true if the text contains one of the known secrets.</summary>
    public bool FindsKnownSecret(string text) => _forms.Any(form => text.Contains(form, StringComparison.Ordinal));

    /// <summary>Returns a program's output with the same lines, without colours and secrets.</summary>
    public string HideInOutput(string text) => Hide(ColourPattern().Replace(text, ""), mayBeCut: true);

    /// <summary>Returns a message of the keeper without secrets. The marks around the output that it quotes stay in place.</summary>
    public string HideInMessage(string message)
    {
        // A password that was cut is recognized by the dots that follow it, which stand outside the marks.
        var scanner = new SecretScanner([.. _forms, .. PrintedSecrets.List(ConfidentialText.Reveal(message))]);
        return PiecePattern().Replace(message, piece => scanner.Hide(
            piece.Value, mayBeCut: piece.Index > 0 && message[piece.Index - 1] == ConfidentialText.Begin));
    }

    /// <summary>Returns the last lines of a program's output, printable. They are shortened only after the search.</summary>
    public List<string> GetLastLines(string text) =>
    [
        .. HideInOutput(text).Split('\n').Where(static line => !string.IsNullOrWhiteSpace(line)).TakeLast(KeeperEvent.Output.LinesMax)
            .Select(static line => ProgramOutput.Sanitize(line.TrimEnd().Replace("\t", Tab, StringComparison.Ordinal))),
    ];

    private string Hide(string text, bool mayBeCut)
    {
        var lines = text.Split('\n').Select(static line => line.TrimEnd('\r')).ToList();
        var joined = string.Concat(lines);
        var isSecret = new bool[joined.Length];
        foreach (var form in _forms.Union(ListPrintedForms(PrintedSecrets.List(text))))
        {
            MarkOccurrences(joined, form, isSecret);
            if (mayBeCut) MarkPieces(lines, form, isSecret);
        }

        return string.Join('\n', Replace(lines, isSecret));
    }

    /// <summary>Each secret verbatim, trimmed, shell-quoted in both common styles, escaped for Python or JSON, and URL-encoded.</summary>
    private static IEnumerable<string> ListPrintedForms(IEnumerable<string> secrets) => secrets.SelectMany(static secret =>
    {
        var escaped = secret.Replace("\\", "\\\\", StringComparison.Ordinal);
        return (string[])
        [
            secret,
            secret.Trim(),
            secret.Replace("'", "'\"'\"'", StringComparison.Ordinal),
            secret.Replace("'", "'\\''", StringComparison.Ordinal),
            escaped,
            escaped.Replace("'", "\\'", StringComparison.Ordinal),
            escaped.Replace("\"", "\\\"", StringComparison.Ordinal),
            Uri.EscapeDataString(secret),
        ];
    }).Select(static form => form.ReplaceLineEndings("")).Where(static form => form.Length > 0).Distinct();

    private static void MarkOccurrences(string text, string secret, Span<bool> isSecret)
    {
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

    /// <summary>Matches the text between two marks of <see cref="ConfidentialText"/>.</summary>
    [GeneratedRegex("[^⟦⟧]+")]
    private static partial Regex PiecePattern();
}
