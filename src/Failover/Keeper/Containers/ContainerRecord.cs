using System.Text.Json;
using System.Text.Json.Serialization;
using Membership.Linux;

namespace Membership.Keeper.Containers;

/// <summary>
/// The record by which a restarted keeper finds a podman or docker container without the engine. Written before the container starts.
/// </summary>
/// <param name="Id">The container's full ID.</param>
/// <param name="MayStart">
/// Whether the engine may still start the container: a start is pending, or it was adopted and may have a restart policy.
/// </param>
/// <param name="Client">The engine's client process that copies the container's output to the log.</param>
internal sealed record ContainerRecord(string Id, bool MayStart, ProcessKey? Client = null)
{
    /// <summary>Returns the record in a file, or null if there is no such file.</summary>
    /// <exception cref="ResourceException">The file cannot be read.</exception>
    public static ContainerRecord? Read(string path)
    {
        try
        {
            return JsonSerializer.Deserialize(File.ReadAllBytes(path), ContainerJsonContext.Default.ContainerRecord);
        }
        catch (FileNotFoundException)
        {
            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            throw new ResourceException($"cannot read the container's ID from {path}: {e.Message}");
        }
    }

    /// <summary>Replaces the file atomically.</summary>
    /// <exception cref="ResourceException">The file cannot be written.</exception>
    public void Write(string path)
    {
        try
        {
            new AtomicFile(path, Durability.ProcessCrash)
                .Write(JsonSerializer.SerializeToUtf8Bytes(this, ContainerJsonContext.Default.ContainerRecord));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ResourceException($"cannot write the container's ID to {path}: {e.Message}");
        }
    }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(ContainerRecord))]
internal sealed partial class ContainerJsonContext : JsonSerializerContext;
