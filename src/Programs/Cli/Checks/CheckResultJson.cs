using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Checks;

/// <summary>The output of <c>mbr check</c>.</summary>
internal sealed record CheckResultJson(
    string Check, string State, int Exit, string Message, IReadOnlyDictionary<string, double> Values) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ChecksJsonContext.Default.CheckResultJson;
}
