using System.ComponentModel.DataAnnotations;
using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Fencing;

/// <summary>The output of <c>mbr fence request</c>.</summary>
internal sealed record FenceRequestJson(
    uint Id,
    string Name,
    [property: AllowedValues(FenceRequestJson.NodeDown, FenceRequestJson.CopyStopped)] string Evidence) : IJsonDocument
{
    public const string NodeDown = "node-down";
    public const string CopyStopped = "copy-stopped";

    JsonTypeInfo IJsonDocument.TypeInfo => FencingJsonContext.Default.FenceRequestJson;
}
