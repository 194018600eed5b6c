using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>The state of a node as far as it concerns the placement of resources.</summary>
internal record ResourceNodeJson(
    uint Id,
    string Name,
    bool Present,
    bool Standby,
    bool ConfirmedDown,
    bool LeftCleanly,
    bool SectionDiffers,
    bool KeeperMissing,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] DateTimeOffset? MissingSince,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IReadOnlyDictionary<string, string>? Attributes,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IReadOnlyDictionary<string, string>? TransientAttributes)
{
    public static ResourceNodeJson From(ResourceNode node) => new(
        Id: node.Node, node.Name, node.Present, node.Standby, node.ConfirmedDown, node.LeftCleanly, node.SectionDiffers, node.KeeperMissing,
        node.MissingSinceUnixMs > 0 ? DateTimeOffset.FromUnixTimeMilliseconds(node.MissingSinceUnixMs) : null,
        node.Attributes.Count > 0 ? JsonText.SortByKey(node.Attributes) : null,
        node.TransientAttributes.Count > 0 ? JsonText.SortByKey(node.TransientAttributes) : null);
}

/// <summary>The output of <c>mbr node standby</c>, <c>online</c> and <c>confirm-down</c>, with the resources that moved.</summary>
internal sealed record ResourceNodeChangeJson(
    [property: JsonIgnore] ResourceNodeJson Node,
    [property: JsonPropertyOrder(1)] IEnumerable<ResourceJson> Resources) : ResourceNodeJson(Node), IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ResourcesJsonContext.Default.ResourceNodeChangeJson;
}
