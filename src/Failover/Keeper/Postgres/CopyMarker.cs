using System.Text.Json.Serialization;

namespace Membership.Keeper.Postgres;

/// <summary>The file <c>membership.json</c> in the data directory, which ties the data to the in-sync record.</summary>
/// <param name="Node">The node that wrote the marker. A marker that was copied with the data gives no identity.</param>
/// <param name="Database">PostgreSQL's system identifier. A marker beside another database means nothing.</param>
/// <param name="IsPromoting">
/// The copy may have begun a timeline that no other copy knows, and another promotion may choose the same number. A rewind would not
/// notice that, so the copy follows another primary only after a full copy.
/// </param>
/// <param name="IsIncomplete">A rewind has begun, and the data has not been seen to be consistent since.</param>
internal sealed record CopyMarker(
    uint Node, ulong Database, ulong Branch, ulong Identity, bool IsPromoting = false, bool IsIncomplete = false)
{
    public static ulong CreateIdentity() => (ulong)Random.Shared.NextInt64(1, long.MaxValue);
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(CopyMarker))]
internal sealed partial class MarkerJsonContext : JsonSerializerContext;
