using System.Text.Json.Serialization;

namespace Membership.Cli.Help;

/// <summary>The generated serializer for the JSON output of <c>mbr explain</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(ErrorListJson))]
[JsonSerializable(typeof(ErrorExplanationJson))]
[JsonSerializable(typeof(EventExplanationJson))]
[JsonSerializable(typeof(ProblemExplanationJson))]
[JsonSerializable(typeof(ErrorAndEventExplanationJson))]
internal sealed partial class HelpJsonContext : JsonSerializerContext;
