using System.Text.Json.Serialization.Metadata;
using Membership.V1;

namespace Membership.Cli.Status;

/// <summary>The output of <c>mbr node list</c>.</summary>
internal sealed record NodeListJson(IEnumerable<NodeJson> Nodes) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => StatusJsonContext.Default.NodeListJson;
}

/// <summary>A configured node with the links that lead to it.</summary>
internal sealed record NodeJson(
    uint Id, string Name, string State, string Absence, ulong Votes, string Version, long SinceMs, uint Groups, IEnumerable<uint> Hears,
    IEnumerable<LinkJson> Links)
{
    public static NodeJson From(NodeStatus node, string socket) => new(
        Id: node.Node, node.Name, KebabCaseEnumNames.Format(node.State, socket), node.Absence, node.Votes, node.Version, node.SinceMs,
        node.Groups, node.Hears, node.Links.Select(link => LinkJson.From(link, socket)));
}
