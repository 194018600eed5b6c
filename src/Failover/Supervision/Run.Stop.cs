using Membership.KeeperContract;

namespace Membership.Supervision;

/// <content>The end of a run. No stop is reported as certain before the host has confirmed it.</content>
public sealed partial class Run
{
    internal const long StopTimeoutMsMax = 24 * 60 * 60 * 1000;

    /// <summary>The stop timeout for the leftover processes of a resource that has exited by itself.</summary>
    private static readonly TimeSpan LeftoverStopTimeout = TimeSpan.FromSeconds(2);

    /// <summary>A resource that still exists this long after it was killed is stuck, probably on I/O and possibly for ever.</summary>
    private static readonly TimeSpan StuckReportDelay = TimeSpan.FromSeconds(30);

    /// <summary>How long a stop in progress may delay the end of a run that is abandoned.</summary>
    private static readonly TimeSpan LastAttemptWait = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan SlowReportDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan StopRetryInterval = TimeSpan.FromSeconds(1);

    private static readonly StopCause ClaimsNotAccepted =
        new(Failure: null, "was not started, because the cluster first checks what it would occupy", TimeSpan.Zero);

    private StopCause? _stopRequest;   // the first demand from the daemon or the lease
    private StopCause? _cause;
    private RunEvent.Stopped _outcome = new();
    private bool _isAbandoned;
    private bool _hasEndedWithoutLease;

    public bool IsStopRequested => _stopRequest is not null;

    /// <summary>The kind of failure that ends the run, if any.</summary>
    public RunFailureKind? Failure => _cause?.Failure;

    /// <summary>Whether a prerequisite was missing on this node when the resource failed.</summary>
    internal bool LacksPrerequisites { get; private set; }

    /// <summary>Whether the release is incomplete. It can outlast an abandoned run, because it waits for the last stop action.</summary>
    internal bool IsReleasing { get; private set; }

    private bool IsActive => Phase is RunPhase.Starting or RunPhase.AwaitingHealth or RunPhase.Monitoring;

    private bool HasActionInProgress => Phase is RunPhase.Starting || _checkStep is CheckStep.AwaitingInterval or CheckStep.Checking;

    // A volume group or a file system cannot be stopped while it is in use, and a failed stop fences the node.
    private bool AwaitsStopAfterFailure => Record.State is RunState.Running && Descriptor.AwaitsStopAfterFailure;

    private StopCause Cause => _cause ?? throw new InvalidOperationException($"{Record.Name} is not ending");

    private TimeSpan StopTimeout => TimeSpan.FromMilliseconds(Record.StopTimeoutMs);

    /// <param name="timeoutMs">The stop timeout, or null for that of the start command.</param>
    internal void RequestStop(string reason, long? timeoutMs = null) => RequestStop(new StopCause(
        Failure: null, reason, TimeSpan.FromMilliseconds(Math.Clamp(timeoutMs ?? Record.StopTimeoutMs, 0, StopTimeoutMsMax))));

    /// <summary>Ends the run and leaves the resource as it is, also if a stop has begun.</summary>
    internal void Abandon()
    {
        _isAbandoned = true;
        RequestStop("was given up on request");
        if (Phase is RunPhase.Stopping) GiveUp();
    }

    private void RequestStop(StopCause request)
    {
        if (IsStopRequested) return;
        _stopRequest = request;
        if (IsActive) Interrupt(request, HasActionInProgress);
        else if (Phase is RunPhase.AwaitingIdleDisk) EndUntouched(request);
        else if (Phase is RunPhase.AwaitingStopCommand) Stop(request with { Failure = Cause.Failure, Reason = Cause.Reason });
    }

    private void OnExited(RunEvent.Exited exited)
    {
        if (!IsActive) return;
        Interrupt(new StopCause(exited.HasYielded ? null : exited.Kind, exited.Reason, LeftoverStopTimeout), HasActionInProgress);
    }

    /// <summary>Ends the start or the checks. The stop waits for an action in progress, which may still start something.</summary>
    private void Interrupt(StopCause cause, bool awaitsResult)
    {
        _cause = cause;
        Enter(RunPhase.Cancelling);
        Resource.Cancel();
        if (!awaitsResult) OnCancelled();
    }

