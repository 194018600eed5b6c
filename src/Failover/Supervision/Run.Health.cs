using Membership.KeeperContract;

namespace Membership.Supervision;

/// <content>Health checks and holds.</content>
public sealed partial class Run
{
    /// <summary>The longest interval between checks until the first one succeeds.</summary>
    private static readonly TimeSpan FirstCheckInterval = TimeSpan.FromMilliseconds(200);

    /// <summary>Inconclusive checks are reported only if they last at least this long.</summary>
    private static readonly TimeSpan ProblemReportDelay = TimeSpan.FromSeconds(1);

    private CheckStep _checkStep;
    private CheckSeries _series;
    private (int Count, long Since) _unanswered;   // the latest consecutive checks of the series that got no response
    private long _expiryCountAtCheck;
    private long? _failingSince;   // null unless checks had shown a fault before it was reported
    private KeeperCommand.SetHold? _release;   // kept until the resource is found healthy under its recorded settings

    private enum CheckStep
    {
        AwaitingInterval,
        AwaitingLease,
        Checking,
        AwaitingRetry,
    }

    /// <summary>The checks that lead to one verdict.</summary>
    private record struct CheckSeries(long BeganAt, long ExpiryCount, bool IsOutdated = false);

    private bool AwaitsFirstCheck => _isAdopted && _problem is { Kind: Trouble.Unknown };

    internal void SetHold(KeeperCommand.SetHold change)
    {
        if (Record.IsOnHold == change.IsOnHold) return;
        Record = Record with { IsOnHold = change.IsOnHold };
        if (!change.IsOnHold) _release = change;
        _series.IsOutdated = true;
        Resource.SetHold(change.IsOnHold);
        Log(change.IsOnHold ? "is on hold; failures are reported but not acted on" : "is no longer on hold");
        Effects.Save();
        if (Phase is RunPhase.Monitoring && _checkStep is CheckStep.AwaitingInterval) Resource.EndWait();
    }

    /// <summary>The host applies the new record before the next check. A check in progress no longer counts.</summary>
    internal void SetChecks(KeeperCommand.SetChecks change)
    {
        var changed = Record with
        {
            Settings = Descriptor.TakeChecks(Record.Settings, change.Configured.Settings),
            StopTimeoutMs = Math.Clamp(change.StopTimeoutMs ?? Record.StopTimeoutMs, 0, StopTimeoutMsMax),
        };
        if (changed == Record) return;
        Record = changed;
        _series.IsOutdated = true;
        Log("has new checks or timeouts");
        Effects.Save();
        if (Phase is RunPhase.Monitoring && _checkStep is CheckStep.AwaitingInterval) Resource.EndWait();
    }

    private void AwaitHealth()
    {
        Enter(RunPhase.AwaitingHealth);
        SetState(RunState.Starting, "was started; waiting for its first successful health check");
        BeginSeries();
    }

    private void BeginMonitoring()
    {
        Enter(RunPhase.Monitoring);

        // The state of a resource that was adopted on hold is not known until it has been checked.
        if (AwaitsFirstCheck || (_isAdopted && Record.IsOnHold)) BeginSeries();
        else WaitForCheck(limit: null);
    }

    private void WaitForCheck(TimeSpan? limit)
    {
        _checkStep = CheckStep.AwaitingInterval;
        Resource.BeginWaitForCheck(limit);
    }

    private void OnCheckDue()
    {
        if (Phase is RunPhase.Monitoring) BeginSeries();
        else Check();
    }

    private void BeginSeries()
    {
        (_series, _unanswered) = (new CheckSeries(Now.Ns, ExpiryCount), default);
        Check();
    }

    private void Check()
    {
        if (_unanswered.Count == 0 || _expiryCountAtCheck != ExpiryCount) _unanswered = (0, Now.Ns);
        (_checkStep, _expiryCountAtCheck) = (IsCovered ? CheckStep.Checking : CheckStep.AwaitingLease, ExpiryCount);
        if (IsCovered) Resource.BeginCheck();
    }

    private void OnChecked(HealthCheckResult result)
    {
        var overlapsSuspension = !IsCovered || ExpiryCount != _expiryCountAtCheck;
        if (result.Health is not Health.Healthy && overlapsSuspension) Check();
        else if (Phase is RunPhase.AwaitingHealth) OnStartChecked(result);
        else OnMonitorChecked(result);
    }

