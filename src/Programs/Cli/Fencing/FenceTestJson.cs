using System.ComponentModel.DataAnnotations;
using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Fencing;

/// <summary>The output of <c>mbr fence test</c>.</summary>
/// <param name="Silent">Describes the devices that did not respond, if there are any.</param>
internal sealed record FenceTestJson(
    uint Id,
    string Name,
    [property: AllowedValues(FenceTestJson.On, FenceTestJson.Off)] string Power,
    string Reason,
    long TookMs,
    string? Silent) : IJsonDocument
{
    public const string On = "on";
    public const string Off = "off";

    JsonTypeInfo IJsonDocument.TypeInfo => FencingJsonContext.Default.FenceTestJson;
}
