using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace Membership.Cli.Configuration;

/// <summary>A YAML value and its character range in the source text, from <paramref name="Start"/> (inclusive) to <paramref name="End"/> (exclusive).</summary>
internal abstract record YamlPart(int Start, int End)
{
    /// <summary>The maximum nesting depth of mappings and lists. No configuration setting nests this deeply.</summary>
    private const int DepthMax = 16;

    /// <summary>Parses a YAML document and returns its root value.</summary>
    /// <exception cref="YamlException">The text is not valid YAML or is nested too deeply.</exception>
    public static YamlPart Read(string text)
    {
        try
        {
            var parser = new Parser(new StringReader(text));
            parser.Consume<StreamStart>();
            parser.Consume<DocumentStart>();
            return Read(parser, 0);
        }
        catch (Exception odd) when (odd is InvalidOperationException or ArgumentException)   // YamlDotNet throws these for some unclosed brackets and some tags.
        {
            throw new YamlException("brackets or quotes are not closed", odd);
        }
    }

    /// <summary>A canonical text form of the value, independent of quoting and layout, for comparing values.</summary>
    public abstract string Meaning { get; }

    private static YamlPart Read(Parser parser, int depth)
    {
        if (depth > DepthMax)
            throw new YamlException($"lists and mappings are nested more than {DepthMax} levels deep");
        var first = parser.Consume<NodeEvent>();   // Throws on a YAML alias, which configurations do not use.
        var start = (int)first.Start.Index;
        switch (first)
        {
            case SequenceStart list:
                List<YamlPart> items = [];
                while (!parser.Accept<SequenceEnd>(out _))
                    items.Add(Read(parser, depth + 1));
                return new WrittenList(items, list.Style == SequenceStyle.Flow, start, EndOf(parser, list.Style == SequenceStyle.Flow, items, start));
            case MappingStart map:
                List<YamlPart> parts = [];
                while (!parser.Accept<MappingEnd>(out _))
                    parts.Add(Read(parser, depth + 1));
                return new WrittenMap([.. parts.Chunk(2).Select(static pair => new WrittenEntry(pair[0], pair[1]))], map.Style == MappingStyle.Flow, start,
                    EndOf(parser, map.Style == MappingStyle.Flow, parts, start));
            default:
                var word = (Scalar)first;
                return new YamlWord(word.Value, word.Style, start, (int)word.End.Index);
        }
    }

    // A block collection has no closing token. The parser reports its end at the next element, after blank lines and comments, so use the end of its last item instead.
    private static int EndOf(Parser parser, bool isFlow, List<YamlPart> parts, int start)
    {
        var bracket = (int)parser.Consume<ParsingEvent>().Start.Index;   // The parser reports the closing bracket with End equal to Start.
        return isFlow ? bracket + 1 : parts.Count > 0 ? parts[^1].End : start;
    }
}

/// <summary>A YAML scalar and its source range.</summary>
internal sealed record YamlWord(string Text, ScalarStyle Style, int Start, int End) : YamlPart(Start, End)
{
    public override string Meaning => $"\"{Text.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";
}

/// <summary>A YAML sequence, in flow style (brackets) if <paramref name="IsFlow"/> is true, otherwise in block style (one dash per item).</summary>
internal sealed record WrittenList(IReadOnlyList<YamlPart> Items, bool IsFlow, int Start, int End) : YamlPart(Start, End)
{
    public override string Meaning => $"[{string.Join(',', Items.Select(static item => item.Meaning))}]";
}

/// <summary>A YAML mapping, in flow style (braces) if <paramref name="IsFlow"/> is true, otherwise in block style (one line per key).</summary>
internal sealed record WrittenMap(IReadOnlyList<WrittenEntry> Entries, bool IsFlow, int Start, int End) : YamlPart(Start, End)
{
    public override string Meaning => $"{{{string.Join(',', Entries.Select(static entry => $"{entry.Key.Meaning}:{entry.Value.Meaning}"))}}}";

    /// <summary>Returns the value of a key, or null if the key is absent.</summary>
    public YamlPart? Find(string key) => Entries.FirstOrDefault(entry => entry.Key is YamlWord word && word.Text == key)?.Value;

    /// <summary>Returns the scalar value of a key, or null if the key is absent or its value is not a scalar.</summary>
    public string? Text(string key) => (Find(key) as YamlWord)?.Text;
}

/// <summary>A key and its value in a YAML mapping.</summary>
internal sealed record WrittenEntry(YamlPart Key, YamlPart Value);
