namespace Membership.Keeper.Containers;

/// <summary>Finds the program and the directories that a container needs on this host.</summary>
internal static class ContainerPrerequisites
{
    public static RuntimeProgram GetProgram(this ContainerSettings settings) =>
        new(settings.IsNspawn ? "systemd-nspawn" : settings.Runtime);

    public static bool MayPull(this ContainerSettings settings) =>
        settings.Arguments?.LastOrDefault(static each => each.StartsWith("--pull=", StringComparison.Ordinal))
            is not (null or "--pull=never");

    /// <summary>Returns the first host path of a volume that does not exist, or null if all exist. May block on disk I/O.</summary>
    public static string? FindMissingVolume(this ContainerSettings settings) =>
        settings.Volumes?.Select(static volume => volume.Split(':')[0])
            .FirstOrDefault(static source => source is ['/', ..] && !Path.Exists(source));

    /// <summary>Refuses a start without the data. Docker would create an empty directory instead.</summary>
    /// <exception cref="ResourceException">The host path of a volume does not exist.</exception>
    public static void RequireVolumes(this ContainerSettings settings)
    {
        if (settings.FindMissingVolume() is { } source)
            throw new ResourceException(
                $"the volume {source} does not exist on this node. Create it, or use with: to name the resource that mounts it");
    }
}
