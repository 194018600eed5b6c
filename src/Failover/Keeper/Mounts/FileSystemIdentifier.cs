using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.Keeper.Systemd;

namespace Membership.Keeper.Mounts;

/// <summary>Finds out which file system a device path leads to, so that one disk under two names is recognized.</summary>
internal sealed class FileSystemIdentifier(ChildProcesses children, BlockingCalls calls)
{
    /// <summary>Returns the claim on the file system, or nothing if the device is missing or its file system has no UUID.</summary>
    /// <exception cref="ResourceException">The device did not respond.</exception>
    public async Task<IReadOnlyList<ResourceClaim>> ResolveAsync(
        MountSettings settings, RunContext run, CancellationToken cancellationToken)
    {
        if (settings is not { Kind: MountKind.BlockDevice, IsClusterFileSystem: false } || MountCommandRunner.FindProgram("blkid") is null)
            return [];
        var commands = new MountCommandRunner(
            children, () => run.OpenCommandOutput("claims"), SystemdService.QueryMarker, group: null, run.Time);
        var source = await new MountSourceResolver(settings, commands, calls).SearchAsync(settings.StartTimeout, cancellationToken);
        if (source?.Disk is not { } disk) return [];

        var result = await commands.RunAsync(
            ["blkid", "--probe", "--output", "export", "--match-tag", "UUID", "--match-tag", "TYPE", disk.Path],
            settings.StartTimeout,
            cancellationToken);
        if (result.Exit is null) throw new ResourceException($"cannot identify the file system on {settings.Device}: {result}");
        return FindTag("UUID=") is { } uuid && settings with { Fstype = FindTag("TYPE=") } is { IsClusterFileSystem: false }
            ? [MountSettings.ClaimFileSystem(uuid)]
            : [];

        string? FindTag(string prefix) =>
            result.Output.Split('\n').FirstOrDefault(line => line.StartsWith(prefix, StringComparison.Ordinal))?[prefix.Length..];
    }
}
