using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.Import;

namespace Membership.Cli.Import;

/// <summary>The output of <c>mbr config import</c>.</summary>
/// <param name="Files">The files that were written.</param>
/// <param name="Configuration">The text of the generated file.</param>
internal sealed record ImportJson(
    string Cluster, int Nodes, IEnumerable<string> Files, string Configuration, IEnumerable<ImportedResourceJson> Resources,
    IEnumerable<OmittedResourceJson> Omitted, IEnumerable<ImportNoteJson> Notes) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ImportJsonContext.Default.ImportJson;

    public static ImportJson From(ImportedConfiguration imported, string text, string[] files, List<ImportNote> notes) => new(
        imported.ClusterName, imported.Nodes.Count, files.Select(Path.GetFullPath), Configuration: text,
        imported.Resources.Select(static resource => new ImportedResourceJson(resource.Name, resource.Type, resource.IsDisabled)),
        notes.Select(static note => note.Omitted).OfType<OmittedResource>()
            .Select(static resource => new OmittedResourceJson(resource.Name, resource.Reason)),
        notes.Select(ImportNoteJson.From));
}

/// <summary>A resource in the generated configuration.</summary>
internal sealed record ImportedResourceJson(string Name, string Type, bool Disabled);

/// <summary>A resource that could not be imported.</summary>
internal sealed record OmittedResourceJson(string Name, string Reason);

/// <summary>A note about an imported line. Only a difference in placement has a cause, resources and nodes.</summary>
internal sealed record ImportNoteJson(
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? File,
    int Line,
    string Kind,
    string Text,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Cause,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IEnumerable<string>? Resources,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IEnumerable<string>? Nodes)
{
    public static ImportNoteJson From(ImportNote note) => new(
        note.File.Length > 0 ? note.File : null, note.Line, note.Kind.ToString().ToLowerInvariant(), note.Text, note.Placement?.Cause,
        note.Placement?.Resources, note.Placement?.Nodes);
}