    private void OnCancelled()
    {
        if (!IsStopRequested && AwaitsStopAfterFailure)
        {
            Enter(RunPhase.AwaitingStopCommand);
            ReportProblem(Trouble.Stopping, Cause.Reason);
        }
        else Stop(_stopRequest ?? Cause);
    }

    private void Stop(StopCause cause)
    {
        EnterStopping(cause);
        if (_isAbandoned) GiveUp();
        else AttemptStop();
    }

    /// <summary>Ends a run that has started nothing. Its stop action might stop what another resource or an operator runs.</summary>
    private void EndUntouched(StopCause cause)
    {
        EnterStopping(_stopRequest ?? cause);

        // The previous keeper may have started the resource without being able to record that.
        Release(new RunEvent.Stopped(IsInDoubt: _isAdopted));
    }

    private void EnterStopping(StopCause cause)
    {
        _cause = cause;
        Enter(RunPhase.Stopping);
        BeginStep();
        if (Resource.IsFrozen)
        {
            Resource.Kill();   // before the thaw, because another node may run the resource by now
            Resource.Thaw();
        }

        // The next keeper must not find an abandoned run stopping, and complete that stop.
        if (!_isAbandoned) SetState(RunState.Stopping, cause.Reason);
    }

    private void AttemptStop()
    {
        Resource.BeginStop(Cause, _release);
        _release = null;
        if (Cause.IsResourceFailure) Arm(RunTimer.SlowStop, SlowReportDelay);
        else Arm(RunTimer.StopTimeout, Cause.Timeout);
    }

    private void OnSlowStop()
    {
        if (_problem is null) ReportProblem(Trouble.Stopping, Cause.Reason);
        Arm(RunTimer.StopTimeout, Cause.Timeout);
    }

    private void OnStopTimeout()
    {
        if (Resource.IsStoppingGracefully) Arm(RunTimer.StopTimeout, StopRetryInterval);
        else Arm(RunTimer.StuckStop, StuckReportDelay);
    }

    private void OnStopFailed(RunEvent.StopFailed failed)
    {
        _survivesFencing = failed.SurvivesFencing;
        ReportStuck(Failure is null ? failed.Reason : $"{failed.Reason}; {Cause.Reason}");
        Arm(RunTimer.StopRetry, StopRetryInterval);
    }

    private void GiveUp()
    {
        Release(new RunEvent.Stopped("the keeper no longer manages it"));
        Arm(RunTimer.LastAttempt, LastAttemptWait);
    }

    private void Release(RunEvent.Stopped outcome)
    {
        Enter(RunPhase.Releasing);
        (_outcome, IsReleasing) = (outcome, true);
        Resource.BeginRelease();
    }

    private void OnReleased()
    {
        IsReleasing = false;
        if (Phase is RunPhase.Releasing) Finish(_outcome);
    }

    private void Finish(RunEvent.Stopped outcome)
    {
        (_outcome, _hasEndedWithoutLease) = (outcome, !IsCovered);
        if (Cause.IsResourceFailure)
        {
            Enter(RunPhase.Diagnosing);
            Resource.BeginDiagnose();
        }
        else End(new RunEvent.Diagnosed("", LacksPrerequisites: false));
    }

    private void EndUnsaved(string reason)
    {
        _cause = new StopCause(RunFailureKind.StateUnwritable, reason, TimeSpan.Zero);
        End(new RunEvent.Diagnosed("", LacksPrerequisites: true));
    }

    private void End(RunEvent.Diagnosed diagnosis)
    {
        Enter(RunPhase.Ended);
        LacksPrerequisites = diagnosis.LacksPrerequisites;
        var remark = _outcome.Remark is null ? "" : $"; {_outcome.Remark}";
        SetState(Failure is null ? RunState.Stopped : RunState.Failed, Cause.Reason + remark + diagnosis.Details);
    }

    private StopCause ToCause(RunEvent.ActionFailed failed) => new(failed.Kind, failed.Reason, StopTimeout);
}
