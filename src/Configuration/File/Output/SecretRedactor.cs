using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Membership.Failover;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Hides the secrets that stand in a configuration itself. All output of a file or its settings passes through it.</summary>
/// <remarks><see cref="InlineSecrets"/> defines what looks like a secret.</remarks>
public static partial class SecretRedactor
{
    private const string Placeholder = InlineSecrets.Placeholder;

    /// <summary>A shorter value would also match ordinary words of a message.</summary>
    private const int QuotedLengthMin = 4;

    /// <summary>Messages shorten the values that they quote to this length.</summary>
    private const int QuotedLengthMax = 80;

    private static readonly JsonSerializerOptions CompactJson = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Returns a copy of the resource for display.</summary>
    public static ResourceSpec Redact(ResourceSpec resource) => resource with
    {
        Settings = RedactText(resource.Settings, static _ => Placeholder),
        Parameters = resource.Parameters is { } parameters ? RedactText(parameters, static _ => Placeholder) : null,
        Probes = [.. resource.Probes.Select(RedactProbe)],
    };

    /// <summary>The text of a probe may encode the spaces by which a password is recognized.</summary>
    private static string RedactProbe(string text) =>
        string.Join(' ', ResourceProbe.Parse(text).Command) is var words && InlineSecrets.Redact(words) is var shown && shown != words
            ? shown : text;

    /// <summary>Replaces each secret in a resource's settings, or in any other text, by the result of a function.</summary>
    public static string RedactText(string text, Func<string, string> replace)
    {
        if (ParseObject(text) is not { } settings) return RedactValue(text, isSecret: false, replace);
        var changes = ListValues(settings, "", isSecret: false)
            .Select(each => (each.Node, Text: RedactValue($"{each.Node}", each.IsSecret, replace)))
            .Where(static each => each.Text != $"{each.Node}")
            .ToList();
        foreach (var (node, shown) in changes)
        {
            if (node.Parent is JsonArray list) list[node.GetElementIndex()] = shown;
            else if (node.Parent is JsonObject map) map[node.GetPropertyName()] = shown;
        }

        return changes.Count == 0 ? text : settings.ToJsonString(CompactJson);
    }

    /// <summary>Returns a file with the same number of lines, or null if it is not YAML, in which case no line is safe.</summary>
    public static string? RedactFile(string text)
    {
        if (FileSecrets.Classify(text) is not { } scalars) return null;
        var result = new StringBuilder();
        var (at, previous) = (0, "");
        foreach (var (span, isSecret) in scalars.Where(static each => each.Span.End > each.Span.Start))
        {
            var source = text[span.Start..span.End];
            var shown = RedactValue(span.Text, isSecret, static _ => Placeholder);
            result.Append(RedactGap(text[at..span.Start], previous)).Append(
                shown == span.Text ? source
                : shown != Placeholder && source.Contains(span.Text) ? source.Replace(span.Text, shown)
                : HideLines(source));
            (at, previous) = (span.End, span.Text);
        }

        return result.Append(RedactGap(text[at..], previous)).ToString();
    }

    /// <summary>Returns one value of a file as it may be shown.</summary>
    internal static string RedactValue(string value, bool isSecret) => RedactValue(value, isSecret, static _ => Placeholder);

    /// <summary>Hides what can be recognized without the structure of a file, so that a syntax error can still be found.</summary>
    public static IEnumerable<string> RedactLines(IEnumerable<string> lines)
    {
        var (followsOption, secretIndentation) = (false, int.MaxValue);
        foreach (var line in lines)
        {
            var content = line.TrimStart(' ', '\t', '#');
            var indentation = line.Length - content.Length;
            var isContinuation = indentation > secretIndentation;
            var shown = isContinuation || followsOption ? Placeholder : InlineSecrets.Redact(content);
            yield return content.Length == 0 ? line : line[..indentation] + shown;
            if (content.Length == 0 || isContinuation) continue;
            followsOption = InlineSecrets.IsSecretOption(line.Split(' ')[^1].Trim('"', '\'', ',', '['));
            secretIndentation = shown == Placeholder ? indentation : int.MaxValue;
        }
    }

    /// <summary>Finds the first value that was copied from redacted output, and therefore lacks its password.</summary>
    public static ConfigurationWarning? FindPlaceholder(string file, ReadOnlySpan<byte> content) =>
        content.IndexOf(Encoding.UTF8.GetBytes(Placeholder)) >= 0
        && FileSecrets.Classify(Decode(content))?.Find(static each => each.Span.Text.Contains(Placeholder)).Span is { } span
            ? new ConfigurationWarning(
                WarningKind.LiteralSecret, file, span.Line, 1, "",
                $"this line contains {Placeholder}, which mbr prints in place of a password. Write the password again. "
                + "To change a file, use the file itself or mbr config edit, not the output of mbr config show.")
            : null;

