using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Bench;

/// <summary>The output of <c>mbr lock bench</c>. A pair is one acquire and one release.</summary>
internal sealed record LockBenchJson(int Clients, long Pairs, double PairsPerSecond, double P50Us, double P99Us) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => BenchJsonContext.Default.LockBenchJson;
}
