using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>Checks that a mounted file system has the configured access mode, and that it and its device respond.</summary>
internal sealed class MountCheck(MountSettings settings, MountCommandRunner commands, WriteCheck writes)
{
    /// <summary>Why the file system took no writes at the last check, or null.</summary>
    public string? WriteFault { get; private set; }

    /// <summary>Names what a mount shows, for a message.</summary>
    public static string Describe(MountEntry mount) => $"{mount.Source}{(mount.Root == "/" ? "" : $"[{mount.Root}]")} ({mount.Type})";

    /// <param name="disk">The device of the file system, or null if it has none.</param>
    /// <exception cref="ResourceException">A program cannot be executed.</exception>
    public async Task<HealthCheckResult> RunAsync(
        MountEntry mount, BlockDevice? disk, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (DescribeWrongMode(mount) is { } fault) return new HealthCheckResult(Health.Exited, $"the file system at {settings.At} {fault}");
        string? shortage = null;
        foreach (var (subject, command) in ListProbes(mount, disk))
        {
            var result = await commands.RunAsync(command, timeout, cancellationToken);
            if (result.Exit is null) return new HealthCheckResult(Health.NoResponse, $"{subject} does not respond: {result.Summary}");
            if (!result.IsSuccess) return new HealthCheckResult(Health.Exited, $"{subject} cannot be read: {result}");
            if (command.Contains(WriteCheck.UsageFormat)) shortage = WriteCheck.DescribeShortage(result.Output);
        }

        if (settings.IsReadOnly) return HealthCheckResult.Healthy;
        if (disk is not null
            && !ClusterFileSystem.WaitsForFencing(mount) && await writes.IsFrozenAsync(settings.At, timeout, cancellationToken))
            shortage = "is frozen, or its writes hang";
        WriteFault = shortage is null ? null : $"the file system at {settings.At} {shortage}";
        return HealthCheckResult.Healthy;
    }

    private string? DescribeWrongMode(MountEntry mount)
    {
        if (mount.Options.Contains("shutdown")) return "has been shut down; see the kernel log";
        if (ClusterFileSystem.IsWithdrawn(mount)) return "has withdrawn from its device; see the kernel log";
        // Since Linux 6.15, ext4 shows emergency_ro after an error, and no longer ro.
        var isReadOnly = mount.Options.Any(static option => option is "ro" or "emergency_ro");
        if (isReadOnly == settings.IsReadOnly) return null;
        return isReadOnly
            ? "is read-only, possibly after an I/O error; see the kernel log"
            : "is writable, but the resource has the option ro";
    }

    private IEnumerable<(string Subject, string[] Command)> ListProbes(MountEntry mount, BlockDevice? disk)
    {
        if (!ClusterFileSystem.WaitsForFencing(mount))
        {
            // statfs always reaches a file server, and stat fails on an XFS that has shut down. Neither reaches a disk.
            yield return ($"the file system at {settings.At}", ["stat", "-f", "-c", WriteCheck.UsageFormat, settings.At]);
            yield return ($"the file system at {settings.At}", ["stat", "-c", "", settings.At]);
        }

        if (disk is not null) yield return ($"the device {disk.Path}", BlockReader.GetCommand(disk.Path));
    }
}
