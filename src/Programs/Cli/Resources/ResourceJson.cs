using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>All facts about a resource, and the output of <c>mbr resource hold</c>, <c>promote</c> and <c>rebuild</c>.</summary>
internal record ResourceJson(
    [property: JsonIgnore] ResourceSummaryJson Summary,
    [property: JsonPropertyOrder(1)] ulong Hold,
    [property: JsonPropertyOrder(1)] string? Wanted,
    [property: JsonPropertyOrder(1)] string? MovedTo,
    [property: JsonPropertyOrder(1)] bool NeedsOperator,
    [property: JsonPropertyOrder(1)] IEnumerable<string?> UnmanagedOn,
    [property: JsonPropertyOrder(1)] IEnumerable<string?> AwaitedProbes,
    [property: JsonPropertyOrder(1)] IEnumerable<NotReadyNodeJson> NotReady,
    [property: JsonPropertyOrder(1)] IEnumerable<ResourceFailuresJson> Failures,
    [property: JsonPropertyOrder(1)] ResourceStopJson? LastStop,
    [property: JsonPropertyOrder(1)] string? PinnedBy,
    [property: JsonPropertyOrder(1)] string? RootCause,
    [property: JsonPropertyOrder(1), JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IEnumerable<string?>? LostOn,
    [property: JsonPropertyOrder(1), JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IEnumerable<string?>? UnreachedOn)
    : ResourceSummaryJson(Summary), IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ResourcesJsonContext.Default.ResourceJson;

    public static new ResourceJson From(ResourceStatus resource, ResourceFormatter names) => new(
        ResourceSummaryJson.From(resource, names), resource.Hold, names.GetNodeName(resource.Wanted), names.GetNodeName(resource.MovedTo),
        resource.NeedsOperator, resource.UnmanagedOn.Select(names.GetNodeName), resource.AwaitedProbes.Select(names.GetNodeName),
        resource.NotReady.Select(each => new NotReadyNodeJson(names.GetNodeName(each.Node), each.Code, each.Reason)),
        resource.Failures.Select(each => new ResourceFailuresJson(names.GetNodeName(each.Node), each.Count, each.Reason)),
        resource.LastStop is { } stop ? new ResourceStopJson(names.GetNodeName(stop.Node), stop.Code, stop.Reason) : null,
        resource.PinnedBy.Length > 0 ? resource.PinnedBy : null,
        resource.RootCause.Length > 0 ? resource.RootCause : null,
        resource.LostOn.Count > 0 ? resource.LostOn.Select(names.GetNodeName) : null,
        resource.UnreachedOn.Count > 0 ? resource.UnreachedOn.Select(names.GetNodeName) : null);
}

/// <summary>The last stop of a resource that the cluster decided on.</summary>
internal sealed record ResourceStopJson(string? Node, string Code, string Reason);

/// <summary>A node that is not ready to run a resource.</summary>
internal sealed record NotReadyNodeJson(string? Node, string Code, string Reason);

/// <summary>The failures of a resource on one node, with the reason for the last one.</summary>
internal sealed record ResourceFailuresJson(string? Node, uint Count, string Reason);
