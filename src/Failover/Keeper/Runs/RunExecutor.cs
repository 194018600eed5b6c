using System.Diagnostics.CodeAnalysis;
using Membership.Keeper.Containers;
using Membership.Keeper.Mounts;
using Membership.Keeper.Output;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Runs;

/// <summary>Performs the core's effects for one run on its <see cref="IResource"/>, and reports the results to the core.</summary>
/// <remarks>Actions run on the thread pool. Tokens are cancelled asynchronously, so that no adapter runs on the lease thread.</remarks>
/// <param name="record">The record with which the run was started or adopted.</param>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation token sources have no timer, so they hold nothing to free.")]
internal sealed partial class RunExecutor(
    Run run, StoredRun record, IResource resource, HoldFlag hold, SupervisorDriver driver, KeeperServices services)
    : IRunEffects
{
    private readonly IResolvesClaims? _claims = resource.Find<IResolvesClaims>();
    private readonly IHoldsAddress? _address = resource.Find<IHoldsAddress>();
    private readonly IFreezable? _freezable = resource.Find<IFreezable>();
    private readonly CheckWatch _checkWatch = new(services.Time);
    private readonly CancellationTokenSource _cancelled = new();
    private readonly CancellationTokenSource _killed = new();
    private volatile StoredRun _facts = record;   // only the action in progress replaces it
    private volatile IResource _resource = resource;   // likewise
    private TaskCompletionSource? _waitEnd;
    private Task _cancellation = Task.CompletedTask;
    private bool _areClaimsResolved;
    private volatile bool _isHealthy;

    // A previous keeper may have left them frozen.
    private List<ControlGroup> _frozen = [.. FindCgroups(record).OfType<ControlGroup>().Where(static group => group.IsFrozen)];

    public Run Run => run;

    public required RunOutput Output { get; init; }

    /// <summary>Null for a type whose stop needs no program of the operator's.</summary>
    public required StopWaiver? Waiver { get; init; }

    /// <summary>Returns a task that completes when the host is ready for the start.</summary>
    public required Func<Task> WaitForHost { get; init; }

    /// <summary>The command that began the run. Null for an adopted run.</summary>
    public required KeeperCommand.Start? Command { get; init; }

    /// <summary>Has the resource that belongs at this mount point checked at once.</summary>
    public required Action<string> CheckMountAt { get; init; }

    public required ForeignUsers ForeignUsers { get; init; }

    /// <summary>Returns the resource with the checks of a record.</summary>
    public required Func<IResource, StoredRun, Task<IResource>> ChangeChecks { get; init; }

    public bool ResolvesClaims { get; } = resource.Find<IResolvesClaims>()?.ResolvesClaims == true;

    public TimeSpan StartTimeout => _resource.StartTimeout;

    public bool IsFrozen => _frozen.Count > 0;

    public bool WasThawed => _frozen.Exists(static group => !group.IsFrozen);

    /// <summary>Returns the record for the state file, with what the next keeper needs to find the processes.</summary>
    public StoredRun AddHostFacts(RunRecord current)
    {
        var facts = _facts;
        return StoredRun.Create(current, facts.Group) with
        {
            Trace = facts.Trace,
            RanBeforeStart = facts.RanBeforeStart,
            CgroupsToFreeze = facts.CgroupsToFreeze,
        };
    }

    public IEnumerable<ScanWarning> ListWarnings()
    {
        if (_address?.AddressConflict is { } conflict) yield return new ScanWarning(run.Record.Name, "claimed", conflict, "");
        if (_isHealthy && _resource.Find<IReportsWriteFaults>()?.WriteFault is { } fault)
            yield return new ScanWarning(run.Record.Name, "writes-fail", fault, "");
        if (run.Record.State is RunState.Running && _resource.Find<IReportsFrequentFailures>()?.FrequentFailures is { } failures)
            yield return new ScanWarning(run.Record.Name, "checks-fail", HideSecrets(failures), "");
        if (_facts.CgroupsToFreeze?.Any(ContainerEngine.IsStoppedAtShutdown) == true)
            yield return new ScanWarning(run.Record.Name, "stops-early", "its container runs in machine.slice", "");
        TimeSpan[] durations = [_checkWatch.Elapsed, _resource.Find<IChecksInBackground>()?.CheckDuration ?? TimeSpan.Zero];
        if (run.Record is { State: RunState.Running, IsOnHold: false } current
            && OverdueChecks.Describe(durations.Max(), current.Settings) is { } overdue)
            yield return new ScanWarning(current.Name, "check-overdue", overdue, "");
    }

    /// <summary>Returns the cgroups that are known to hold the resource's processes.</summary>
    public IEnumerable<ControlGroup> ListCgroups() => FindCgroups(_facts).Append(ControlGroup.Find(_facts.Group)).OfType<ControlGroup>()
        .Concat(_resource.Find<IHasUnits>()?.UnitCgroups ?? []);

    public void AnnounceAddress()
    {
        if (!run.IsStopRequested) _address?.AnnounceAddress();
    }

    public void BeginResolveClaims() => Launch(() => PerformAsync(RunFailureKind.ClaimsUnresolved, async () =>
    {
        _areClaimsResolved = true;
        return await ResolveClaimsAsync(_killed.Token);
    }));

    public void BeginCheckDisk() =>
        Launch(async () => Report(new RunEvent.DiskChecked(await ForeignUsers.DescribeAsync(Command?.IdleMountPoints ?? []))));

    public void BeginStart() => driver.Enqueue(() => Launch(async () =>
    {
        await WaitForHost().WaitAsync(_cancelled.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await StartAndWatchAsync(isAdopted: false);
    }));

    public void BeginAdopt() => Launch(() => StartAndWatchAsync(isAdopted: true));

    public void BeginWaitForCheck(TimeSpan? limit)
    {
        var end = _waitEnd = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Launch(() => PerformAsync(RunFailureKind.CannotCheck, () => WaitForCheckAsync(limit, end.Task)));
    }

    public void BeginCheck() => Launch(() => PerformAsync(RunFailureKind.CannotCheck, CheckAsync));

    public void BeginVerifyFreeze() => Task.Run(() =>
    {
        lock (services.Lease.Gate) SecureFreeze();
        Report(new RunEvent.FreezeVerified(_freezable?.HasEscapedProcesses() == true));
    }).StopProcessOnFailure("suspending resources");

    public void EndWait() => _waitEnd?.TrySetResult();

    public void Cancel()
    {
        if (run.IsStopRequested) _address?.OnStopRequested();
        _cancellation = _cancelled.CancelAsync();
    }

    public void SetHold(bool isOnHold) => hold.Set(isOnHold);

    public void Kill()
    {
        _killed.CancelAsync().LogOnFailure("cancelling the queries of a resource");
        _resource.ForceStop();
    }

    public bool TryFreeze()
    {
        var groups = FindCgroups(_facts).ToList();
        _frozen = [.. groups.OfType<ControlGroup>().Where(services.Children.TryFreeze)];
        driver.Freezes.UnionWith(_frozen.Select(group => (run, group.Path)));
        return groups.Count > 0 && _frozen.Count == groups.Count;
    }

    /// <summary>Thawing fails only for a cgroup that no longer exists.</summary>
    public void Thaw()
    {
        LeaveSharedCgroupsFrozen();
        foreach (var group in _frozen) _ = group.TrySetFrozen(false);
        _frozen = [];
    }

    public void Resume(long expiryCount)
    {
        // First, because an adapter may watch until then that its cgroups stay frozen.
        _resource.Find<IObservesLeaseRestored>()?.OnLeaseRestored(expiryCount);
        LeaveSharedCgroupsFrozen();
        ProcessFamily.Signal(ListFrozenProcesses(), ProcessCalls.SignalContinue);
        Thaw();
    }

    public void OnRenamed() => driver.Enqueue(driver.PublishNames);

    private async Task StartAndWatchAsync(bool isAdopted)
    {
        var start = PerformAsync(RunFailureKind.StartFailed, () => StartAsync(isAdopted));
        _ = Launch(async () =>
        {
            await Task.WhenAny(_resource.Ended.WaitAsync(_cancelled.Token));
            await ReportExitAsync();
        });
        await start;
    }

    private async Task<RunEvent> StartAsync(bool isAdopted)
    {
        _address?.OnBackup(reason => Report(new RunEvent.WaitsAsBackup(HideSecrets(reason))));
        if (isAdopted) _resource.Adopt(_facts.Trace);
        else
        {
            _cancelled.Token.ThrowIfCancellationRequested();
            services.Addresses.FindCheck(run.Record.Name)?.CheckNow();   // The cluster ends the start if another node is ready.
            using var mounts = await GuardMountsAsync();
            await _resource.StartAsync(_cancelled.Token);
        }

        var ranBeforeStart = _resource.Find<IMayRunBeforeStart>()?.RanBeforeStart == true;
        _facts = _facts with { Trace = _resource.MainProcess, RanBeforeStart = ranBeforeStart };
        if (ResolvesClaims && !_areClaimsResolved) ReportClaimsAsync().LogOnFailure($"resolving the claims of {run.Record.Name}");
        if (_facts.CgroupsToFreeze is null) _ = RecordCgroupsToFreeze();   // An adopted unit is known only after its first check.
        await ApplyNewChecksAsync();
        return new RunEvent.Started(HasHealthCheck: _resource.HealthCheckInterval is not null);
    }

    private async Task<MountGuard?> GuardMountsAsync()
    {
        var mountPoints = Command?.MountPoints ?? [];
        if (_resource.Find<IHasMountConditions>() is { } unit)
            await unit.DropConditionsExceptAsync(mountPoints).WaitAsync(_cancelled.Token);
        return Command is { MayLackMounts: true }
            ? null
            : await MountGuard.AcquireAsync(mountPoints, CheckMountAt, services.Time, _cancelled.Token);
    }

    private async Task ReportClaimsAsync() => Report(await ResolveClaimsAsync(_cancelled.Token));

    private async Task<RunEvent> ResolveClaimsAsync(CancellationToken cancellationToken) =>
        new RunEvent.ClaimsResolved(_claims is null ? [] : await _claims.ResolveClaimsAsync(cancellationToken));

    private async Task<RunEvent> WaitForCheckAsync(TimeSpan? limit, Task end)
    {
        await ApplyNewChecksAsync();
        var interval = _resource.HealthCheckInterval ?? Timeout.InfiniteTimeSpan;
        using var wait = CancellationTokenSource.CreateLinkedTokenSource(_cancelled.Token);
        var due = _resource.WaitForNextCheckAsync(limit < interval ? limit.Value : interval, services.Time, wait.Token);
        if (await Task.WhenAny(due, end, _restart.CheckRequested) != due) await wait.CancelAsync();
        await Task.WhenAny(due);
        if (!due.IsCanceled) await due;
        return new RunEvent.CheckDue();
    }

    private async Task<RunEvent> CheckAsync()
    {
        await ApplyNewChecksAsync();
        HealthCheckResult result;
        try
        {
            result = await CheckBetweenRestartsAsync();
        }
        catch (ResourceException e)
        {
            // The check cannot be run, for example while a package upgrade replaces the script.
            result = new HealthCheckResult(Health.CannotCheck, e.Message);
        }

        _isHealthy = result.Health is Health.Healthy;
        if (!_isHealthy) return new RunEvent.Checked(result with { Message = HideSecrets(result.Message) });
        if (RecordCgroupsToFreeze()) Report(new RunEvent.HostFactsChanged());
        return new RunEvent.Checked(result);
    }

    private async Task ApplyNewChecksAsync()
    {
        if (run.Record is var current && current.Settings == _facts.Settings) return;
        _facts = _facts with { Settings = current.Settings, State = current.State };
        _resource = await ChangeChecks(_resource, _facts.AsStarted());
    }

    /// <summary>Runs an action and reports its result. An unexpected exception fails only this resource.</summary>
    private async Task PerformAsync(RunFailureKind failure, Func<Task<RunEvent>> action)
    {
        RunEvent result;
        try
        {
            result = await action();
        }
        catch (OperationCanceledException)
        {
            result = new RunEvent.ActionFailed(failure, "was cancelled");
        }
        catch (ResourceException e)
        {
            result = new RunEvent.ActionFailed(_address?.Failure ?? failure, HideSecrets(e.Message));
        }
        catch (Exception e)
        {
            result = new RunEvent.ActionFailed(
                RunFailureKind.InternalError, HideSecrets($"failed because of an internal error in the keeper; please report it: {e}"));
        }

        // An exit explains more than the failure that follows from it.
        if (result is RunEvent.ActionFailed or RunEvent.Checked) await ReportExitAsync();
        Report(result);
    }

    private async Task ReportExitAsync()
    {
        if (!_resource.Ended.IsCompleted || _cancelled.IsCancellationRequested) return;
        var reason = HideSecrets(await _resource.Ended);
        Report(new RunEvent.Exited(reason, _address?.HasYielded == true, _address?.Failure ?? RunFailureKind.Exited));
    }

    /// <summary>Returns true if the cgroups have changed.</summary>
    private bool RecordCgroupsToFreeze()
    {
        List<string> paths = [.. _freezable?.FindCgroupsToFreeze().Select(static group => group.Path) ?? []];
        if (paths.SequenceEqual(_facts.CgroupsToFreeze ?? []) || driver.Query(_ => run.IsSuspended)) return false;
        _facts = _facts with { CgroupsToFreeze = paths };
        return true;
    }

    /// <summary>Leaves a SIGSTOP pending in the frozen processes, so that they stay halted if another program thaws them.</summary>
    private void SecureFreeze()
    {
        if (!IsFrozen) return;
        ProcessFamily.Pause(ListFrozenProcesses());
        _resource.Find<IObservesFreeze>()?.OnFrozen();
    }

    /// <summary>Only the last run that has frozen a cgroup thaws it. The others would take an earlier thaw for a foreign one.</summary>
    private void LeaveSharedCgroupsFrozen()
    {
        driver.Freezes.RemoveWhere(freeze => freeze.Run == run);
        _frozen.RemoveAll(group => driver.Freezes.Any(freeze => freeze.Cgroup == group.Path));
    }

    private IEnumerable<ProcessKey> ListFrozenProcesses() => _frozen.SelectMany(static group => group.ListProcessKeys());

    private static IEnumerable<ControlGroup?> FindCgroups(StoredRun facts) => facts.CgroupsToFreeze?.Select(ControlGroup.Find) ?? [];

    /// <summary>A failure is fatal, because nothing else would stop the resource or report its stop.</summary>
    private Task Launch(Func<Task> work)
    {
        var task = Task.Run(work);
        task.StopProcessOnFailure($"supervising {run.Record.Name}");
        return task;
    }

    private void Report(RunEvent runEvent) => driver.Feed((core, now) => core.OnRunEvent(now, run, runEvent));

    private string HideSecrets(string text) => Output.HideSecrets(text);
}
