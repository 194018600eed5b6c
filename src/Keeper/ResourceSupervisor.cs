using Membership.Keeper.Fencing;
using Membership.Keeper.Holds;
using Membership.Keeper.Resources;
using Membership.Keeper.Suspension;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper;

/// <summary>Describes why a resource is being stopped and how long the stop may take.</summary>
/// <param name="Reason">The explanation shown to the operator.</param>
/// <param name="Failed">True if the stop was not requested.</param>
/// <param name="Timeout">The time allowed for a graceful stop before the resource is killed.</param>
internal sealed record StopCause(string Reason, bool Failed, bool LeaseEnded, TimeSpan Timeout);

/// <summary>
/// Supervises one hold (one run of a resource): starts the resource, monitors it, and stops it until nothing of it remains.
/// </summary>
internal sealed partial class ResourceSupervisor
{
    /// <summary>The stop timeout for the leftover processes of a resource that exited on its own.</summary>
    private static readonly TimeSpan LeftoverStopTimeout = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan PrerequisiteCheckTimeout = TimeSpan.FromMilliseconds(200);

    private readonly IResource _resource;
    private readonly Action<ResourceSupervisor> _onStateChanged;
    private readonly TimeProvider _time;
    private readonly Lock _recordGate = new();
    private volatile bool _isForceStopped;
    private volatile bool _isLeftRunning;   // The next keeper must not find the hold stopping, and complete that stop.
    private readonly TaskCompletionSource<StopCause> _stopRequested = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <param name="changed">Called after each state change. Calls are never concurrent.</param>
    public ResourceSupervisor(
        HoldRecord record, HoldSuspension suspension, IResource resource, MaintenanceFlag maintenance, Action<ResourceSupervisor> changed,
        TimeProvider time)
    {
        (Record, Suspension, Maintenance) = (record, suspension, maintenance);
        (_resource, _onStateChanged, _time) = (resource, changed, time);
    }

    /// <summary>Whether failed health checks are only reported. Stop requests apply regardless.</summary>
    public MaintenanceFlag Maintenance { get; }

    public HoldSuspension Suspension { get; }

    public required HoldClaims Claims { get; init; }

    public required HoldStopper Stopper { get; init; }

    /// <inheritdoc cref="KeeperEvent.Stopped.InDoubt"/>
    public bool IsInDoubt { get; private set; }

    public ResourceDescriptor Descriptor => ResourceDescriptor.Named(Record.Type);

    public bool IsStopRequested => _stopRequested.Task.IsCompleted;

    /// <summary>The state to persist, so that a restarted keeper can adopt the resource.</summary>
    public HoldRecord Record { get; private set; }

    /// <summary>A description of the resource's current state for the operator.</summary>
    public string StateDescription { get; private set; } = "is starting";

    /// <summary>Whether the lease had expired, and had not been confirmed for the resource since, when it stopped.</summary>
    public bool WasStoppedByLeaseExpiry { get; private set; }

    /// <summary>
    /// Whether the node meets the resource's prerequisites, as far as that can be checked without starting it. May block on disk I/O.
    /// </summary>
    public bool HasPrerequisites => _resource.HasPrerequisites;

    /// <summary>Whether a prerequisite was missing on this node when the resource failed.</summary>
    public bool LackedPrerequisites { get; private set; }

    /// <summary>Returns the warnings about the running resource.</summary>
    public IEnumerable<ScanWarning> ListWarnings()
    {
        if (_resource.AddressConflict is { } conflict) yield return new ScanWarning(Record.Name, "claimed", conflict, "");
        if (Record.State is HeldState.Running && _resource.FrequentFailures is { } failures)
            yield return new ScanWarning(Record.Name, "checks-fail", SecretFile.Hide(failures, Record.Settings), "");
    }

    /// <summary>Whether any part of the resource may still be active on this node.</summary>
    public bool MayBeActive => Record.State is not (HeldState.Stopped or HeldState.Failed);

    /// <summary>Completes when the resource has stopped completely.</summary>
    public Task Completion { get; private set; } = Task.CompletedTask;

    private TimeSpan StopTimeout => TimeSpan.FromMilliseconds(Record.StopTimeoutMs);

    /// <summary>Requests a stop. If several stops are requested, the first reason is kept.</summary>
    /// <param name="reason">The explanation shown to the operator.</param>
    /// <param name="timeoutMs">The stop timeout in milliseconds, or null to use the one from the start command.</param>
    public void RequestStop(string reason, long? timeoutMs = null) =>
        _stopRequested.TrySetResult(new StopCause(
            reason, Failed: false, LeaseEnded: false,
            timeoutMs is { } changed ? TimeSpan.FromMilliseconds(Math.Clamp(changed, 0, HeldResources.StopTimeoutMsMax)) : StopTimeout));

