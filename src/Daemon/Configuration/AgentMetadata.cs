using System.Xml;

namespace Membership.Daemon.Configuration;

/// <summary>A parameter of a fence agent.</summary>
/// <param name="Name">As the agent reads it.</param>
/// <param name="IsRequired">The agent does nothing without it.</param>
/// <param name="FormerName">An older word for the same; empty: there is none.</param>
/// <param name="Default">The value that the agent uses when the parameter is not set; empty if there is none.</param>
internal sealed record AgentParameter(string Name, bool IsRequired, string FormerName, string Default = "");

/// <summary>What a fence agent says of itself.</summary>
/// <param name="Parameters">All, also those that are there under an older name.</param>
/// <param name="Actions">What it can be asked for.</param>
internal sealed record AgentMetadata(IReadOnlyList<AgentParameter> Parameters, IReadOnlyList<string> Actions)
{
    /// <summary>More text than this is refused; the longest of Debian's agents has 13 KiB.</summary>
    public const int LengthMax = 256 * 1024;

    private static readonly XmlReaderSettings Plain = new() { DtdProcessing = DtdProcessing.Prohibit, XmlResolver = null, MaxCharactersInDocument = LengthMax };

    /// <summary>The parameter of this name, spelled with dashes or underscores; null if the agent has none.</summary>
    public AgentParameter? Find(string name) => Parameters.FirstOrDefault(parameter => FenceAgents.IsSameParameter(parameter.Name, name));

    /// <summary>Reads the XML that an agent prints for <c>metadata</c>; null: it is none.</summary>
    public static AgentMetadata? Parse(string text)
    {
        List<AgentParameter> parameters = [];
        List<string> actions = [];
        try
        {
            using var reader = XmlReader.Create(new StringReader(text), Plain);
            reader.MoveToContent();
            if (reader.Name != "resource-agent") return null;
            while (reader.Read())
            {
                if (reader.NodeType != XmlNodeType.Element) continue;
                if (reader.Name == "content" && parameters.Count > 0)
                    parameters[^1] = parameters[^1] with { Default = reader.GetAttribute("default") ?? "" };
                if (reader.GetAttribute("name") is not { Length: > 0 } name) continue;
                // An older name is there a second time for itself, required like the newer one.
                if (reader.Name == "parameter") parameters.Add(new AgentParameter(name, reader.GetAttribute("required") == "1" && reader.GetAttribute("deprecated") != "1", reader.GetAttribute("obsoletes") ?? ""));
                if (reader.Name == "action") actions.Add(name);
            }
        }
        catch (XmlException)
        {
            return null;
        }

        return new AgentMetadata(parameters, actions);
    }
}
