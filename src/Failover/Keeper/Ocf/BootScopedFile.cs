using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Ocf;

/// <summary>A JSON file whose content outlives the keeper, but not the host's boot. Failures are logged, and the keeper goes on.</summary>
/// <param name="getType">Returns the serializer's metadata, which is not built before the file is used.</param>
internal sealed class BootScopedFile<T>(string path, Func<JsonTypeInfo<BootScoped<T>>> getType, KeeperLog log)
    where T : class
{
    /// <summary>Returns what a keeper wrote during this boot, or null.</summary>
    public T? Read()
    {
        try
        {
            return File.Exists(path) && JsonSerializer.Deserialize(File.ReadAllBytes(path), getType()) is { } file
                && file.Boot == RunFile.CurrentBootId
                ? file.Content
                : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            log.WriteLine($"cannot read {path}, so its content is lost: {e.Message}");
            return null;
        }
    }

    /// <summary>Replaces the file atomically.</summary>
    public void Write(T content)
    {
        try
        {
            var bytes = JsonSerializer.SerializeToUtf8Bytes(new BootScoped<T>(RunFile.CurrentBootId, content), getType());
            new AtomicFile(path, Durability.ProcessCrash).Write(bytes);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            log.WriteLine($"cannot write {path}, so a restarted keeper would find outdated content: {e.Message}");
        }
    }
}

/// <summary>The content of a file, with the kernel's ID of the boot during which it was written.</summary>
internal sealed record BootScoped<T>(string Boot, T Content);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(BootScoped<KeeperCommand.SetClusterState>), TypeInfoPropertyName = "Cluster")]
[JsonSerializable(typeof(BootScoped<Dictionary<string, StoredAttribute>>), TypeInfoPropertyName = "Attributes")]
[JsonSerializable(typeof(BootScoped<Dictionary<string, bool>>), TypeInfoPropertyName = "FaultedHooks")]
[JsonSerializable(typeof(BootScoped<Dictionary<string, long>>), TypeInfoPropertyName = "HookStops")]
internal sealed partial class BootScopedJsonContext : JsonSerializerContext;
