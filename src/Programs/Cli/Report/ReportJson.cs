using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Report;

/// <summary>The output of <c>mbr report</c>.</summary>
/// <param name="Parts">The names of the collected files.</param>
internal sealed record ReportJson(string File, IEnumerable<string> Parts, IEnumerable<MissingPart> Missing) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ReportJsonContext.Default.ReportJson;
}

/// <summary>A file of the report that is absent or incomplete.</summary>
internal sealed record MissingPart(string Part, string Reason);

/// <summary>The generated serializer for the JSON output of <c>mbr report</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(ReportJson))]
internal sealed partial class ReportJsonContext : JsonSerializerContext;
