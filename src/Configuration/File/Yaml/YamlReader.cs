using System.Text;
using System.Text.RegularExpressions;
using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace Membership.Configuration;

/// <summary>
/// Parses bytes into a YAML tree with source locations. Rejects YAML features that a configuration does not need and that an attacker could
/// abuse.
/// </summary>
/// <remarks>
/// Anchors, aliases, tags, directives and multiple documents are not supported. Size, depth and node count are bounded. JSON is accepted as
/// a subset of YAML.
/// </remarks>
public sealed partial class YamlReader
{
    /// <summary>The maximum file size in bytes. A larger file is rejected without parsing.</summary>
    public const int FileBytesMax = 1024 * 1024;

    /// <summary>The maximum nesting depth of maps and lists.</summary>
    public const int DepthMax = 16;

    private readonly ConfigurationErrorList _errors;
    private readonly Parser _parser;

    private YamlReader(string text, ConfigurationErrorList errors)
    {
        _errors = errors;
        _parser = new Parser(new StringReader(text));
    }

    /// <summary>
    /// Reads the bytes of a file. Reads at most one byte more than the size limit, which is enough to reject an oversized file.
    /// </summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    /// <exception cref="UnauthorizedAccessException">Permission to read the file was denied.</exception>
    public static byte[] ReadFile(string file)
    {
        using var stream = File.OpenRead(file);
        var bytes = new byte[Math.Min(stream.CanSeek ? stream.Length : FileBytesMax, FileBytesMax) + 1];
        return bytes[..stream.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false)];
    }

    /// <summary>Parses a file and returns its root node. Reports an error and returns null if the file is invalid.</summary>
    public static YamlNode? Read(ReadOnlySpan<byte> bytes, ConfigurationErrorList errors)
    {
        if (bytes.Length > FileBytesMax)
        {
            errors.Add(new ConfigurationError(
                errors.File, 0, 0, "",
                $"the file has {bytes.Length} bytes, above the limit of {FileBytesMax}. "
                + $"Check that the path points to a configuration file."));
            return null;
        }
        if (!TryDecode(bytes, errors, out var text)) return null;
        if (!HasOnlyAllowedCharacters(text, errors)) return null;
        // JSON may be indented with tabs; column numbers do not change.
        if (text.AsSpan().TrimStart(" \t\r\n").StartsWith("{")) text = text.Replace('\t', ' ');
        else if (!HasNoTabIndentation(text, errors)) return null;
        // Valid YAML that the parser cannot handle.
        else text = CommentIndentationPattern().Replace(text, static indentation => indentation.Value.Replace('\t', ' '));
        var reader = new YamlReader(text, errors);
        try
        {
            return reader.ReadStream();
        }
        catch (YamlException syntaxError)
        {
            var cause = syntaxError.InnerException is YamlException inner ? inner : syntaxError;
            errors.Add(new ConfigurationError(errors.File, (int)cause.Start.Line, (int)cause.Start.Column, "",
                $"invalid YAML: {Printable.Escape(LocationPrefixPattern().Replace(cause.Message, ""), 200)}. "
                + $"Check quotes, brackets and indentation here and on the line above."));
            return null;
        }
        // YamlDotNet throws these for some unclosed brackets and tags.
        catch (Exception parserError) when (parserError is InvalidOperationException or ArgumentException)
        {
            var last = reader._parser.Current?.End ?? Mark.Empty;
            errors.Add(new ConfigurationError(
                errors.File, (int)last.Line, (int)last.Column, "",
                "invalid YAML at or after this position. Check quotes, brackets and indentation here and below."));
            return null;
        }
    }

    private static bool TryDecode(ReadOnlySpan<byte> bytes, ConfigurationErrorList errors, out string text)
    {
        if (bytes.StartsWith(Encoding.UTF8.Preamble)) bytes = bytes[Encoding.UTF8.Preamble.Length..];
        var invalid = System.Text.Unicode.Utf8.IsValid(bytes) ? -1 : FindFirstInvalidUtf8Byte(bytes);
        if (invalid < 0)
        {
            text = Encoding.UTF8.GetString(bytes);
            return true;
        }
        var before = Encoding.UTF8.GetString(bytes[..invalid]);
        var (line, column) = GetLineAndColumn(before, before.Length);
        errors.Add(new ConfigurationError(
            errors.File, line, column, "", $"byte 0x{bytes[invalid]:x2} is not valid UTF-8. Save the file as UTF-8."));
        text = "";
        return false;
    }

    private static int FindFirstInvalidUtf8Byte(ReadOnlySpan<byte> bytes)
    {
        var position = 0;
        while (Rune.DecodeFromUtf8(bytes[position..], out _, out var length) == System.Buffers.OperationStatus.Done) position += length;
        return position;
    }

    private static bool HasOnlyAllowedCharacters(string text, ConfigurationErrorList errors)
    {
        for (var i = 0; i < text.Length; i++)
        {
            var c = text[i];
            if (c is '\n' or '\r' or '\t' || !char.IsControl(c)) continue;
            var (line, column) = GetLineAndColumn(text, i);
            errors.Add(
                new ConfigurationError(errors.File, line, column, "", $"control character U+{(int)c:X4} is not allowed. Delete it."));
            return false;
        }
        return true;
    }

    private static bool HasNoTabIndentation(string text, ConfigurationErrorList errors)
    {
        foreach (Match tab in TabIndentationPattern().Matches(text))
        {
            var (line, column) = GetLineAndColumn(text, tab.Index + tab.Length - 1);
            errors.Add(
                new ConfigurationError(errors.File, line, column, "", "YAML does not allow tabs for indentation. Indent with spaces."));
        }
        return errors.HasNoErrors;
    }

    private static (int Line, int Column) GetLineAndColumn(string text, int index)
    {
        var before = text.AsSpan(0, index);
        return (before.Count('\n') + 1, index - before.LastIndexOf('\n'));
    }

    private YamlNode? ReadStream()
    {
        _parser.Consume<StreamStart>();
        if (!_parser.Accept<DocumentStart>(out _))
        {
            _errors.Add(
                new ConfigurationError(_errors.File, 1, 1, "", "the file is empty. It needs at least cluster, key_file and nodes."));
            return null;
        }
        _parser.Consume<DocumentStart>();
        var root = ReadNode(0);
        if (root is null) return null;
        _parser.Consume<DocumentEnd>();
        if (_parser.Accept<DocumentStart>(out var second))
        {
            _errors.Add(new ConfigurationError(
                _errors.File, (int)second.Start.Line, (int)second.Start.Column, "",
                "a second YAML document starts here, but only one is allowed. Delete the line with ---."));
            return null;
        }
        return root;
    }

    // Returns null after an error that makes the rest of the file unreadable. The parser is not advanced any further.
    private YamlNode? ReadNode(int depth)
    {
        // These messages do not quote the name, because it may be an unquoted password.
        if (_parser.Accept<AnchorAlias>(out var alias))
            return Reject(alias, "an alias (*) is not allowed in a configuration. Replace it with the value, or quote it if it is text.");
        var current = _parser.Consume<NodeEvent>();
        if (!current.Anchor.IsEmpty)
            return Reject(
                current,
                "an anchor (&) is not allowed in a configuration. Repeat the value wherever it is used, or quote it if it is text.");
        if (!current.Tag.IsEmpty && !current.Tag.IsNonSpecific)
            return Reject(current, "a tag (!) is not allowed in a configuration. Delete it, or quote it if it is text.");
        if (depth > DepthMax)
            return Reject(current, $"lists and maps are nested more than {DepthMax} levels deep. Check the indentation and brackets.");
        var (line, column) = ((int)current.Start.Line, (int)current.Start.Column);
        return current switch
        {
            Scalar scalar => new YamlScalar(scalar.Value, scalar.Style is not (ScalarStyle.Plain or ScalarStyle.Any), line, column),
            SequenceStart => ReadList(line, column, depth),
            _ => ReadMap(line, column, depth),
        };
    }

    private YamlNode? Reject(ParsingEvent at, string text)
    {
        _errors.Add(new ConfigurationError(_errors.File, (int)at.Start.Line, (int)at.Start.Column, "", text));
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
                _errors.Add(key, "", $"found {key.Kind} where a key is expected. Use a plain name as the key.");
                return null;
            }
            if (ReadNode(depth + 1) is not { } value) return null;
            entries.Add(new YamlEntry(name, value));
        }
        return new YamlMap(entries, line, column);
    }

    [GeneratedRegex(@"^ *\t(?=[ \t]*[^\s#])", RegexOptions.Multiline)]
    private static partial Regex TabIndentationPattern();

    [GeneratedRegex(@"^ *\t[ \t]*(?=#|\r?$)", RegexOptions.Multiline)]
    private static partial Regex CommentIndentationPattern();

    [GeneratedRegex(@"^\(Line: .*?\) - \(Line: .*?\): |^\(Line: .*?\): |\.$")]
    private static partial Regex LocationPrefixPattern();
}
