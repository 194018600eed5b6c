using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.Changes.Editing;

namespace Membership.Cli.Configuration;

/// <summary>The output of <c>mbr node add</c> and <c>remove</c> on a node that is not managed.</summary>
internal sealed record NodeListChangeJson(
    string File,
    bool Written,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] NodeListEntryJson? Added,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] NodeListEntryJson? Removed,
    IEnumerable<LineChangeJson> Lines,
    IEnumerable<string> Next) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ConfigurationJsonContext.Default.NodeListChangeJson;
}

/// <summary>A node as the configuration file lists it.</summary>
internal sealed record NodeListEntryJson(string Name, uint Id, IEnumerable<string> Links, ulong Votes)
{
    public static NodeListEntryJson From(NodeListEntry node) =>
        new(node.Name, node.Id, node.Links.Select(static link => link.ToString()), node.Votes ?? 1);
}