    /// <summary>Ends the hold and leaves the resource as it is, also if a stop has begun.</summary>
    public void Abandon()
    {
        _isLeftRunning = true;
        Stopper.Abandon();
        RequestStop("was given up on request");
    }

    /// <summary>Changes the record. The daemon's commands and the supervising task both do.</summary>
    public void UpdateRecord(Func<HoldRecord, HoldRecord> change)
    {
        lock (_recordGate) Record = change(Record);
    }

    /// <summary>Suspends the resource because the lease has expired. Returns false if it must be stopped instead.</summary>
    public bool TrySuspend(LeaseExpiry expiry) => !_isForceStopped && Suspension.TrySuspend(Record, expiry);

    /// <summary>Stops a suspended resource. One that has kept running gets its stop timeout.</summary>
    public void StopAfterGrace() =>
        _stopRequested.TrySetResult(new StopCause(
            "was stopped because this node's lease expired, and did not return within the grace", Failed: true, LeaseEnded: true,
            StopTimeout));

    /// <summary>Forces the resource to stop immediately, in any state, because the lease has expired.</summary>
    public void ForceStop()
    {
        _isForceStopped = true;
        _stopRequested.TrySetResult(
            new StopCause("was stopped because this node's lease expired", Failed: true, LeaseEnded: true, TimeSpan.Zero));
        Stopper.OnLeaseEnded();
        _resource.ForceStop();
    }

    /// <summary>Announces the resource's address on the network again, unless a stop has been requested.</summary>
    public void AnnounceAddress()
    {
        if (!_stopRequested.Task.IsCompleted) _resource.AnnounceAddress();
    }

    /// <summary>Starts supervising the resource in the background and returns immediately.</summary>
    /// <param name="predecessors">Completes when all earlier holds of the same resource have stopped.</param>
    /// <param name="isAdopted">True if a previous keeper process started the resource.</param>
    public void StartSupervising(Task predecessors, bool isAdopted)
    {
        Completion = Task.Run(() => SuperviseAsync(predecessors, isAdopted));
        Completion.StopProcessOnFailure($"supervising {Record.Name}");   // Fatal: nothing else would stop the resource or report its stop.
    }

    private async Task SuperviseAsync(Task predecessors, bool isAdopted)
    {
        await Task.WhenAny(predecessors, _stopRequested.Task);
        var refusal = Record.AwaitsClaims ? await CheckClaimsAsync(isAdopted) : null;
        var cause = refusal ?? (_stopRequested.Task.IsCompleted && !isAdopted ? await _stopRequested.Task : await RunAsync(isAdopted));
        Suspension.BeginStop();
        if (!_isLeftRunning) SetState(HeldState.Stopping, cause.Reason);
        var details = cause is { Failed: true, LeaseEnded: false } ? Task.Run(_resource.ReadFailureDetailsAsync) : Task.FromResult("");

        // The previous keeper may have started the resource without being able to record that.
        var outcome = refusal is null ? await Stopper.StopAsync(Record, cause, ReportSlowStop) : new StopOutcome(IsInDoubt: isAdopted);
        IsInDoubt = outcome.IsInDoubt;
        WasStoppedByLeaseExpiry = cause.LeaseEnded || !Suspension.IsCovered;
        LackedPrerequisites = cause is { Failed: true, LeaseEnded: false } && await IsPrerequisiteMissingAsync();
        SetState(cause.Failed ? HeldState.Failed : HeldState.Stopped, cause.Reason + outcome.Suffix + await details);
        if (ControlGroup.Find(Record.Group) is { } group) await group.RemoveAsync(_time);
    }

    /// <summary>Returns true if a prerequisite of the resource is missing. A disk that hangs counts as missing.</summary>
    private async Task<bool> IsPrerequisiteMissingAsync()
    {
        var check = Task.Run(() => _resource.HasPrerequisites);
        check.LogOnFailure($"checking the prerequisites of {Record.Name}");
        await Task.WhenAny(check, Task.Delay(PrerequisiteCheckTimeout, _time));
        return !check.IsCompletedSuccessfully || !await check;
    }

    /// <summary>Has the cluster accept the hold's claims. Returns null if it has, and otherwise why the hold ends untouched.</summary>
    private async Task<StopCause?> CheckClaimsAsync(bool isAdopted)
    {
        var (reason, hasFailed) = ("was not started, because the cluster first checks what it would occupy", false);
        try
        {
            if (!isAdopted && await Claims.ResolveAsync(Stopper.LeaseEnded))
            {
                UpdateRecord(static record => record with { AwaitsClaims = false });
                _onStateChanged(this);
                return null;
            }
        }
        catch (Exception e) when (e is ResourceException or OperationCanceledException)
        {
            (reason, hasFailed) = (e.Message, true);
        }

        await _resource.AbandonAsync();
        return _stopRequested.Task.IsCompleted
            ? await _stopRequested.Task
            : new StopCause(reason, hasFailed, LeaseEnded: false, TimeSpan.Zero);
    }

