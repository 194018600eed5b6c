using System.Globalization;
using System.Text;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using System.Text.Unicode;
using Membership.Client;

namespace Membership.Cli.Checkpoints;

/// <summary>A checkpoint, and the output of <c>mbr checkpoint get</c> and <c>put</c>.</summary>
/// <param name="Value">The value as text, or null if it is not UTF-8.</param>
/// <param name="Version">A decimal string, because many parsers round large numbers.</param>
/// <param name="Token">A decimal string.</param>
/// <param name="MayBeStale">True if an operator has accepted a loss since the last write.</param>
internal sealed record CheckpointJson(string Name, string? Value, string ValueBase64, string Version, string Token, bool MayBeStale)
    : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => CheckpointsJsonContext.Default.CheckpointJson;

    public static CheckpointJson From(Checkpoint checkpoint) => new(
        checkpoint.Name, Utf8.IsValid(checkpoint.Value.Span) ? Encoding.UTF8.GetString(checkpoint.Value.Span) : null,
        Convert.ToBase64String(checkpoint.Value.Span), checkpoint.Version.ToString(CultureInfo.InvariantCulture),
        checkpoint.Token.ToString(CultureInfo.InvariantCulture), checkpoint.MayBeStale);
}

/// <summary>The output of <c>mbr checkpoint list</c>.</summary>
internal sealed record CheckpointListJson(IEnumerable<CheckpointJson> Checkpoints) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => CheckpointsJsonContext.Default.CheckpointListJson;
}

/// <summary>The output of <c>mbr checkpoint delete</c>.</summary>
/// <param name="Deleted">The name of the checkpoint.</param>
internal sealed record CheckpointDeletionJson(string Deleted) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => CheckpointsJsonContext.Default.CheckpointDeletionJson;
}

/// <summary>The output of <c>mbr checkpoint prune</c>.</summary>
/// <param name="Deleted">The names of the checkpoints.</param>
internal sealed record CheckpointPruningJson(IEnumerable<string> Deleted) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => CheckpointsJsonContext.Default.CheckpointPruningJson;
}

/// <summary>The output of <c>mbr checkpoint accept-loss</c>.</summary>
/// <param name="Accepted">False if checkpoints were available, so that nothing changed.</param>
internal sealed record CheckpointLossJson(bool Accepted) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => CheckpointsJsonContext.Default.CheckpointLossJson;
}

/// <summary>The generated serializer for the JSON output of <c>mbr checkpoint</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(CheckpointJson))]
[JsonSerializable(typeof(CheckpointListJson))]
[JsonSerializable(typeof(CheckpointDeletionJson))]
[JsonSerializable(typeof(CheckpointPruningJson))]
[JsonSerializable(typeof(CheckpointLossJson))]
internal sealed partial class CheckpointsJsonContext : JsonSerializerContext;
