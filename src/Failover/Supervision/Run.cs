using System.Diagnostics;
using Membership.KeeperContract;
using Membership.ResourceTypes;

namespace Membership.Supervision;

/// <summary>One run of a resource, from its start command until nothing of it is left.</summary>
/// <remarks>This file has the dispatch and the start. Any thread may read <see cref="Record"/>.</remarks>
public sealed partial class Run
{
    private readonly SupervisionContext _context;
    private readonly IReadOnlyList<string>? _acceptedClaims;
    private IReadOnlyList<ResourceClaim>? _claims;   // null while they are unknown
    private IRunEffects? _resource;
    private (RunTimer Kind, long DueAt)? _timer;
    private bool _isAdopted;

    internal Run(SupervisionContext context, RunRecord record, long expiryCount, IReadOnlyList<string>? acceptedClaims) =>
        (_context, Record, ExpiryCount, _acceptedClaims) = (context, record, expiryCount, acceptedClaims);

    private enum RunTimer
    {
        RestartDelay,
        DiskCheck,
        CheckRetry,
        SlowStop,
        StopTimeout,
        StuckStop,
        StopRetry,
        LastAttempt,
    }

    public RunRecord Record { get; private set; }

    public RunPhase Phase { get; private set; }

    public ResourceDescriptor Descriptor => ResourceDescriptor.Named(Record.Type);

    internal IRunEffects Resource => _resource ?? throw new InvalidOperationException($"{Record.Name} has no resource yet");

    internal long NextDeadline => Math.Min(Math.Min(_timer?.DueAt ?? Moment.Never, NextLimitPoll), IsOverdue ? Moment.Never : GraceEnd);

    private Moment Now => _context.Now;

    private ISupervisorEffects Effects => _context.Effects;

    internal void Begin(IRunEffects resource, TimeSpan restartDelay)
    {
        _resource = resource;
        Record = Record with { AwaitsClaims = _acceptedClaims is not null && resource.ResolvesClaims };
        if (restartDelay > TimeSpan.Zero) Arm(RunTimer.RestartDelay, restartDelay);
    }

    internal void Adopt(IRunEffects resource)
    {
        (_resource, _isAdopted, Phase) = (resource, true, RunPhase.Waiting);
        if (Record.State is RunState.Stopping) RequestStop("stopped on request");

        // The operator may have stopped the resource, and other starts rely on its report.
        if (Record is { State: RunState.Running, IsOnHold: true })
            _problem = (Trouble.Unknown, "has not been checked since the keeper restarted", Now.Ns);
    }

    /// <param name="failure">Why the state file could not be written, or null if it has been.</param>
    internal void OnSaved(string? failure)
    {
        ConfirmPolicy(isSaved: failure is null);
        if (Phase is not RunPhase.Saving) return;
        if (failure is null) Phase = RunPhase.Waiting;
        else EndUnsaved(failure);
    }

    /// <summary>Leaves <see cref="RunPhase.Waiting"/>, unless the start has to wait longer.</summary>
    internal void Proceed(bool hasEarlierRun)
    {
        if (_isAdopted)
        {
            if (Record.AwaitsClaims) EndUntouched(ClaimsNotAccepted);
            else if (Record.AwaitsIdleDisk) EndUntouched(DiskWaitEnded);
            else Start();
            return;
        }

        if (!IsStopRequested && (hasEarlierRun || _timer is not null || !IsCovered)) return;
        if (Record.AwaitsClaims)
        {
            Enter(RunPhase.ResolvingClaims);
            Resource.BeginResolveClaims();
        }
        else if (Record.AwaitsIdleDisk) AwaitIdleDisk();
        else if (_stopRequest is { } request) Stop(request);
        else Start();
    }

