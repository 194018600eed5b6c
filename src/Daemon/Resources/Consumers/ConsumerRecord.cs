using System.Text.Json;
using System.Text.Json.Serialization;

namespace Membership.Daemon.Resources.Consumers;

/// <summary>A persisted record of a resource that a client was asked to start, which the next daemon run needs for recovery.</summary>
/// <param name="Name">The name of the resource.</param>
/// <param name="Hold">The number that identifies this start of the resource.</param>
/// <param name="StopTimeoutMs">The resource's stop timeout, in milliseconds.</param>
internal sealed record ConsumerRecord(string Name, ulong Hold, long StopTimeoutMs)
{
    /// <summary>
    /// The name of the file, which is next to the lease page. Either both date from the host's current boot, or the lease has expired.
    /// </summary>
    public const string FileName = "consumers.json";

    /// <summary>Reads the records that an earlier daemon run wrote. Returns an empty list if the file does not exist.</summary>
    /// <exception cref="IOException">The file cannot be read or parsed.</exception>
    public static IReadOnlyList<ConsumerRecord> Read(string path)
    {
        try
        {
            return File.Exists(path)
                ? JsonSerializer.Deserialize(File.ReadAllBytes(path), ConsumerJsonContext.Default.IReadOnlyListConsumerRecord) ?? []
                : [];
        }
        catch (JsonException unreadable)
        {
            throw new IOException(
                $"{path} is corrupt or was not written by membershipd: {unreadable.Message} Stop the clients that serve resources of type "
                + $"consumer, then delete the file.",
                unreadable);
        }
    }

    /// <summary>Replaces the file atomically. It is not synced to disk, because its content is obsolete after a host crash.</summary>
    public static void Write(string path, IReadOnlyList<ConsumerRecord> records)
    {
        var temporary = path + ".new";
        File.WriteAllBytes(
            temporary, JsonSerializer.SerializeToUtf8Bytes(records, ConsumerJsonContext.Default.IReadOnlyListConsumerRecord));
        File.Move(temporary, path, overwrite: true);
    }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(IReadOnlyList<ConsumerRecord>))]
internal sealed partial class ConsumerJsonContext : JsonSerializerContext;
