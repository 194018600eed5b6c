using System.Text.Json;
using System.Text.Json.Serialization;
using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>The file system that a run has mounted, has adopted or is about to mount. A stop unmounts and kills nothing else.</summary>
/// <param name="Mount">The mount as it was first seen, or null if it has not been seen yet.</param>
internal sealed record MountClaim(MountSource Source, MountEntry? Mount = null)
{
    /// <summary>
    /// Returns whether a mount shows the claimed source. The mount table can show it under another name: NFS may use the name of an
    /// earlier mount of the same export, and the source of a bind mount can be renamed.
    /// </summary>
    public bool Covers(MountEntry mount) =>
        Source.Matches(mount) || (Mount is { } own && (own.Id, own.FileSystem, own.Source) == (mount.Id, mount.FileSystem, mount.Source));
}

/// <summary>Keeps the claim of one run in the keeper's directory, so that a restarted keeper knows what it may unmount.</summary>
internal sealed class MountClaimFile(string path)
{
    /// <summary>The claim, or null if the run has not touched any file system.</summary>
    public MountClaim? Claim { get; private set; }

    /// <summary>Reads the claim that a previous keeper saved, if any.</summary>
    /// <exception cref="ResourceException">The file cannot be read.</exception>
    public void Load() => Access(() =>
        Claim = File.Exists(path) ? JsonSerializer.Deserialize(File.ReadAllBytes(path), MountJsonContext.Default.MountClaim) : null);

    /// <exception cref="ResourceException">The file cannot be written. The claim still holds for this keeper.</exception>
    public void Save(MountClaim claim) => Access(() =>
    {
        Claim = claim;
        new AtomicFile(path, Durability.ProcessCrash)
            .Write(JsonSerializer.SerializeToUtf8Bytes(claim, MountJsonContext.Default.MountClaim));
    });

    /// <exception cref="ResourceException">The file cannot be deleted.</exception>
    public void Delete() => Access(() => File.Delete(path));

    private void Access(Action access)
    {
        try
        {
            access();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            throw new ResourceException($"cannot use the keeper's state file {path}: {e.Message}");
        }
    }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(MountClaim))]
internal sealed partial class MountJsonContext : JsonSerializerContext;
