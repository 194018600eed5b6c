using System.Text;
using System.Text.RegularExpressions;
using Membership.Settings;
using YamlDotNet.Core;

namespace Membership.Cli.Configuration;

/// <summary>Hides the secrets that stand in a configuration file itself.</summary>
internal static partial class ConfigurationRedactor
{
    private const string Placeholder = InlineSecrets.Placeholder;

    /// <summary>A shorter value would also match ordinary words of a message.</summary>
    private const int QuotedLengthMin = 4;

    /// <summary>The daemon shortens the values in its messages to this length.</summary>
    private const int QuotedLengthMax = 80;

    /// <summary>Returns the changed lines without their secrets. A line in which only a secret changed is still listed.</summary>
    /// <remarks>Lines must end with LF.</remarks>
    public static IReadOnlyList<LineChange> Diff(string before, string after)
    {
        var (oldLines, newLines) = (Redact(before).Split('\n'), Redact(after).Split('\n'));
        return
        [
            .. LineChange.DiffMinimal(before, after)
                .Select(line => line with { Text = (line.IsAdded ? newLines : oldLines)[line.Number - 1] }),
        ];
    }

    /// <summary>Hides the file's secrets where a message quotes them, in full or shortened.</summary>
    public static string RedactMessage(string message, string file)
    {
        var quotable =
            from scalar in ReadScalars(file) ?? []
            where scalar.IsSecret
            from line in scalar.Span.Text.Split('\n')
            where line.Length >= QuotedLengthMin
            from text in (string[])[line, line[..Math.Min(line.Length, QuotedLengthMax)]]
            orderby text.Length descending
            select text;
        return quotable.Aggregate(message, static (rest, secret) => rest.Replace(secret, Placeholder, StringComparison.Ordinal));
    }

    /// <summary>Returns the text with the same number of lines. A text that is not YAML is hidden entirely.</summary>
    private static string Redact(string text)
    {
        if (ReadScalars(text) is not { } scalars) return HideLines(text);
        var result = new StringBuilder();
        var at = 0;
        foreach (var (span, isSecret) in scalars.Where(static each => each.Span.End > each.Span.Start))
        {
            var source = text[span.Start..span.End];
            result.Append(RedactComments(text[at..span.Start])).Append(isSecret ? HideLines(source) : source);
            at = span.End;
        }

        return result.Append(RedactComments(text[at..])).ToString();
    }

    private static string HideLines(string text) => LineContentPattern().Replace(text, Placeholder);

    private static string RedactComments(string text) =>
        CommentPattern().Replace(text, static comment => ContainsSecret(comment.Value) ? $"# {Placeholder}" : comment.Value);

    private static List<(ScalarSpan Span, bool IsSecret)>? ReadScalars(string text)
    {
        try
        {
            return [.. Classify(YamlSpan.Read(text), "", isSecret: false)];
        }
        catch (YamlException)
        {
            return null;
        }
    }

    private static IEnumerable<(ScalarSpan Span, bool IsSecret)> Classify(YamlSpan value, string key, bool isSecret) => value switch
    {
        MappingSpan map => map.Entries.SelectMany(entry =>
        {
            var name = (entry.Key as ScalarSpan)?.Text ?? "";
            // timing.token is a duration, and secret_files maps the names of secrets to paths.
            var holdsSecret = isSecret || (key is not ("timing" or "secret_files") && InlineSecrets.IsSecretName(name));
            return Classify(entry.Key, key, isSecret).Concat(Classify(entry.Value, name, holdsSecret));
        }),
        SequenceSpan list => list.Items.SelectMany((item, index) =>
            Classify(item, key, isSecret || (index > 0 && InlineSecrets.IsSecretOption((list.Items[index - 1] as ScalarSpan)?.Text)))),
        _ => [((ScalarSpan)value, isSecret || ContainsSecret(((ScalarSpan)value).Text))],
    };

    private static bool ContainsSecret(string text) => InlineSecrets.Redact(text) != text;

    [GeneratedRegex(@"\S.*")]
    private static partial Regex LineContentPattern();

    [GeneratedRegex("#.*")]
    private static partial Regex CommentPattern();
}
