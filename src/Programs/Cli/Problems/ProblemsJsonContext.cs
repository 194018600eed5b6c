using System.Text.Json.Serialization;

namespace Membership.Cli.Problems;

/// <summary>The generated serializer for the JSON output of <c>mbr problem</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(ProblemListJson))]
[JsonSerializable(typeof(ProblemJson))]
internal sealed partial class ProblemsJsonContext : JsonSerializerContext;
