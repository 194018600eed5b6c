using System.Diagnostics.CodeAnalysis;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>One run of a <c>mount</c> resource.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation token source has no timer, so it holds nothing to free.")]
internal sealed class MountResource : IResource, IResolvesClaims, IChangesChecks, IReportsWriteFaults, IAbandonable, IObservesSupersession
{
    private MountSettings _settings;
    private readonly RunContext _run;
    private readonly string _directory;
    private readonly BlockingCalls _calls;
    private readonly MountCommandRunner _commands;
    private readonly MountSourceResolver _resolver;
    private readonly MountCheck _check;
    private readonly FileSystemIdentifier _identifier;
    private readonly MountClaimFile _claims;
    private readonly ProcessFamily _family;
    private readonly TaskCompletionSource<string> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _forceStop = new();
    private Unmounter? _unmounter;
    private bool _isAdopted;
    private volatile bool _wasSourceMissing;
    private volatile Task _shutdown = Task.CompletedTask;

    /// <param name="directory">The keeper's runtime directory.</param>
    public MountResource(MountSettings settings, RunContext run, string directory, ChildProcesses children, BlockingCalls calls)
    {
        (_settings, _run, _directory, _calls) = (settings, run, directory, calls);
        var group = ControlGroup.Find(run.Record.Group);
        _commands = new MountCommandRunner(children, () => run.OpenCommandOutput("mount"), run.MarkerVariable, group, run.Time);
        // Queries have their own runner, so that one that hangs does not keep the stop from running umount.
        var queries = new MountCommandRunner(children, () => run.OpenCommandOutput("status"), run.MarkerVariable, group: null, run.Time);
        var writes = new MountCommandRunner(children, () => run.OpenCommandOutput("write"), run.MarkerVariable, group: null, run.Time);
        (_resolver, _check) =
            (new MountSourceResolver(settings, queries, calls), new MountCheck(settings, queries, new WriteCheck(writes)));
        _identifier = new FileSystemIdentifier(children, calls);
        _claims = new MountClaimFile(Path.Combine(directory, $"mount.{run.Record.StartNumber}.json"));
        _family = new ProcessFamily(run.MarkerVariable, leader: null, group, run.Time);
    }

    public TimeSpan? HealthCheckInterval => TimeSpan.FromMilliseconds(_settings.CheckIntervalMs);

    public TimeSpan StartTimeout => _settings.StartTimeout;

    public Task<string> Ended => _ended.Task;

    public ProcessKey? MainProcess => null;

    // Without udev, only another start can tell whether a UUID or label has appeared.
    public bool HasPrerequisites =>
        !_wasSourceMissing || (_settings.IsTag && !MountSourceResolver.IsUdevRunning)
        || MountSourceResolver.DescribeAbsence(_settings) is null;

    public string? WriteFault => _check.WriteFault;

    public bool ResolvesClaims => _settings.Kind == MountKind.BlockDevice;