    private void OnStartChecked(HealthCheckResult result)
    {
        // The start timeout begins again after a suspension.
        if (_series.ExpiryCount != ExpiryCount) _series = new CheckSeries(Now.Ns, ExpiryCount);
        if (result.Health is Health.Healthy)
        {
            ReportRunning();
            BeginMonitoring();
        }
        else if (_series.IsOutdated)
        {
            _series.IsOutdated = false;
            Check();
        }
        else if (result.Health is Health.Exited or Health.CannotCheck) FailStart(Classify(result), result);
        else if (Now.Since(_series.BeganAt) > Resource.StartTimeout)
        {
            var reason = $"did not become healthy within its start_timeout of {Resource.StartTimeout.TotalSeconds} s: {result.Message}";
            FailStart(RunFailureKind.StartTimedOut, result with { Message = reason });
        }
        else WaitForCheck(FirstCheckInterval);
    }

    private void FailStart(RunFailureKind kind, HealthCheckResult result)
    {
        if (Record.IsOnHold)
        {
            ReportFailureOnHold(result);
            BeginMonitoring();
        }
        else Fail(kind, result);
    }

    private void OnMonitorChecked(HealthCheckResult result)
    {
        _unanswered.Count = result.Health is Health.NoResponse ? _unanswered.Count + 1 : 0;
        _failingSince = result.Health is Health.Healthy ? null : _failingSince ?? FindFirstFailedCheck(result);

        // A check that overlapped a hold is repeated, because the operator may have changed the resource since it began.
        var isBinding = !Record.IsOnHold && !_series.IsOutdated;
        if (!IsConclusive(result)) RetryCheck(result);
        else if (result.Health is not Health.Healthy && isBinding) Fail(Classify(result), result);
        else
        {
            if (isBinding) _release = null;
            if (result.Health is Health.Healthy && _problem is not null) ReportRunning();
            if (result.Health is not Health.Healthy && Record.IsOnHold) ReportFailureOnHold(result);
            if (_series.IsOutdated) BeginSeries();
            else WaitForCheck(limit: null);
        }
    }

    /// <summary>A check without an answer says nothing about the service until it counts as a failure.</summary>
    private long? FindFirstFailedCheck(HealthCheckResult result) =>
        result.FailingFor > TimeSpan.Zero || result.Health is Health.Transitioning ? Now.After(-result.FailingFor)
        : result.Health is Health.NoResponse && IsConclusive(result) ? _unanswered.Since
        : null;

    private bool IsConclusive(HealthCheckResult result) => result.Health switch
    {
        Health.NoResponse => NoResponsePolicy.IsFailure(_unanswered.Count, Now.Since(_unanswered.Since), result.IsAlive),
        Health.Transitioning when result.TransitionTimeout is { } limit => Now.Since(_series.BeganAt) >= limit,
        Health.Transitioning => Now.Since(_series.BeganAt) - StopTimeout >= Resource.StartTimeout,   // a restart by hand takes both
        _ => true,
    };

    private void RetryCheck(HealthCheckResult result)
    {
        _awaitsPackageUpgrade = result.AwaitsPackageUpgrade;
        if (result.Health is Health.Transitioning) OnTransitioning(result);
        var isAlreadyReported = Record.IsOnHold && _problem is { Kind: Trouble.CheckFailsOnHold };
        if (Now.Since(_series.BeganAt) >= ProblemReportDelay && !isAlreadyReported)
            ReportProblem(result.Health is Health.NoResponse ? Trouble.Unknown : Trouble.Starting, result.Message);
        _checkStep = CheckStep.AwaitingRetry;
        Arm(RunTimer.CheckRetry, NoResponsePolicy.RetryInterval);
    }

    private void Fail(RunFailureKind kind, HealthCheckResult result) =>
        Interrupt(new StopCause(kind, result.Message, StopTimeout), awaitsResult: false);

    private void ReportFailureOnHold(HealthCheckResult result) => ReportProblem(
        result.IsStopped ? Trouble.StoppedOnHold : Trouble.CheckFailsOnHold, result.Message);

    private static RunFailureKind Classify(HealthCheckResult result) => result switch
    {
        { Health: Health.Exited } or { IsStopped: true } => RunFailureKind.Exited,
        { Health: Health.NoResponse } => RunFailureKind.CheckUnanswered,
        { Health: Health.CannotCheck } => RunFailureKind.CannotCheck,
        _ => RunFailureKind.CheckFailed,
    };
}
