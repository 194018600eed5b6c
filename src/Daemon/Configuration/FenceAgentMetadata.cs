using System.Xml;
using Membership.Settings;

namespace Membership.Daemon.Configuration;

/// <summary>A parameter of a fence agent.</summary>
/// <param name="Name">The name under which the agent reads the parameter.</param>
/// <param name="IsRequired">True if the agent cannot run without the parameter.</param>
/// <param name="DeprecatedName">The deprecated name of the same parameter; empty if there is none.</param>
/// <param name="Default">The value that the agent uses when the parameter is not set; empty if there is none.</param>
internal sealed record FenceAgentParameter(string Name, bool IsRequired, string DeprecatedName, string Default = "");

/// <summary>The metadata that a fence agent reports about itself.</summary>
/// <param name="Parameters">All parameters, including deprecated aliases.</param>
/// <param name="Actions">The actions that the agent supports.</param>
internal sealed record FenceAgentMetadata(IReadOnlyList<FenceAgentParameter> Parameters, IReadOnlyList<string> Actions)
{
    /// <summary>The maximum length of the metadata XML. The longest among Debian's agents is 13 KiB.</summary>
    public const int XmlLengthMax = 256 * 1024;

    private static readonly XmlReaderSettings SafeXmlSettings =
        new() { DtdProcessing = DtdProcessing.Prohibit, XmlResolver = null, MaxCharactersInDocument = XmlLengthMax };

    /// <summary>
    /// Finds a parameter by name, treating dashes and underscores as equal. Returns null if the agent has no such parameter.
    /// </summary>
    public FenceAgentParameter? FindParameter(string name) =>
        Parameters.FirstOrDefault(parameter => FenceAgents.IsSameParameter(parameter.Name, name));

    /// <summary>
    /// Parses the XML that an agent prints for the <c>metadata</c> action. Returns null if the text is not valid agent metadata.
    /// </summary>
    public static FenceAgentMetadata? Parse(string text)
    {
        List<FenceAgentParameter> parameters = [];
        List<string> actions = [];
        try
        {
            using var reader = XmlReader.Create(new StringReader(text), SafeXmlSettings);
            reader.MoveToContent();
            if (reader.Name != "resource-agent") return null;
            while (reader.Read())
            {
                if (reader.NodeType != XmlNodeType.Element) continue;
                if (reader.Name == "content" && parameters.Count > 0)
                    parameters[^1] = parameters[^1] with { Default = reader.GetAttribute("default") ?? "" };
                if (reader.GetAttribute("name") is not { Length: > 0 } name) continue;
                // A deprecated name has its own entry, which is marked as required like its replacement. Only the replacement counts as
                // required.
                if (reader.Name == "parameter")
                    parameters.Add(new FenceAgentParameter(
                        name, reader.GetAttribute("required") == "1" && reader.GetAttribute("deprecated") != "1",
                        reader.GetAttribute("obsoletes") ?? ""));
                if (reader.Name == "action") actions.Add(name);
            }
        }
        catch (XmlException)
        {
            return null;
        }

        return new FenceAgentMetadata(parameters, actions);
    }
}
