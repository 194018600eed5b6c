using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.History;

/// <summary>The output of <c>mbr record</c>.</summary>
internal sealed record RecordingJson(string File, int Bytes) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => HistoryJsonContext.Default.RecordingJson;
}
