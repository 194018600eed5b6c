using System.Text.Json;
using System.Text.Json.Serialization;
using Membership.Linux;

namespace Membership.Keeper.Watchdog;

/// <summary>The persisted state of an armed watchdog, which the next keeper needs when systemd passes it the open device.</summary>
/// <param name="Device">The device path, as the daemon sent it.</param>
/// <param name="IsProof">Whether other nodes may rely on this watchdog for self-fencing, as proof that this host was reset.</param>
internal sealed record ArmedWatchdog(string Device, bool IsProof)
{
    /// <summary>
    /// Reads the state that a previous keeper wrote. Returns null if it is missing or unreadable, in which case the watchdog is reopened.
    /// </summary>
    public static ArmedWatchdog? Read(string path)
    {
        try
        {
            return File.Exists(path) ? JsonSerializer.Deserialize(File.ReadAllBytes(path), ArmedJsonContext.Default.ArmedWatchdog) : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            return null;
        }
    }

    /// <summary>Replaces the state file atomically.</summary>
    /// <exception cref="IOException">The file cannot be written, for example because the disk is full.</exception>
    public void Write(string path) =>
        new AtomicFile(path, Durability.ProcessCrash)
            .Write(JsonSerializer.SerializeToUtf8Bytes(this, ArmedJsonContext.Default.ArmedWatchdog));
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(ArmedWatchdog))]
internal sealed partial class ArmedJsonContext : JsonSerializerContext;
