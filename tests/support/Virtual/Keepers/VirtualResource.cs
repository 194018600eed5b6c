using Membership.Failover;
using Membership.KeeperContract;
using Membership.ResourceTypes;
using Membership.Supervision;

namespace Membership.Virtual;

/// <summary>Performs the core's effects for one run on a simulated process, as a resource adapter of one keeper process does.</summary>
/// <remarks>A health check is due only after the process has appeared or vanished, so that a cluster at rest costs no events.</remarks>
internal sealed class VirtualResource(SimulatedCluster world, SimulatedHost host, Run run, VirtualService service) : IRunEffects
{
    private const long StepDelay = 4_000_000;
    private const long HealthCheckDelay = 500_000_000;

    private readonly int _generation = host.Keeper.Generation;
    private SlowAction? _action;
    private bool _hasFailedToStop;

    private enum SlowAction
    {
        Start,
        Wait,
        Stop,
    }

    public Run Run => run;

    public VirtualService Service => service;

    public string Name => service.Spec.Name;

    /// <summary>The definition in the last command that has asked for a rename.</summary>
    public ResourceSpec? NextSpec { get; set; }

    public bool HasProcess => Keeper.Processes.Contains(service.Number);

    public bool ResolvesClaims => Claims.Count > 0;

    public TimeSpan StartTimeout => TimeSpan.MaxValue;

    public bool IsStoppingGracefully => !service.IsHung;

    public TimeSpan? StopTimeLeft => null;

    public string? OverdueStopReason => null;

    public TimeSpan? ExternalStopLimit => IsExternal ? service.Spec.StopTimeout : null;

    public bool IsFrozen => service.IsFrozen;

    public bool WasThawed => false;

    private bool IsExternal => world.ExternalWorkloads.Contains(Name);

    private VirtualKeeper Keeper => host.Keeper;

    private IReadOnlyList<ResourceClaim> Claims => world.Services?.ResolveClaims(service.Spec) ?? [];

    public void BeginResolveClaims() => Report(new RunEvent.ClaimsResolved(Claims));

    public void BeginCheckDisk() => Report(new RunEvent.DiskChecked(Obstacle: null));

    public void BeginStart()
    {
        world.Services?.OnStarting(host, service.Spec, service.Number);
        world.CheckResourceStart(host, service.Spec, service.Number);
        AddProcess();
        (_action, service.ExpiryCount, host.HasHadGrant) = (SlowAction.Start, Keeper.ExpiryCount, true);
        Keeper.ResourceStartCount++;
        world.WriteTraceLine(host, $"{(host.Unmanaged.Remove(Name) ? "adopts" : "starts")} {service}");
        ScheduleStartCompletion();
        ScheduleDefect();
    }

    public void BeginAdopt()
    {
        _action = SlowAction.Start;
        if (ResolvesClaims) BeginResolveClaims();
        if (run.Record.State is RunState.Starting) ScheduleStartCompletion();
        else CompleteStart();
        if (!HasProcess) Later(0, NoticeChange);
        ScheduleDefect();
    }

    public void BeginWaitForCheck(TimeSpan? limit)
    {
        _action = SlowAction.Wait;
        if (Keeper.FindCheckFailure(Name) is not null) Later(HealthCheckDelay, EndWait);
    }

    public void BeginCheck() => Report(new RunEvent.Checked(
        !HasProcess ? new HealthCheckResult(Health.Exited, "it is not running") { IsStopped = true }
        : Keeper.FindCheckFailure(Name) is { } failure
            ? new HealthCheckResult(failure, "its check fails") { FailingFor = Keeper.GetFailingTime(Name) }
        : HealthCheckResult.Healthy));

    public void BeginStop(StopCause cause, KeeperCommand.SetHold? release)
    {
        _action = SlowAction.Stop;
        if (!HasProcess) Complete(SlowAction.Stop, new RunEvent.Stopped());
        else if (!service.IsTerminating) Terminate(isCommanded: cause.Failure is null);
        else if (service.IsHung && !_hasFailedToStop) FailStop();
    }

    public void BeginRelease()
    {
        if (service.ExpiryCount is not null) world.Services?.OnAbandoned(host, service.Spec);
        Keeper.Processes.Remove(service.Number);
        _action = null;
        Report(new RunEvent.Released());
    }

    public void BeginDiagnose() => Report(new RunEvent.Diagnosed("", LacksPrerequisites: false));

    public void BeginVerifyFreeze() => Report(new RunEvent.FreezeVerified(HasEscapedProcesses: false));

    public void EndWait() => Complete(SlowAction.Wait, new RunEvent.CheckDue());

    public void Cancel()
    {
        Complete(SlowAction.Start, new RunEvent.ActionFailed(RunFailureKind.StartFailed, "was cancelled"));
        EndWait();
    }

    public void SetHold(bool isOnHold) { }   // a simulated process repairs nothing by itself

    public void OnSuperseded() => world.WriteTraceLine(host, $"learns that {service} is superseded");

    public void Kill()
    {
        if (service.IsHung || IsExternal) return;
        if (HasProcess) Keeper.KilledProcessCount++;
        Keeper.Processes.Remove(service.Number);
        Complete(SlowAction.Stop, new RunEvent.Stopped());
    }

