using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.Keeper.Services;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Text;

namespace Membership.Keeper.Systemd;

/// <summary>The <c>systemd</c> resource type: a unit, together with the units that systemd stops with it.</summary>
/// <remarks>Unlike a script's, a unit's status is reliable. A unit can also be frozen, and can be stopped by a package upgrade.</remarks>
internal sealed class SystemdResource
    : ServiceResource, IExplainsFailures, IHasJournal, IHasMountConditions, IFreezable, IObservesFreeze, IObservesLeaseRestored
{
    /// <summary>The interval between looks at the units while one of them is about to start.</summary>
    private static readonly TimeSpan MemberPollInterval = TimeSpan.FromMilliseconds(500);

    private readonly UnitDropIns _dropIns;
    private readonly UnitGates _gates;
    private readonly UnitPermits _permits;
    private readonly FrozenUnitWatch _frozenWatch;
    private readonly PackageUpgradeWait _upgrade;
    private readonly UnitJournal _journal;
    private readonly TimeSpan _recordedStopTimeout;
    private SystemdService _unit;
    private string? _lastReport;   // The status at which the units were last discovered.
    private int? _lastRestartCount;   // systemd's restart count at the last status query.

    public SystemdResource(SystemdSettings settings, RunContext run, KeeperServices services, UnitDropIns dropIns)
        : base(settings, environment: null, run, services)
    {
        (_unit, _recordedStopTimeout) = (new SystemdService(settings), TimeSpan.FromMilliseconds(run.Record.StopTimeoutMs));
        (_dropIns, _gates, _permits) = (dropIns, services.UnitGates, services.UnitPermits);
        _upgrade = new PackageUpgradeWait(Units, Commands, Path.Combine(services.Directory, $"{run.Record.StartNumber}.upgrade"), run);
        _frozenWatch = new FrozenUnitWatch(settings.Unit, Units, StopFrozenUnits, Time, ForcedStop);
        _journal = new UnitJournal(
            settings.Unit, run.Record.State is RunState.Starting ? Time.GetUtcNow() : null, services.Children, run.OpenCommandOutput, Time);
    }

    protected override IServiceCommands Service => _unit;

    protected override TimeSpan? ConfiguredStopTimeout => _dropIns.GetTimeouts(_unit.Unit).Stop;

    public override async Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken)
    {
        await FindUnitOnceAsync(cancellationToken);
        if (_upgrade.IsActive && !Starting.IsCompleted) return DescribeTransition("is starting after a package upgrade");
        var status = await QueryStatusAsync(cancellationToken);
        if (status.State == ServiceState.Exiting)
        {
            // Most units come to rest at once, and their status then explains more.
            await Task.Delay(MemberPollInterval, Time, cancellationToken);
            status = await QueryStatusAsync(cancellationToken);
        }

        var mayHaveOtherUnits = _upgrade.IsActive || MayHaveBeenRestartedByHand;
        if (await FollowPackageUpgradeAsync(status, cancellationToken))
            return DescribeTransition("is waiting for a package upgrade") with { AwaitsPackageUpgrade = true };
        if (status.State == ServiceState.Running && mayHaveOtherUnits) await FindUnitAgainAsync(cancellationToken);
        else if (status.State == ServiceState.Running && (status.Report != _lastReport || Units.Members.Count > 1))
            _lastReport = await DiscoverUnitsAsync(cancellationToken) ? status.Report : null;

        // Treat a restart by systemd as a failure. The cluster counts failures and moves a failing service, whereas systemd would restart
        // it forever.
        var isRestarted = status.Restarts > _lastRestartCount;
        if (status.State != ServiceState.Unknown) _lastRestartCount = status.Restarts;
        return status.State switch
        {
            ServiceState.Running when isRestarted => new(Health.Exited, $"{_unit.Name} exited and was restarted by systemd"),
            ServiceState.Running => HealthCheckResult.Healthy,
            ServiceState.Transitioning => DescribeTransition(status.Description),
            ServiceState.Exiting => DescribeFailure(Health.Exited, status),
            ServiceState.Restarting or ServiceState.Stopped => DescribeFailure(Health.Exited, status) with { IsStopped = true },
            _ => DescribeFailure(Health.NoResponse, status),
        };
    }

    public override Task WaitForNextCheckAsync(TimeSpan interval, TimeProvider time, CancellationToken cancellationToken)
    {
        var isUnchecked = _lastRestartCount is null;   // adopted, and possibly stopped while no keeper watched
        var isSettling = interval > MemberPollInterval
            && (isUnchecked || Units.Members.Any(static unit => unit.IsInactiveOrFailed && unit.HasJob));
        return base.WaitForNextCheckAsync(isSettling ? MemberPollInterval : interval, time, cancellationToken);
    }

    public override void SetChecks(string json)
    {
        SetTimeouts(SystemdSettings.Parse(json));
        _lastReport = null;
    }

    public override Task AbandonAsync()
    {
        _permits.RemoveRun(Hold);
        return base.AbandonAsync();
    }

    public Task DropConditionsExceptAsync(IReadOnlyList<string> mountPoints) => _dropIns.DropConditionsExceptAsync(_unit.Unit, mountPoints);

    public Task<string> ReadFailureDetailsAsync() => IsStarted ? _journal.ReadSuffixAsync() : Task.FromResult("");

    public Task<string> ReadJournalAsync(DateTimeOffset? until) => _journal.ReadRecentAsync(until);

    public IReadOnlyList<ControlGroup> FindCgroupsToFreeze() => Units.FindCgroupsToFreeze();

    public bool HasEscapedProcesses() => Units.HasEscapedMainProcess();

    public void OnFrozen() => _frozenWatch.Begin();

    public void OnLeaseRestored(long expiryCount) => _frozenWatch.End();

    /// <summary>After a change of the configuration, the unit or a part of it may still have the gate of another resource.</summary>
    protected override Task CheckCanStartAsync(CancellationToken cancellationToken) =>
        Task.WhenAny(_gates.Settled).WaitAsync(cancellationToken);

    protected override void OnStarting() => _permits.AddRun(Hold, _unit.Unit);

    /// <summary>A start that is not over at once has its units looked up, for their timeouts and for a forced stop.</summary>
    protected override async Task ObserveStartAsync(Task command, Func<TimeSpan> getRemaining, CancellationToken cancellationToken)
    {
        while (Units.Members.Count == 0 && getRemaining() > MemberPollInterval
            && await Task.WhenAny(command, Task.Delay(MemberPollInterval, Time, cancellationToken)) != command)
            _ = await DiscoverUnitsAsync(cancellationToken);
    }

    protected override async Task<string?> ConfirmStartAsync(ExitStatus exitStatus, CancellationToken cancellationToken)
    {
        // systemctl fails if systemd re-executes itself during the call, but the start job still completes. So check the status before
        // failing.
        var status = exitStatus.IsSuccess ? null : await QueryStatusWithRetryAsync(cancellationToken);
        await FindUnitOnceAsync(cancellationToken);
        if (status is null or { State: ServiceState.Running or ServiceState.Transitioning }) return null;
        if (Units.Members is [{ HasStartTimedOut: true, Timeouts.Start: { } limit }, ..])
            return $"systemd gave up after {limit.TotalSeconds} s; set a start_timeout above that if it needs longer";
        return SystemdService.RemoveJournalHint(Commands.Log.LastLine) switch
        {
            null => DescribeFailedStartCommand(exitStatus),
            "" => $"it {status.Description}",
            var message => ConfidentialText.Mark(message),
        };
    }

    /// <summary>A unit without processes, such as postgresql.service, has the state of its running parts.</summary>
    protected override void OnUnitWithoutProcesses(IReadOnlyList<string> runningParts)
    {
        if (runningParts.Count > 0) _unit = _unit.WithParts(runningParts);
    }

    protected override void OnStopRequested()
    {
        _permits.RemoveRun(Hold);
        _upgrade.End();
    }

    protected override async Task FindUnitsToStopAsync()
    {
        await _frozenWatch.Completion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await FindUnitWithRetryAsync();
        if (Units.Members.Count > 0) _ = await DiscoverUnitsAsync(CancellationToken.None);
    }

    protected override async Task<string?> GetUnconfirmedStopReasonAsync() =>
        await FindUnitOnceAsync(CancellationToken.None)
            ? await UnitStopper.GetUnconfirmedStopReasonAsync()
            : $"systemd did not report which units belong to {_unit.Name}";

    /// <summary>Returns true if a package upgrade has stopped the unit, and starts the unit again when that is over.</summary>
    private async Task<bool> FollowPackageUpgradeAsync(ServiceStatus status, CancellationToken cancellationToken)
    {
        if (Hold.IsSet) return false;
        var step = await _upgrade.DecideAsync(status, cancellationToken);
        if (step == PackageUpgradeWait.Step.StartUnit && !ForcedStop.IsCancellationRequested)
            (_, Starting) = Commands.Spawn(_unit.StartCommand);
        return step != PackageUpgradeWait.Step.None;
    }

    private HealthCheckResult DescribeTransition(string description) => new(Health.Transitioning, $"{_unit.Name} {description}")
    {
        TransitionTimeout = Timeouts.GetStop(_recordedStopTimeout) + StartTimeout
            + (_upgrade.IsActive ? KeeperEvent.Troubled.PackageUpgradeWaitMax : TimeSpan.Zero),
    };

    private HealthCheckResult DescribeFailure(Health health, ServiceStatus status) =>
        new(health, $"{_unit.Name} {status.Description}", IsAlive: HaveUnitsProcesses || _upgrade.HasTimeLeft);

    private void StopFrozenUnits(string reason)
    {
        ForceStop();
        End($"was stopped because this node's lease expired, and {reason}");
    }
}
