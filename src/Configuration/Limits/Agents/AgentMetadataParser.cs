using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Text;
using System.Xml;
using Membership.Text;

namespace Membership.Settings.Agents;

/// <summary>Parses the XML that an agent prints about itself. It reads no file, and expands no entity that the XML declares.</summary>
public sealed class AgentMetadataParser
{
    /// <summary>The maximum length of the XML in characters. The longest among Debian's agents has 13 KiB.</summary>
    public const int XmlLengthMax = 256 * 1024;

    /// <summary>The problem with output that is something else altogether.</summary>
    internal const string NoMetadata = "prints no metadata";

    /// <summary>Advised times above this are ignored.</summary>
    private static readonly TimeSpan DurationMax = TimeSpan.FromDays(1);

    // Nearly every OCF agent names a DTD, so the declaration is skipped instead of being refused.
    private static readonly XmlReaderSettings SafeXmlSettings = new() { DtdProcessing = DtdProcessing.Ignore, XmlResolver = null };

    private readonly XmlReader _reader;
    private readonly List<AgentParameter> _parameters = [];
    private readonly List<AgentAction> _actions = [];
    private string _summary = "";
    private string _description = "";

    private AgentMetadataParser(XmlReader reader) => _reader = reader;

    /// <summary>Parses an agent's output.</summary>
    /// <param name="text">The agent's standard output.</param>
    /// <param name="metadata">The result, or null on failure.</param>
    /// <param name="problem">On failure, the reason as a predicate that follows the agent's name.</param>
    public static bool TryParse(string text, [NotNullWhen(true)] out AgentMetadata? metadata, out string problem)
    {
        metadata = null;
        problem = text.Length > XmlLengthMax ? $"prints more than {Units.Format((long)XmlLengthMax)}"
            : !text.Contains("<resource-agent", StringComparison.Ordinal) ? NoMetadata
            : text.Contains("<!ENTITY", StringComparison.Ordinal) ? "prints metadata that declares XML entities, which are not allowed"
            : "";
        if (problem.Length > 0) return false;
        try
        {
            using var reader = XmlReader.Create(new StringReader(text.TrimStart()), SafeXmlSettings);
            reader.MoveToContent();
            if (reader.Name == "resource-agent") metadata = new AgentMetadataParser(reader).ReadAgent();
            else problem = NoMetadata;
        }
        catch (XmlException error)
        {
            problem = $"prints metadata that is not valid XML (line {error.LineNumber}, column {error.LinePosition})";
        }

        return metadata is not null;
    }

    private AgentMetadata ReadAgent()
    {
        var isInParameter = false;
        while (_reader.Read())
        {
            if (_reader.Name == "parameter") isInParameter = _reader.NodeType == XmlNodeType.Element && BeginParameter();
            else if (_reader.NodeType != XmlNodeType.Element) continue;
            else if (isInParameter) _parameters[^1] = ReadParameterPart(_parameters[^1]);
            else if (_reader.Name == "action" && GetAttribute("name") is { Length: > 0 } name) _actions.Add(ReadAction(name));
            else if (_reader is { Name: "shortdesc", Depth: 1 }) _summary = ReadText(_summary);
            else if (_reader is { Name: "longdesc", Depth: 1 }) _description = ReadText(_description);
        }

        return new AgentMetadata(_summary, _description, _parameters, _actions);
    }

    /// <summary>Adds the parameter at the reader. Returns whether elements that describe it follow.</summary>
    private bool BeginParameter()
    {
        if (GetAttribute("name") is not { Length: > 0 } name) return false;
        _parameters.Add(new AgentParameter(name)
        {
            IsRequired = GetAttribute("required") is "1" or "true",
            IsUnique = GetAttribute("unique") is "1" or "true" || GetAttribute("unique-group").Length > 0,
            IsDeprecated = GetAttribute("deprecated") is "1" or "true",
            Obsoletes = GetAttribute("obsoletes"),
        });
        return !_reader.IsEmptyElement;
    }

    private AgentParameter ReadParameterPart(AgentParameter parameter) => _reader.Name switch
    {
        "content" => parameter with { Type = _reader.GetAttribute("type") ?? parameter.Type, Default = GetAttribute("default") },
        "option" => parameter with { Options = [.. parameter.Options, GetAttribute("value")] },
        "deprecated" => parameter with { IsDeprecated = true },
        "replaced-with" => parameter with { ReplacedWith = GetAttribute("name") },
        "shortdesc" => parameter with { Summary = ReadText(parameter.Summary) },
        "longdesc" => parameter with { Description = ReadText(parameter.Description) },
        _ => parameter,
    };

    private AgentAction ReadAction(string name) => new(
        name, ParseDuration(GetAttribute("timeout")), ParseDuration(GetAttribute("interval")),
        int.TryParse(GetAttribute("depth"), NumberStyles.None, CultureInfo.InvariantCulture, out var depth) ? depth : 0,
        GetAttribute("role"));

    /// <summary>Reads the text of the element at the reader. An earlier text is kept, unless this one is English.</summary>
    private string ReadText(string earlier)
    {
        if (_reader.IsEmptyElement || (earlier.Length > 0 && GetAttribute("lang") != "en")) return earlier;
        var text = new StringBuilder();
        for (var depth = _reader.Depth; _reader.Read() && _reader.Depth > depth;)
        {
            if (_reader.NodeType is XmlNodeType.Text or XmlNodeType.CDATA) text.Append(_reader.Value);
        }

        return text.ToString().Trim();
    }

    private string GetAttribute(string name) => _reader.GetAttribute(name) ?? "";

    /// <summary>Parses a time as OCF writes it: a number of seconds, or a number with a unit.</summary>
    private static TimeSpan? ParseDuration(string text)
    {
        var unit = text.AsSpan().TrimStart("0123456789");
        if (!int.TryParse(text.AsSpan(0, text.Length - unit.Length), CultureInfo.InvariantCulture, out var number)) return null;
        var milliseconds = number * unit.Trim() switch
        {
            "ms" or "msec" => 1L,
            "" or "s" or "sec" => 1000,
            "m" or "min" => 60_000,
            "h" or "hr" => 3_600_000,
            _ => 0,
        };
        return milliseconds > 0 && milliseconds <= DurationMax.TotalMilliseconds ? TimeSpan.FromMilliseconds(milliseconds) : null;
    }
}
