using System.Text.Json.Serialization;

namespace Membership.Cli.WhatIf;

/// <summary>The generated serializer for the JSON output of <c>mbr whatif</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(SimulationJson))]
internal sealed partial class WhatIfJsonContext : JsonSerializerContext;
