using System.Text.Json.Serialization;

namespace Membership.Cli.Bench;

/// <summary>The generated serializer for the JSON output of the benchmarks.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(BenchReportJson))]
[JsonSerializable(typeof(GroupBenchReportJson))]
[JsonSerializable(typeof(LockBenchJson))]
internal sealed partial class BenchJsonContext : JsonSerializerContext;