    /// <summary>Returns true if a secret of one file has another value in the next, which their redacted texts would not show.</summary>
    public static bool ReplacesSecret(string before, string after)
    {
        var (old, next) = (List(before), List(after));
        return !old.IsSubsetOf(next) && !next.IsSubsetOf(old);

        static HashSet<string> List(string file) => [.. ListSecrets(FileSecrets.Classify(file) ?? []).Select(static each => each.Text)];
    }

    /// <summary>Replaces the content of every line, and keeps the indentation.</summary>
    public static string HideLines(string text) => LineContentPattern().Replace(text, Placeholder);

    /// <summary>Hides the file's secrets where a message quotes them, in full or shortened.</summary>
    public static string RedactMessage(string message, string file) =>
        RedactQuotations(message, ListSecrets(FileSecrets.Classify(file) ?? []));

    /// <summary>Hides the secrets that the errors and warnings quote from their own lines of the file.</summary>
    internal static ConfigurationResult RedactMessages(ConfigurationResult result, YamlNode? file)
    {
        if (file is null || !result.Errors.Concat(result.Warnings).Any(static each => each.Path.Length > 0)) return result;
        var secrets = ListSecrets(FileSecrets.Classify(file)).ToLookup(static each => each.Line);
        return result with { Errors = [.. result.Errors.Select(Redact)], Warnings = [.. result.Warnings.Select(Redact)] };

        T Redact<T>(T error) where T : ConfigurationError => error with { Text = RedactQuotations(error.Text, secrets[error.Line]) };
    }

    private static string Decode(ReadOnlySpan<byte> file) => Encoding.UTF8.GetString(file).TrimStart('\uFEFF').Replace('\t', ' ');

    private static IEnumerable<ScalarSpan> ListSecrets(IEnumerable<(ScalarSpan Span, bool IsSecret)> scalars) =>
        from scalar in scalars
        where scalar.Span.Text.Length >= QuotedLengthMin
        where scalar.IsSecret || InlineSecrets.Redact(scalar.Span.Text) != scalar.Span.Text
        select scalar.Span;

    private static string RedactQuotations(string message, IEnumerable<ScalarSpan> secrets)
    {
        var quotable =
            from secret in secrets
            from line in secret.Text.Split('\n')
            where line.Length >= QuotedLengthMin
            from text in (string[])[line, line[..Math.Min(line.Length, QuotedLengthMax)], Printable.Escape(line, int.MaxValue)]
            orderby text.Length descending
            select text;
        return quotable.Aggregate(message, static (rest, secret) => rest.Replace(secret, Placeholder, StringComparison.Ordinal));
    }

    /// <summary>Replaces the credentials of HTTP URLs, or the whole value if it is a secret or contains another one.</summary>
    private static string RedactValue(string value, bool isSecret, Func<string, string> replace) =>
        SecretReferences.IsWhole(value) ? value
        : isSecret || InlineSecrets.ContainsSecret(UrlRedactor.Redact(value)) ? replace(value)
        : UrlRedactor.Redact(value, replace);

    /// <summary>Redacts the text between two values: comments, and whatever follows the first YAML document.</summary>
    /// <param name="previous">The key or value before the gap. YAML reads an unquoted password that starts with # as a comment.</param>
    private static string RedactGap(string text, string previous)
    {
        if (InlineSecrets.IsSecretName(previous)) text = CommentAsValuePattern().Replace(text, $" {Placeholder}");
        var start = text.AsSpan().IndexOfAny('#', '\n');
        return start < 0 ? text : text[..start] + string.Join('\n', RedactGapLines(text[start..].Split('\n')));
    }

    /// <summary>Lines without a word are the file's own punctuation, which a preceding comment must not hide.</summary>
    private static IEnumerable<string> RedactGapLines(string[] lines) =>
        lines.Zip(RedactLines(lines), static (line, shown) => line.Any(char.IsLetterOrDigit) ? shown : line);

    private static JsonObject? ParseObject(string text)
    {
        try
        {
            return text is ['{', ..] ? JsonNode.Parse(text) as JsonObject : null;
        }
        catch (JsonException)
        {
            return null;   // It is then treated as plain text.
        }
    }

    private static IEnumerable<(JsonNode Node, bool IsSecret)> ListValues(JsonNode? node, string key, bool isSecret) => node switch
    {
        JsonObject map => map.SelectMany(entry => ListValues(entry.Value, entry.Key, FileSecrets.NamesSecret(key, entry.Key))),
        JsonArray list => list.SelectMany((item, index) =>
            ListValues(item, key, index > 0 && InlineSecrets.IsSecretOption(list[index - 1]?.ToString()))),
        null => [],
        _ => [(node, isSecret)],
    };

    [GeneratedRegex(@"\S.*")]
    private static partial Regex LineContentPattern();

    [GeneratedRegex(@"(?<=\A: +#)\S.*")]
    private static partial Regex CommentAsValuePattern();
}
