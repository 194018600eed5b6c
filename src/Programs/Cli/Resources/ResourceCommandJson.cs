using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>The output of <c>mbr resource list</c>.</summary>
internal sealed record ResourceListJson(
    IEnumerable<ResourceJson> Resources, IEnumerable<ResourceNodeJson> Nodes, bool Quorate, bool Clear, long ClearForMs, ulong Era,
    ulong Place) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ResourcesJsonContext.Default.ResourceListJson;

    public static ResourceListJson From(ResourceTable table, ResourceFormatter names) => new(
        table.Resources.Select(resource => ResourceJson.From(resource, names)), table.Nodes.Select(ResourceNodeJson.From), table.Quorate,
        table.Clear, table.ClearForMs, table.Era, table.Place);
}

/// <summary>The output of <c>mbr resource show</c>. Only a resource with roles has copies.</summary>
internal sealed record ResourceDetailsJson(
    [property: JsonIgnore] ResourceJson Resource,
    [property: JsonPropertyOrder(2), JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IEnumerable<ResourceJson>? Copies,
    [property: JsonPropertyOrder(3)] IReadOnlyDictionary<string, string> Settings,
    [property: JsonPropertyOrder(3)] RecentOutputJson? RecentOutput)
    : ResourceJson(Resource), IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ResourcesJsonContext.Default.ResourceDetailsJson;
}

/// <summary>The output of <c>mbr resource show</c> for a clone.</summary>
internal sealed record CloneJson(
    string Name, string Type, IEnumerable<ResourceJson> Copies, IReadOnlyDictionary<string, string> Settings,
    RecentOutputJson? RecentOutput) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ResourcesJsonContext.Default.CloneJson;
}

/// <summary>The last lines of a resource's run that failed last, or of its current run.</summary>
/// <param name="Unavailable">Why there are no lines, or null.</param>
internal sealed record RecentOutputJson(string Node, bool Failed, IEnumerable<string> Lines, string? Unavailable)
{
    public static RecentOutputJson? From(V1.RecentOutput? output) =>
        output is null ? null : new(output.NodeName, output.Failed, output.Lines, output.Unavailable is "" ? null : output.Unavailable);
}

/// <summary>The output of a command that changes a resource, including the resources that moved or restarted with it.</summary>
internal sealed record ResourceChangeJson(
    [property: JsonIgnore] ResourceJson Resource,
    [property: JsonPropertyOrder(2)] IEnumerable<ResourceJson> Companions) : ResourceJson(Resource), IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ResourcesJsonContext.Default.ResourceChangeJson;
}