    public Task<IReadOnlyList<ResourceClaim>> ResolveClaimsAsync(CancellationToken cancellationToken) =>
        _identifier.ResolveAsync(_settings, _run, cancellationToken);

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _forceStop.Token);
        var mounter = new Mounter(_settings, _run, _claims, _commands, _calls, _directory);
        _claims.Delete();   // A run of an earlier boot may have had the same ID.
        var source = await _resolver.SearchAsync(StartTimeout, cancellation.Token);
        _wasSourceMissing = source is null;
        if (source is null)
            throw new ResourceException(
                await _calls.RunAsync(
                    _settings.Device, () => MountSourceResolver.DescribeAbsence(_settings), StartTimeout, cancellation.Token)
                ?? $"the kernel has no device for {_settings.Device}");
        await mounter.MountAsync(source, cancellation.Token);
    }

    public void Adopt(ProcessKey? mainProcess)
    {
        _isAdopted = true;
        try
        {
            _claims.Load();
        }
        catch (ResourceException e)
        {
            _ended.TrySetResult(e.Message);
        }
    }

    public async Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken)
    {
        // Asked first, because the command could mount and exit just after the table has been read.
        var isCommandRunning = _isAdopted && _run.Record.State is RunState.Starting && _family.ListRunning().Count > 0;
        if (MountTable.Read().FindAt(_settings.At) is not { } mount)
        {
            return isCommandRunning
                ? new HealthCheckResult(Health.Transitioning, "a command of the previous keeper is still running")
                : new HealthCheckResult(Health.Exited, $"{_settings.Device} is not mounted at {_settings.At}") { IsStopped = true };
        }

        return await ClaimAsync(mount, cancellationToken) is { } claim
            ? await _check.RunAsync(mount, claim.Source.Disk, _settings.CheckTimeout, cancellationToken)
            : new HealthCheckResult(Health.Exited, $"{MountCheck.Describe(mount)} is mounted at {_settings.At}, not {_settings.Device}");
    }

    public void SetChecks(string json) => _settings = MountSettings.Parse(json);

    public async Task StopAsync(TimeSpan timeout)
    {
        await _shutdown;
        _unmounter ??= await CreateUnmounterAsync();
        // A forced stop has no grace period, but the kernel still needs time to end processes and write its cache.
        await _unmounter.StopAsync(
            timeout > TimeSpan.Zero ? timeout : TimeSpan.FromMilliseconds(_run.Record.StopTimeoutMs),
            () => timeout == TimeSpan.Zero || _forceStop.IsCancellationRequested);
        _claims.Delete();
    }

    public Task AbandonAsync()
    {
        _claims.Delete();
        return Task.CompletedTask;
    }

    /// <remarks>Kills a running <c>fsck</c> or <c>mount</c>. <see cref="StopAsync"/> is called next and kills the users.</remarks>
    public void ForceStop() => _forceStop.CancelAsync().LogOnFailure("cancelling the commands of a mount");

    public void OnSuperseded() => _shutdown = AbortWritesAsync();

    /// <summary>The file system is unmounted whether or not this succeeds.</summary>
    private async Task AbortWritesAsync()
    {
        if (_claims.Claim?.Source.Disk is not { } disk) return;
        string? failure;
        try
        {
            failure = await _calls.RunAsync(
                $"the shutdown of {_settings.At}", () => FileSystemShutdown.Run(disk, _settings.At), _settings.CheckTimeout,
                CancellationToken.None);
        }
        catch (ResourceException e)
        {
            failure = e.Message;
        }

        _run.Log(failure is null ? $"discarded the pending writes to {disk.Path}" : $"cannot discard the pending writes: {failure}");
    }

    /// <summary>
    /// Returns the claim that covers the mount at the mount point, or null if something else is mounted there. An operator may have
    /// mounted the source again during a hold, after which its device number can differ.
    /// </summary>
    private async Task<MountClaim?> ClaimAsync(MountEntry mount, CancellationToken cancellationToken)
    {
        if (_claims.Claim is { } claim && claim.Covers(mount) && claim.Source.Disk?.IsReplaced() != true) return claim;
        if (await _resolver.ResolveAsync(_settings.CheckTimeout, cancellationToken) is not { } source || !source.Matches(mount)
            || (source.Disk is { } disk && Mounter.IsSystemDisk(disk, MountTable.Read(), _directory)))
            return null;
        _claims.Save(new MountClaim(source, mount));
        return _claims.Claim;
    }

    private async Task<Unmounter> CreateUnmounterAsync()
    {
        var table = MountTable.Read();
        // This also claims a matching mount that a cancelled start, or the previous keeper, did not get to adopt.
        if (table.FindAt(_settings.At) is { } mount) await ClaimAsync(mount, CancellationToken.None);
        var (claim, disk) = (_claims.Claim, _claims.Claim?.Source.Disk);
        var hasLostDisk = disk is not null && (disk.IsReplaced() || (disk.IsRemoved() && !table.Entries.Any(disk.Backs)));
        // The device is verified even if this run never mounted it, or if it has come back under another number.
        if (_settings.Kind == MountKind.BlockDevice && (disk is null || hasLostDisk))
            (claim, disk) = (null, (await _resolver.ResolveAsync(_settings.CheckTimeout, CancellationToken.None))?.Disk);
        return new Unmounter(_settings, claim, disk, _commands, _family, _calls, _run.Log, _run.Time);
    }
}
