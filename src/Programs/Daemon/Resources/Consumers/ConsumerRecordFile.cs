using System.Text.Json;
using System.Text.Json.Serialization;
using Membership.Linux;
using Membership.Requests;

namespace Membership.Daemon.Resources.Consumers;

/// <summary>The file that passes each <see cref="ConsumerRecord"/> to the next daemon run.</summary>
internal static class ConsumerRecordFile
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
    public static void Write(string path, IReadOnlyList<ConsumerRecord> records) =>
        new AtomicFile(path, Durability.ProcessCrash)
            .Write(JsonSerializer.SerializeToUtf8Bytes(records, ConsumerJsonContext.Default.IReadOnlyListConsumerRecord));
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(IReadOnlyList<ConsumerRecord>))]
internal sealed partial class ConsumerJsonContext : JsonSerializerContext;