    private void ReportSlowStop(HeldResourceProblem kind, string reason)
    {
        if (kind == HeldResourceProblem.Stuck)
            StateDescription = SecretFile.Hide($"the stop failed and is being retried: {reason}", Record.Settings);
        if (kind == HeldResourceProblem.Stuck || Problem is null) ReportProblem(kind, reason);
    }

    private async Task<StopCause> RunAsync(bool isAdopted)
    {
        using var cancellation = new CancellationTokenSource();
        var work = StartAndMonitorAsync(isAdopted, cancellation.Token);
        var first = await Task.WhenAny(_stopRequested.Task, _resource.Ended, work);
        await cancellation.CancelAsync();
        var failure = await work;
        if (_stopRequested.Task.IsCompleted) return await _stopRequested.Task;
        var cause = first == _resource.Ended
            ? new StopCause(await _resource.Ended, Failed: !_resource.HasYielded, LeaseEnded: false, LeftoverStopTimeout)
            : new StopCause(failure, Failed: true, LeaseEnded: false, StopTimeout);
        return Record.State is HeldState.Running && Descriptor.AwaitsStopAfterFailure ? await WaitForStopCommandAsync(cause) : cause;
    }

    /// <summary>
    /// Reports a failure and lets the daemon stop the dependent resources first. A volume group or a file system cannot be stopped while
    /// it is in use, and a failed stop fences the node.
    /// </summary>
    private async Task<StopCause> WaitForStopCommandAsync(StopCause failure)
    {
        ReportProblem(HeldResourceProblem.Stopping, failure.Reason);
        return await _stopRequested.Task with { Reason = failure.Reason, Failed = true };
    }

    /// <summary>Starts or adopts the resource and runs its health checks until it fails. Returns the reason for the failure.</summary>
    private async Task<string> StartAndMonitorAsync(bool isAdopted, CancellationToken cancellationToken)
    {
        try
        {
            _resource.OnBackup(reason => ReportProblem(HeldResourceProblem.Backup, reason));
            if (isAdopted) _resource.Adopt(Record.Trace);
            else await _resource.StartAsync(cancellationToken);
            UpdateRecord(record => record with { Trace = _resource.MainProcess, RanBeforeStart = _resource.RanBeforeStart });
            if (Claims.AreUnknown) Claims.ResolveAsync(cancellationToken).LogOnFailure($"resolving the claims of {Record.Name}");
            HealthCheckResult? startFailure = null;
            if (Record.State is HeldState.Starting && _resource.HealthCheckInterval is not null)
            {
                SetState(HeldState.Starting, "was started; waiting for its first successful health check");
                startFailure = await WaitUntilHealthyAsync(cancellationToken);
            }

            var maintenanceChange = Maintenance.NextChange;
            var inMaintenance = Maintenance.IsSet;
            if (Record.CgroupsToFreeze is null) _ = RecordCgroupsToFreeze();   // An adopted unit is known only after its first check.
            if (startFailure is null) SetState(HeldState.Running, "is running");
            else if (inMaintenance) ReportFailureInMaintenance(startFailure);
            else return startFailure.Message;
            // The state of a resource that was adopted in maintenance is not known until it has been checked.
            return await MonitorAsync(isAdopted && inMaintenance ? Task.CompletedTask : maintenanceChange, cancellationToken);
        }
        catch (OperationCanceledException)
        {
            return "was cancelled";
        }
        catch (ResourceException e)
        {
            return e.Message;
        }
        catch (Exception e)
        {
            // An unexpected exception fails only this resource. The others keep running.
            return $"failed because of an internal error in the keeper; please report it: {e}";
        }
    }

    /// <summary>Returns true if the cgroups have changed.</summary>
    private bool RecordCgroupsToFreeze()
    {
        List<string> paths = [.. _resource.FindCgroupsToFreeze().Select(static group => group.Path)];
        if (Suspension.Expiry is not null || paths.SequenceEqual(Record.CgroupsToFreeze ?? [])) return false;
        UpdateRecord(record => record with { CgroupsToFreeze = paths });
        return true;
    }

    private void SetState(HeldState state, string reason)
    {
        UpdateRecord(record => record with { State = state });
        (StateDescription, Problem) = (SecretFile.Hide(reason, Record.Settings), null);
        _onStateChanged(this);
    }
}
