using System.Collections.Concurrent;
using Membership.Keeper.Processes;
using Membership.Keeper.Scans;
using Membership.Keeper.Systemd;

namespace Membership.Keeper.Containers;

/// <summary>Asks podman or docker about containers and images that the keeper does not hold.</summary>
/// <param name="directory">The keeper's runtime directory.</param>
internal sealed class EngineQueries(RuntimeProgram program, string directory, ChildProcesses children, KeeperLog log, TimeProvider time)
{
    private static readonly TimeSpan ImageQueryTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The time limit for a scan. The daemon gives up on a scan after two minutes.</summary>
    private static readonly TimeSpan ScanTimeoutMax = TimeSpan.FromSeconds(45);

    private readonly ConcurrentDictionary<string, ImageProbe> _images = [];
    private readonly Lock _gate = new();
    private Task _lastImageQuery = Task.CompletedTask;
    private string? _lastScanFailure;

    /// <summary>Null for docker, whose files only root can read.</summary>
    public PodmanDatabase? Database { get; } = program.Name == "podman" ? new PodmanDatabase(log.WriteLine) : null;

    public ImageProbe GetImage(string image) => _images.GetOrAdd(image, name => new ImageProbe(() => QueueImageQueryAsync(name), time));

    /// <summary>Returns the state of containers, by resource name. Those without a definite answer are omitted.</summary>
    /// <param name="timeout">The time limit for each command.</param>
    public async Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<string> resources, TimeSpan timeout)
    {
        Dictionary<string, ScannedState> states = [];
        using var limit = new CancellationTokenSource(ScanTimeoutMax, time);
        try
        {
            using var pipe = new CommandOutputPipe(Path.Combine(directory, $"look.{program.Name}.answer"));
            var engine = CreateEngine(pipe);
            var ids = program.IsInstalled ? await engine.ListAsync(timeout, limit.Token) : new Dictionary<string, string>();
            foreach (var resource in resources)
            {
                var isActive = ids.TryGetValue(ContainerSettings.GetContainerName(resource), out var id)
                    && (ContainerProcesses.InCgroupOf(() => id, time).Exist
                        || !(await engine.InspectAsync(id, timeout, limit.Token)).IsInactive);
                states[resource] = isActive ? ScannedState.Active : ScannedState.Inactive;
            }

            _lastScanFailure = null;
        }
        catch (Exception e) when (e is ResourceException or OperationCanceledException)
        {
            var failure = e is ResourceException ? e.Message : $"the scan took longer than {ScanTimeoutMax.TotalSeconds} s";
            if (failure != _lastScanFailure) log.WriteLine($"cannot list the containers of {program.Name}: {failure}");
            _lastScanFailure = failure;
            // Containers can outlive the engine's daemon, and only the engine knows their names.
            if (!ContainerProcesses.ExistForAnyContainer())
            {
                foreach (var resource in resources) states.TryAdd(resource, ScannedState.Inactive);
            }
        }

        return states;
    }

    /// <summary>Runs image queries one after another, because they share a pipe and each starts a large program.</summary>
    private Task<bool> QueueImageQueryAsync(string image)
    {
        lock (_gate)
        {
            var query = IsImageMissingAsync(image, _lastImageQuery);
            _lastImageQuery = query;
            return query;
        }
    }

    private async Task<bool> IsImageMissingAsync(string image, Task previous)
    {
        await previous.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        try
        {
            using var pipe = new CommandOutputPipe(Path.Combine(directory, $"image.{program.Name}.answer"));
            var engine = CreateEngine(pipe);
            if (!await engine.HasImageAsync(image, ImageQueryTimeout, CancellationToken.None)) return true;

            // This covers the containers that run already, and spares a failover the query.
            if (Database is not null) await Database.RestrictAsync(engine, ImageQueryTimeout, CancellationToken.None);
            return false;
        }
        catch (ResourceException)
        {
            return false;   // Nothing is known about the image. Scans and starts report the failure of the engine.
        }
    }

    private ContainerEngine CreateEngine(CommandOutputPipe pipe) => new(program, pipe, children, SystemdService.QueryMarker, group: null);
}
