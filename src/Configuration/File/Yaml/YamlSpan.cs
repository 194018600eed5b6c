using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace Membership.Configuration;

/// <summary>
/// A YAML value and its character range in the source text, from <paramref name="Start"/> (inclusive) to <paramref name="End"/>
/// (exclusive).
/// </summary>
public abstract record YamlSpan(int Start, int End)
{
    /// <summary>The maximum nesting depth of mappings and lists. No configuration setting nests this deeply.</summary>
    private const int DepthMax = 16;

    /// <summary>Parses a YAML document and returns its root value.</summary>
    /// <exception cref="YamlException">The text is not valid YAML or is nested too deeply.</exception>
    public static YamlSpan Read(string text)
    {
        try
        {
            var parser = new Parser(new StringReader(text));
            parser.Consume<StreamStart>();
            parser.Consume<DocumentStart>();
            return Read(parser, 0);
        }
        // YamlDotNet throws these for some unclosed brackets and some tags.
        catch (Exception parseError) when (parseError is InvalidOperationException or ArgumentException)
        {
            throw new YamlException("brackets or quotes are not closed", parseError);
        }
    }

    /// <summary>A canonical text form of the value, independent of quoting and layout, for comparing values.</summary>
    public abstract string CanonicalForm { get; }

    private static YamlSpan Read(Parser parser, int depth)
    {
        if (depth > DepthMax)
            throw new YamlException($"lists and mappings are nested more than {DepthMax} levels deep");
        var first = parser.Consume<NodeEvent>();   // Throws on a YAML alias, which configurations do not use.
        var start = (int)first.Start.Index;
        switch (first)
        {
            case SequenceStart list:
                List<YamlSpan> items = [];
                while (!parser.Accept<SequenceEnd>(out _))
                    items.Add(Read(parser, depth + 1));
                return new SequenceSpan(
                    items, list.Style == SequenceStyle.Flow, start, ConsumeEnd(parser, list.Style == SequenceStyle.Flow, items, start));
            case MappingStart map:
                List<YamlSpan> parts = [];
                while (!parser.Accept<MappingEnd>(out _))
                    parts.Add(Read(parser, depth + 1));
                return new MappingSpan(
                    [.. parts.Chunk(2).Select(static pair => new MappingSpanEntry(pair[0], pair[1]))], map.Style == MappingStyle.Flow,
                    start,
                    ConsumeEnd(parser, map.Style == MappingStyle.Flow, parts, start));
            default:
                var scalar = (Scalar)first;
                return new ScalarSpan(scalar.Value, scalar.Style, start, (int)scalar.End.Index) { Line = (int)scalar.Start.Line };
        }
    }

    // A block collection has no closing token. The parser reports its end at the next element, after blank lines and comments, so use the
    // end of its last item instead.
    private static int ConsumeEnd(Parser parser, bool isFlow, List<YamlSpan> parts, int start)
    {
        var bracket = (int)parser.Consume<ParsingEvent>().Start.Index;   // The parser reports the closing bracket with End equal to Start.
        return isFlow ? bracket + 1 : parts.Count > 0 ? parts[^1].End : start;
    }
}

/// <summary>A YAML scalar and its source range.</summary>
public sealed record ScalarSpan(string Text, ScalarStyle Style, int Start, int End) : YamlSpan(Start, End)
{
    /// <summary>The 1-based line on which the scalar starts.</summary>
    public int Line { get; init; }

    /// <summary>Other YAML parsers could take the text for a number, so it is written in quotes.</summary>
    public bool NeedsQuotes { get; init; }

    public override string CanonicalForm => $"\"{Text.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";
}

/// <summary>
/// A YAML sequence, in flow style (brackets) if <paramref name="IsFlow"/> is true, otherwise in block style (one dash per item).
/// </summary>
public sealed record SequenceSpan(IReadOnlyList<YamlSpan> Items, bool IsFlow, int Start, int End) : YamlSpan(Start, End)
{
    public override string CanonicalForm => $"[{string.Join(',', Items.Select(static item => item.CanonicalForm))}]";
}

/// <summary>
/// A YAML mapping, in flow style (braces) if <paramref name="IsFlow"/> is true, otherwise in block style (one line per key).
/// </summary>
public sealed record MappingSpan(IReadOnlyList<MappingSpanEntry> Entries, bool IsFlow, int Start, int End) : YamlSpan(Start, End)
{
    public override string CanonicalForm =>
        $"{{{string.Join(',', Entries.Select(static entry => $"{entry.Key.CanonicalForm}:{entry.Value.CanonicalForm}"))}}}";

    /// <summary>Returns the value of a key, or null if the key is absent.</summary>
    public YamlSpan? Find(string key) => Entries.FirstOrDefault(entry => entry.Key is ScalarSpan scalar && scalar.Text == key)?.Value;

    /// <summary>Returns the scalar value of a key, or null if the key is absent or its value is not a scalar.</summary>
    public string? GetScalarText(string key) => (Find(key) as ScalarSpan)?.Text;
}

/// <summary>A key and its value in a YAML mapping.</summary>
public sealed record MappingSpanEntry(YamlSpan Key, YamlSpan Value);
