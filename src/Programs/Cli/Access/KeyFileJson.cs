using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Access;

/// <summary>The output of <c>mbr key generate</c>: the file and the ids of its keys.</summary>
internal sealed record KeyFileJson(string File, int Active, IEnumerable<int> Accepted) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => AccessJsonContext.Default.KeyFileJson;
}
