using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.Configuration;

namespace Membership.Cli.Backup;

/// <summary>The first file of a backup.</summary>
/// <param name="Format">Increases when a reader of the previous format could no longer restore the archive correctly.</param>
/// <param name="Release">The version of the mbr that wrote the archive.</param>
/// <param name="Managed">Whether the restored nodes are managed.</param>
internal sealed record BackupManifest(int Format, string Release, string Cluster, DateTimeOffset Created, bool Managed)
{
    public const int OldestFormat = 1;
    public const int CurrentFormat = 2;

    /// <summary>The era from which the cluster derived its fencing tokens. 0 in format 1.</summary>
    public uint Era { get; init; }
}

/// <summary>A checkpoint in a backup.</summary>
/// <param name="Version">A decimal string in JSON, because many parsers round large numbers.</param>
internal sealed record SavedCheckpoint(
    string Name,
    [property: JsonPropertyName("value_base64")] byte[] Value,
    [property: JsonNumberHandling(JsonNumberHandling.AllowReadingFromString | JsonNumberHandling.WriteAsString)] ulong Version);

/// <summary>The output of <c>mbr cluster backup</c>.</summary>
/// <param name="Commands">Whether the backup has the operator commands.</param>
internal sealed record WrittenBackupJson(string File, string Cluster, IEnumerable<string> Secrets, int Checkpoints, bool Commands)
    : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => BackupJsonContext.Default.WrittenBackupJson;
}

/// <summary>The output of <c>mbr cluster restore</c>.</summary>
/// <param name="Created">When the backup was made.</param>
/// <param name="HeldForReview">The resources that are on hold because the backup does not show whether they should run.</param>
internal sealed record RestoredNodeJson(
    string Cluster, string Node, string Configuration, DateTimeOffset Created, int Checkpoints, bool Started,
    IEnumerable<string> HeldForReview) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => BackupJsonContext.Default.RestoredNodeJson;
}

/// <summary>The generated serializer for the files of a backup and for the output of the commands.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(BackupManifest))]
[JsonSerializable(typeof(SavedCheckpoint[]))]
[JsonSerializable(typeof(SavedCommands))]
[JsonSerializable(typeof(WrittenBackupJson))]
[JsonSerializable(typeof(RestoredNodeJson))]
internal sealed partial class BackupJsonContext : JsonSerializerContext;
