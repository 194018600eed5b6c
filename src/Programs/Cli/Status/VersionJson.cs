using System.ComponentModel.DataAnnotations;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Status;

/// <summary>The output of <c>mbr version</c>.</summary>
internal sealed record VersionJson(string Version, string Runtime, string Contract) : IJsonDocument
{
    private const string ProgramName = "mbr";

    [JsonPropertyOrder(-1), AllowedValues(ProgramName)]
    public string Name { get; } = ProgramName;

    JsonTypeInfo IJsonDocument.TypeInfo => StatusJsonContext.Default.VersionJson;
}
