using System.Security.Cryptography;
using System.Text;
using Membership.Linux;

namespace Membership.Keeper.Containers;

/// <summary>Gives each path that an image declares as a volume the same volume at every start on this node.</summary>
/// <remarks>
/// An engine would create an empty one for each container. The volume's name follows from the container's name and the path. A file
/// overrides that name if the data is in the volume of a container that the keeper has adopted. Volumes are never deleted.
/// </remarks>
/// <param name="container">The container's name.</param>
/// <param name="directory">The directory for those files, which survives a reboot.</param>
internal sealed class ImageVolumes(ContainerSettings settings, string container, string directory)
{
    /// <summary>Returns SOURCE:TARGET for each of the declared paths at which the settings mount nothing.</summary>
    /// <exception cref="ResourceException">A file cannot be read.</exception>
    public List<string> ListMounts(IEnumerable<string> declared) => [.. ListUncovered(declared).Select(path => $"{Find(path)}:{path}")];

    /// <summary>Returns the declared paths at which the settings mount nothing.</summary>
    public IEnumerable<string> ListUncovered(IEnumerable<string> declared) =>
        declared.Select(Normalize).Distinct().Where(IsLeftToEngine).Order(StringComparer.Ordinal);

    /// <summary>Makes the next container use the volumes of this one, and returns those that are new as SOURCE:TARGET.</summary>
    /// <exception cref="ResourceException">A file cannot be read or written.</exception>
    public List<string> Inherit(ContainerDetails details)
    {
        List<string> inherited = [];
        foreach (var (volume, path) in details.Volumes.Select(static each => (each.Name, Normalize(each.Path))))
        {
            // In the cluster's own container, any other name comes from settings that the operator has changed since.
            var isAnonymous = volume.Length == 64 && volume.All(char.IsAsciiHexDigitLower);
            if (!IsLeftToEngine(path) || (details.IsOwn && !isAnonymous) || Find(path) == volume) continue;
            try
            {
                new AtomicFile(GetFile(path), Durability.PowerLoss).Write(Encoding.UTF8.GetBytes(volume));
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                throw new ResourceException($"cannot record that the volume {volume} has the data of {path}: {e.Message}");
            }

            inherited.Add($"{volume}:{path}");
        }

        return inherited;
    }

    private string Find(string path)
    {
        try
        {
            return File.ReadAllText(GetFile(path));
        }
        catch (FileNotFoundException)
        {
            return GetDefaultName(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ResourceException($"cannot read which volume has the data of {path}: {e.Message}");
        }
    }

    private string GetFile(string path) => Path.Join(directory, $"volume.{settings.Runtime}.{GetDefaultName(path)}");

    private string GetDefaultName(string path) =>
        $"membership-{container}-{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(path)))[..12]}";

    private bool IsLeftToEngine(string path) =>
        path is ['/', ..] && !path.Contains(':', StringComparison.Ordinal)
        && !(settings.Volumes ?? []).Select(static volume => $"--volume={volume}").Concat(settings.Arguments ?? [])
            .Any(option => Covers(option, path));

    private static bool Covers(string option, string path) => option.Split('=', 2) switch
    {
        ["--volume", var volume] => volume.Split(':') is var parts && Normalize(parts[Math.Min(1, parts.Length - 1)]) == path,
        ["--tmpfs", var mount] => Normalize(mount.Split(':')[0]) == path,
        ["--mount", var mount] => mount.Split(',').Any(field =>
            field.Split('=', 2) is ["target" or "destination" or "dest" or "dst", var target] && Normalize(target) == path),
        ["--volumes-from", _] or ["--image-volume", "tmpfs" or "ignore"] => true,
        _ => false,
    };

    private static string Normalize(string path) => path is ['/', ..] ? Path.TrimEndingDirectorySeparator(Path.GetFullPath(path)) : path;
}
