using System.Collections.Concurrent;
using Membership.Keeper.Processes;
using Membership.Keeper.Scans;
using Membership.Keeper.Systemd;
using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>Finds out whether mount resources that the keeper does not hold are mounted. It accesses no mounted file system.</summary>
/// <param name="directory">The keeper's runtime directory.</param>
internal sealed class MountScanner(
    string directory, ChildProcesses children, BlockingCalls calls, ProbeWarnings warnings, TimeProvider time)
{
    /// <summary>The longest wait for one device. A scan answers for all resources together, so a hung device delays the others.</summary>
    private static readonly TimeSpan TimeoutMax = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<string, MountCommandRunner> _runners = [];
    private readonly ConcurrentDictionary<string, bool> _isMissing = [];

    /// <summary>Returns whether the latest scan of a <c>device</c> value found that this host does not have it.</summary>
    public bool WasMissing(string device) => _isMissing.GetValueOrDefault(device);

    /// <summary>Returns the state of one resource, and leaves a warning if it is unknown.</summary>
    public async Task<ScannedState> ScanAsync(string name, MountSettings settings, MountTable table)
    {
        try
        {
            return await IsActiveAsync(name, settings, table) ? ScannedState.Active : ScannedState.Inactive;
        }
        catch (ResourceException e)
        {
            return warnings.Add(name, e.Message);
        }
    }

    /// <exception cref="ResourceException">The resource is neither certainly active nor certainly inactive.</exception>
    private async Task<bool> IsActiveAsync(string name, MountSettings settings, MountTable table)
    {
        var atMountPoint = table.Entries.Where(mount => mount.MountPoint == settings.At).ToList();
        if (settings.Kind != MountKind.BlockDevice && atMountPoint.Count == 0) return false;
        var timeout = settings.CheckTimeout < TimeoutMax ? settings.CheckTimeout : TimeoutMax;
        var commands = _runners.GetOrAdd(name, CreateRunner);
        var source = await new MountSourceResolver(settings, commands, calls).ResolveAsync(timeout, CancellationToken.None);
        _isMissing[settings.Device] = source is null;
        if (source is null)
        {
            // A file system stays mounted when its device or directory disappears.
            return (atMountPoint.FirstOrDefault() ?? table.Entries.FirstOrDefault(mount => mount.Source == settings.Device)) is { } left
                ? throw new ResourceException($"{settings.Device} does not exist, but {left.Source} is mounted at {left.MountPoint}")
                : false;
        }

        if (source.Disk is not null && Mounter.IsSystemDisk(source.Disk, table, directory))
            throw new ResourceException($"{settings.Device} holds this host's operating system");
        if (table.FindAt(settings.At) is { } visible && source.Matches(visible)) return true;
        if (atMountPoint.Any(source.Matches)) throw new ResourceException($"it is mounted at {settings.At}, but another mount covers it");
        if (source.Disk is { } disk && await calls.RunAsync(disk.Path, disk.DescribeUse, timeout, CancellationToken.None) is { } use)
            throw new ResourceException(use);
        return false;
    }

    private MountCommandRunner CreateRunner(string name) => new(
        children, () => new CommandOutputPipe(Path.Combine(directory, $"look.mount.{name}")), SystemdService.QueryMarker, group: null,
        time);
}