    public bool TryFreeze() => service.IsFrozen = !IsExternal;

    public void Thaw()
    {
        if (HasProcess) throw new InvariantViolationException("I80", $"node {host.Id} thaws {service} without a confirmed grant");
        service.IsFrozen = false;
    }

    public void Resume(long expiryCount)
    {
        service.IsFrozen = false;
        if (service.ExpiryCount is null) return;   // nothing continues, and the start will be checked
        world.CheckResourceResumes(host, service.Spec, run.Record.ExpiryPolicy?.Action ?? LeaseExpiryAction.Stop);
        service.ExpiryCount = expiryCount;
    }

    public void OnRenamed()
    {
        var hadProcess = HasProcess;
        Keeper.Processes.Remove(service.Number);
        (service.Spec, service.Number) =
            (NextSpec ?? throw new InvalidOperationException("nobody asked for a rename"), run.Record.StartNumber);
        if (hadProcess) AddProcess();
        world.OnResourceRenamed(host, service.Spec);
    }

    public void OnEnded() => Keeper.Forget(this);

    public void CompleteStart() => Complete(SlowAction.Start, new RunEvent.Started(HasHealthCheck: true));

    /// <summary>Starts or ends the process behind the keeper's back.</summary>
    public void SetRunning(bool isRunning)
    {
        if (isRunning) AddProcess();
        else Keeper.Processes.Remove(service.Number);
        Later(HealthCheckDelay, NoticeChange);
    }

    /// <summary>Ends a process that has been asked to stop.</summary>
    public void EndProcess()
    {
        service.IsHung = false;
        Keeper.Processes.Remove(service.Number);
        Later(0, () => Complete(SlowAction.Stop, new RunEvent.Stopped()));
    }

    public void Yield() => Later(StepDelay, () =>
    {
        if (run.Phase is not RunPhase.Monitoring) return;
        Keeper.Processes.Remove(service.Number);
        Report(new RunEvent.Exited("another router is the master", HasYielded: true));
    });

    public void ScheduleDefect()
    {
        if (Keeper.FindDefect(Name) is not { } defect) return;
        Later(defect.FailsAfter, () =>
        {
            if (Keeper.FindDefect(Name) is null) ScheduleStartCompletion();
            else if (!service.IsTerminating)
            {
                if (!defect.NeverStops) Keeper.Processes.Remove(service.Number);
                Report(new RunEvent.Exited("exit status 1"));
            }
        });
    }

    private void ScheduleStartCompletion()
    {
        if (Keeper.FindDefect(Name) is { RunsFirst: false }) return;
        Later(DrawDelay(world.KeeperTiming?.MaxStartTime), () =>
        {
            if (_action is not SlowAction.Start || service.Spec.IsPrimaryRole || !HasProcess) return;
            if (Keeper.GetForeignMasterEnd(Name) - world.Now is > 0 and var remaining)
            {
                Report(new RunEvent.WaitsAsBackup("another router is the master"));
                Later(remaining, ScheduleStartCompletion);
            }
            else CompleteStart();
        });
    }

    /// <summary>A type that cannot be probed is known only by its process, so its exit ends the run even in maintenance.</summary>
    private void NoticeChange()
    {
        if (!HasProcess && (_action is SlowAction.Start || !run.Descriptor.CanProbe)) Report(new RunEvent.Exited("it ended by itself"));
        else EndWait();
    }

    private void Terminate(bool isCommanded)
    {
        service.IsTerminating = true;
        if (isCommanded) world.Services?.OnStopping(host, service.Spec, service.Number);
        if (world.KeeperTiming is { } delays && Keeper.TryHang(service))
        {
            Later(delays.MaxStopTime, FailStop);
            return;
        }

        var duration = (long?)ExternalStopLimit?.TotalNanoseconds ?? (run.Descriptor.IsService ? host.SlowStopTime : null)
            ?? DrawDelay(world.KeeperTiming?.MaxStopTime);
        world.WriteTraceLine(host, $"stops {service}, which takes {duration / 1_000_000} ms");
        Keeper.EndProcessAfter(duration, service);
    }

    /// <summary>Fails the first attempt. The second lasts as long as the process.</summary>
    private void FailStop()
    {
        _hasFailedToStop = true;
        if (service.IsHung) Complete(SlowAction.Stop, new RunEvent.StopFailed("the process does not exit"));
    }

    private void Complete(SlowAction action, RunEvent result)
    {
        if (_action != action) return;
        _action = null;
        Report(result);
    }

    /// <summary>Schedules a step for when the keeper is awake, unless the run or this keeper process has ended by then.</summary>
    private void Later(long delay, Action step) => Keeper.RunWhenAwake(delay, () =>
    {
        if (_generation == Keeper.Generation && run.Phase is not RunPhase.Ended) step();
    });

    private long DrawDelay(long? max) => max is { } limit ? Keeper.RandomDelay(StepDelay, limit) : StepDelay;

    private void AddProcess() => Keeper.Processes.Add(new ResourceProcesses.ResourceProcess(service.Spec, service.Number));

    private void Report(RunEvent runEvent) => Keeper.Report(run, runEvent);
}