    internal void OnEvent(RunEvent runEvent)
    {
        switch (Phase, runEvent)
        {
            case (_, RunEvent.Released): OnReleased(); break;
            case (RunPhase.Ended, _): break;
            case (_, RunEvent.ClaimsResolved resolved): OnClaimsResolved(resolved.Claims); break;
            case (_, RunEvent.HostFactsChanged): Effects.Save(); break;
            case (_, RunEvent.Exited exited): OnExited(exited); break;
            case (_, RunEvent.FreezeVerified freeze): OnFreezeVerified(freeze.HasEscapedProcesses); break;
            case (RunPhase.ResolvingClaims, RunEvent.ActionFailed failed): EndUntouched(ToCause(failed)); break;
            case (RunPhase.AwaitingIdleDisk, RunEvent.DiskChecked check): OnDiskChecked(check.Obstacle); break;
            case (_, RunEvent.DiskChecked): break;
            case (RunPhase.Starting, RunEvent.WaitsAsBackup backup): ReportProblem(Trouble.Backup, backup.Reason); break;
            case (_, RunEvent.WaitsAsBackup): break;
            case (RunPhase.Cancelling, _): OnCancelled(); break;
            case (RunPhase.Starting, RunEvent.Started started): OnStarted(started.HasHealthCheck); break;
            case (_, RunEvent.CheckDue) when IsActive: OnCheckDue(); break;
            case (_, RunEvent.Checked check) when IsActive: OnChecked(check.Result); break;
            case (_, RunEvent.ActionFailed failed) when IsActive: Interrupt(ToCause(failed), awaitsResult: false); break;
            case (RunPhase.Stopping, RunEvent.Stopped stopped): Finish(stopped); break;
            case (RunPhase.Stopping, RunEvent.StopFailed failed): OnStopFailed(failed); break;
            case (_, RunEvent.Stopped or RunEvent.StopFailed) when IsReleasing: break;
            case (RunPhase.Diagnosing, RunEvent.Diagnosed diagnosis): End(diagnosis); break;
            default: throw new UnreachableException($"{Record.Name}: {runEvent} in phase {Phase}");
        }
    }

    internal void OnTick()
    {
        if (Resource.WasThawed) Kill();
        PollLimit();
        if (IsActive) ReportExternalWorkload();
        if (_timer is not var (kind, dueAt) || Now.Ns < dueAt) return;
        _timer = null;
        switch (kind)
        {
            case RunTimer.RestartDelay: break;
            case RunTimer.DiskCheck: Resource.BeginCheckDisk(); break;
            case RunTimer.CheckRetry: Check(); break;
            case RunTimer.SlowStop: OnSlowStop(); break;
            case RunTimer.StopTimeout: OnStopTimeout(); break;
            case RunTimer.StuckStop: ReportStuck(Resource.OverdueStopReason ?? "is still running after being killed"); break;
            case RunTimer.StopRetry: AttemptStop(); break;
            case RunTimer.LastAttempt: Finish(_outcome); break;
            default: throw new UnreachableException($"timer {kind}");
        }
    }

    /// <param name="isExclusive">The flag of a repeated start command, or null if it has none.</param>
    internal void SetExclusive(bool? isExclusive)
    {
        if (isExclusive is not { } value || Record.Exclusive == value) return;
        Record = Record with { Exclusive = value };
        Log(value ? "is now exclusive (must never run on two nodes at once)" : "is no longer exclusive");
        Effects.Save();
    }

    /// <summary>Returns whether the resource is simply running, so that it can continue under the name in the command.</summary>
    internal bool CanContinueAs(KeeperCommand.Start start) =>
        IsActive && IsCovered && Record.State is RunState.Running && Record.Type == start.Type;

    internal RunRecord GetRecordAs(KeeperCommand.Start start) => Record with
    {
        Name = start.Name,
        StartNumber = start.StartNumber,
        StartedAs = Record.StartedAs ?? new RunIdentity(Record.Name, Record.StartNumber),
    };

    internal void ContinueAs(KeeperCommand.Start start)
    {
        Record = GetRecordAs(start);
        SetExclusive(start.Exclusive);
        Resource.OnRenamed();
        SendRunning();
        RepeatReports();
        SendSuspension();
    }

    private void OnClaimsResolved(IReadOnlyList<ResourceClaim> claims)
    {
        _claims = claims;
        SendClaims();
        if (Phase is not RunPhase.ResolvingClaims) return;
        if (claims.All(claim => _acceptedClaims?.Contains(claim.ToString()) == true))
        {
            Record = Record with { AwaitsClaims = false };
            Effects.Save();
            Enter(RunPhase.Waiting);
        }
        else EndUntouched(ClaimsNotAccepted);
    }

    private void Start()
    {
        Enter(RunPhase.Starting);
        BeginStep();
        if (_isAdopted) Resource.BeginAdopt();
        else Resource.BeginStart();

        // A run that has to stop is adopted all the same, so that its stop finds the processes.
        if (_stopRequest is { } request) Interrupt(request, awaitsResult: true);
    }

    private void OnStarted(bool hasHealthCheck)
    {
        VerifyFreeze();   // A run that was frozen before its adoption knows its processes only now.
        ReportExternalWorkload();
        if (Record.State is RunState.Starting && hasHealthCheck) AwaitHealth();
        else
        {
            if (!AwaitsFirstCheck) ReportRunning();
            BeginMonitoring();
        }
    }

    private void Enter(RunPhase phase) => (Phase, _timer) = (phase, null);

    private void Arm(RunTimer timer, TimeSpan delay) => _timer = (timer, Now.After(delay));
}
