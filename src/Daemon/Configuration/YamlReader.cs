using System.Text;
using System.Text.RegularExpressions;
using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace Membership.Daemon.Configuration;

/// <summary>Parses bytes into a YAML tree with source locations. Rejects YAML features that a configuration does not need and that an attacker could abuse.</summary>
/// <remarks>Anchors, aliases, tags, directives and multiple documents are not supported. Size, depth and node count are bounded. JSON is accepted as a subset of YAML.</remarks>
internal sealed partial class YamlReader
{
    /// <summary>The maximum file size in bytes. A larger file is rejected without parsing.</summary>
    public const int FileBytesMax = 1024 * 1024;

    /// <summary>The maximum nesting depth of maps and lists.</summary>
    public const int DepthMax = 16;

    private readonly MistakeList _mistakes;
    private readonly Parser _parser;

    private YamlReader(string text, MistakeList mistakes)
    {
        _mistakes = mistakes;
        _parser = new Parser(new StringReader(text));
    }

    /// <summary>Reads the bytes of a file. Reads at most one byte more than the size limit, which is enough to reject an oversized file.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    /// <exception cref="UnauthorizedAccessException">Permission to read the file was denied.</exception>
    public static byte[] ReadFile(string file)
    {
        using var stream = File.OpenRead(file);
        var bytes = new byte[Math.Min(stream.CanSeek ? stream.Length : FileBytesMax, FileBytesMax) + 1];
        return bytes[..stream.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false)];
    }

    /// <summary>Parses a file and returns its root node. Reports an error and returns null if the file is invalid.</summary>
    public static YamlNode? Read(ReadOnlySpan<byte> bytes, MistakeList mistakes)
    {
        if (bytes.Length > FileBytesMax)
        {
            mistakes.Add(new Mistake(mistakes.File, 0, 0, "", $"the file has {bytes.Length} bytes, above the limit of {FileBytesMax}. Check that the path points to a configuration file."));
            return null;
        }
        if (!TryDecode(bytes, mistakes, out var text)) return null;
        if (!HasOnlyAllowedCharacters(text, mistakes)) return null;
        if (text.AsSpan().TrimStart(" \t\r\n").StartsWith("{")) text = text.Replace('\t', ' ');   // JSON may be indented with tabs; column numbers do not change
        else if (!HasNoTabIndentation(text, mistakes)) return null;
        else text = CommentIndentation().Replace(text, static indentation => indentation.Value.Replace('\t', ' '));   // valid YAML that the parser cannot handle
        var reader = new YamlReader(text, mistakes);
        try
        {
            return reader.ReadStream();
        }
        catch (YamlException broken)
        {
            var what = broken.InnerException is YamlException inner ? inner : broken;
            mistakes.Add(new Mistake(mistakes.File, (int)what.Start.Line, (int)what.Start.Column, "",
                $"invalid YAML: {Printable.Text(PlacePrefix().Replace(what.Message, ""), 200)}. Check quotes, brackets and indentation here and on the line above."));
            return null;
        }
        catch (Exception odd) when (odd is InvalidOperationException or ArgumentException)   // YamlDotNet throws these for some unclosed brackets and tags
        {
            var last = reader._parser.Current?.End ?? Mark.Empty;
            mistakes.Add(new Mistake(mistakes.File, (int)last.Line, (int)last.Column, "", "invalid YAML at or after this position. Check quotes, brackets and indentation here and below."));
            return null;
        }
    }

    private static bool TryDecode(ReadOnlySpan<byte> bytes, MistakeList mistakes, out string text)
    {
        if (bytes.StartsWith(Encoding.UTF8.Preamble)) bytes = bytes[Encoding.UTF8.Preamble.Length..];
        var invalid = System.Text.Unicode.Utf8.IsValid(bytes) ? -1 : FirstInvalid(bytes);
        if (invalid < 0)
        {
            text = Encoding.UTF8.GetString(bytes);
            return true;
        }
        var before = Encoding.UTF8.GetString(bytes[..invalid]);
        var (line, column) = Place(before, before.Length);
        mistakes.Add(new Mistake(mistakes.File, line, column, "", $"byte 0x{bytes[invalid]:x2} is not valid UTF-8. Save the file as UTF-8."));
        text = "";
        return false;
    }

    private static int FirstInvalid(ReadOnlySpan<byte> bytes)
    {
        var position = 0;
        while (Rune.DecodeFromUtf8(bytes[position..], out _, out var length) == System.Buffers.OperationStatus.Done) position += length;
        return position;
    }

    private static bool HasOnlyAllowedCharacters(string text, MistakeList mistakes)
    {
        for (var i = 0; i < text.Length; i++)
        {
            var c = text[i];
            if (c is '\n' or '\r' or '\t' || !char.IsControl(c)) continue;
            var (line, column) = Place(text, i);
            mistakes.Add(new Mistake(mistakes.File, line, column, "", $"control character U+{(int)c:X4} is not allowed. Delete it."));
            return false;
        }
        return true;
    }

    private static bool HasNoTabIndentation(string text, MistakeList mistakes)
    {
        foreach (Match tab in TabIndentation().Matches(text))
        {
            var (line, column) = Place(text, tab.Index + tab.Length - 1);
            mistakes.Add(new Mistake(mistakes.File, line, column, "", "YAML does not allow tabs for indentation. Indent with spaces."));
        }
        return mistakes.IsEmpty;
    }

    private static (int Line, int Column) Place(string text, int index)
    {
        var before = text.AsSpan(0, index);
        return (before.Count('\n') + 1, index - before.LastIndexOf('\n'));
    }

    private YamlNode? ReadStream()
    {
        _parser.Consume<StreamStart>();
        if (!_parser.Accept<DocumentStart>(out _))
        {
            _mistakes.Add(new Mistake(_mistakes.File, 1, 1, "", "the file is empty. It needs at least cluster, key_file and nodes."));
            return null;
        }
        _parser.Consume<DocumentStart>();
        var root = ReadNode(0);
        if (root is null) return null;
        _parser.Consume<DocumentEnd>();
        if (_parser.Accept<DocumentStart>(out var second))
        {
            _mistakes.Add(new Mistake(_mistakes.File, (int)second.Start.Line, (int)second.Start.Column, "", "a second YAML document starts here, but only one is allowed. Delete the line with ---."));
            return null;
        }
        return root;
    }

    // Returns null after an error that makes the rest of the file unreadable. The parser is not advanced any further.
    private YamlNode? ReadNode(int depth)
    {
        if (_parser.Accept<AnchorAlias>(out var alias))
            return Refuse(alias, $"alias *{alias.Value} is not allowed in a configuration. Replace it with the value.");
        var here = _parser.Consume<NodeEvent>();
        if (!here.Anchor.IsEmpty) return Refuse(here, $"anchor &{here.Anchor.Value} is not allowed in a configuration. Repeat the value wherever it is used.");
        if (!here.Tag.IsEmpty && !here.Tag.IsNonSpecific) return Refuse(here, $"tag {Printable.Text(here.Tag.Value, 40)} is not allowed in a configuration. Delete it.");
        if (depth > DepthMax) return Refuse(here, $"lists and maps are nested more than {DepthMax} levels deep. Check the indentation and brackets.");
        var (line, column) = ((int)here.Start.Line, (int)here.Start.Column);
        return here switch
        {
            Scalar scalar => new YamlScalar(scalar.Value, scalar.Style is not (ScalarStyle.Plain or ScalarStyle.Any), line, column),
            SequenceStart => ReadList(line, column, depth),
            _ => ReadMap(line, column, depth),
        };
    }

    private YamlNode? Refuse(ParsingEvent at, string text)
    {
        _mistakes.Add(new Mistake(_mistakes.File, (int)at.Start.Line, (int)at.Start.Column, "", text));
        return null;
    }

    private YamlList? ReadList(int line, int column, int depth)
    {
        List<YamlNode> items = [];
        while (!_parser.TryConsume<SequenceEnd>(out _))
        {
            if (ReadNode(depth + 1) is not { } item) return null;
            items.Add(item);
        }
        return new YamlList(items, line, column);
    }

    private YamlMap? ReadMap(int line, int column, int depth)
    {
        List<YamlEntry> entries = [];
        while (!_parser.TryConsume<MappingEnd>(out _))
        {
            if (ReadNode(depth + 1) is not { } key) return null;
            if (key is not YamlScalar name)
            {
                _mistakes.Add(key, "", $"found {key.Kind} where a key is expected. Use a plain name as the key.");
                return null;
            }
            if (ReadNode(depth + 1) is not { } value) return null;
            entries.Add(new YamlEntry(name, value));
        }
        return new YamlMap(entries, line, column);
    }

    [GeneratedRegex(@"^ *\t(?=[ \t]*[^\s#])", RegexOptions.Multiline)]
    private static partial Regex TabIndentation();

    [GeneratedRegex(@"^ *\t[ \t]*(?=#|\r?$)", RegexOptions.Multiline)]
    private static partial Regex CommentIndentation();

    [GeneratedRegex(@"^\(Line: .*?\) - \(Line: .*?\): |^\(Line: .*?\): |\.$")]
    private static partial Regex PlacePrefix();
}
