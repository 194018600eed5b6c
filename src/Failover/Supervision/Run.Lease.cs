using Membership.KeeperContract;

namespace Membership.Supervision;

/// <summary>One expiry of the lease.</summary>
/// <param name="LastValidAt">The last time at which this keeper saw the lease valid; 0 if it never did.</param>
/// <param name="ExpiredAt">The deadline, or the time of the discovery if the lease had been renewed by then.</param>
internal readonly record struct LeaseExpiry(long LastValidAt, long ExpiredAt);

/// <content>Carries a run through an expiry of the lease, in any phase (docs/internals/protocol/grace.md).</content>
public sealed partial class Run
{
    /// <summary>A keeper that sees the end of a grace this late has not been running, as in a paused or saved guest.</summary>
    private static readonly TimeSpan MissedGraceDelay = TimeSpan.FromSeconds(2);

    private LeaseExpiry? _suspension;
    private bool _hasSeenGraceEnd;
    private long? _frozenAfterGraceAt;
    private LeaseExpiryPolicy? _nextPolicy;   // arrived during the suspension
    private bool _isPolicyUnconfirmed;
    private bool _isSuspensionUnreported;

    public bool IsSuspended => _suspension is not null;

    /// <summary>Whether the run has lost its lease for good.</summary>
    public bool IsKilled { get; private set; }

    /// <summary>The expiry count of the lease under which the run was started or last resumed.</summary>
    internal long ExpiryCount { get; private set; }

    /// <summary>Whether the run is suspended, and its grace has passed.</summary>
    internal bool IsOverdue => Now.Ns >= GraceEnd;

    internal int PendingFreezeVerifications { get; private set; }

    private bool IsCovered => !IsSuspended && !IsKilled;

    private long GraceEnd => _suspension is { } suspension && Record.ExpiryPolicy?.GraceMs is { } graceMs
        ? (_frozenAfterGraceAt ?? suspension.ExpiredAt) + (graceMs * Moment.NanosecondsPerMillisecond)
        : Moment.Never;

    private bool CanResume => IsSuspended && !IsStopRequested
        && (Phase < RunPhase.Cancelling || (Phase < RunPhase.Stopping && AwaitsStopAfterFailure));

    /// <summary>Sets the policy. A suspension ends under the policy with which it began.</summary>
    internal void SetPolicy(LeaseExpiryPolicy policy)
    {
        if (IsSuspended) _nextPolicy = policy;
        else
        {
            (Record, _nextPolicy, _isPolicyUnconfirmed) = (Record with { ExpiryPolicy = policy }, null, true);
            Effects.Save();
        }
    }

    /// <summary>Suspends the run, unless it is suspended already. Returns false if it must be killed instead.</summary>
    internal bool TrySuspend(LeaseExpiry expiry)
    {
        if (IsKilled || Record.ExpiryPolicy is not { } policy) return false;
        if (IsSuspended) return true;
        var isRunning = Record.State is RunState.Running && Phase < RunPhase.Stopping;
        var state = policy.Action switch
        {
            LeaseExpiryAction.Run => "it keeps running",
            LeaseExpiryAction.Silence when isRunning => "its traffic is blocked",
            LeaseExpiryAction.Freeze when isRunning && Resource.TryFreeze() => "it is frozen",
            _ => null,
        };
        if (state is null) return false;

        // A renewal has overwritten the deadline from which the other nodes count.
        if (policy.Timed && Now.ExpiryCount != ExpiryCount) expiry = expiry with { ExpiredAt = expiry.LastValidAt };
        (_suspension, _isSuspensionUnreported) = (expiry, true);
        Log(IsStopRequested ? "the lease expired during its stop"
            : policy.GraceMs is { } grace ? $"the lease expired; {state}, and it is stopped unless its grant is confirmed within {grace} ms"
            : $"the lease expired; {state} because of a hold");
        VerifyFreeze();
        return true;
    }

    /// <summary>
    /// Freezes a service that may have been taken over while its host stood still, because an orderly stop would write outdated data. The
    /// daemon then has one more grace to confirm the grant (invariant I122).
    /// </summary>
    internal void FreezeIfGraceWasMissed()
    {
        if (!IsOverdue || _hasSeenGraceEnd) return;
        _hasSeenGraceEnd = true;
        if (Now.Since(GraceEnd) < MissedGraceDelay || Record.ExpiryPolicy is not { Guarded: true, Action: LeaseExpiryAction.Run }) return;
        if (!Descriptor.CanFreeze || Record.State is not RunState.Running || !CanResume || !Resource.TryFreeze()) return;
        _frozenAfterGraceAt = Now.Ns;
        Log("the grace ended while the keeper was not running; it is frozen, and it is killed unless its grant is confirmed within "
            + $"{Record.ExpiryPolicy.GraceMs} ms");
        VerifyFreeze();
    }

    /// <summary>A daemon with a lease that asks for an ordinary stop knows that the frozen service has not been taken over.</summary>
    internal void ThawAfterMissedGrace()
    {
        if (_frozenAfterGraceAt is not null && Now.HasLease && CanResume && !Resource.WasThawed) Resource.Resume(Now.ExpiryCount);
    }

    internal void ReportNewSuspension()
    {
        if (_isSuspensionUnreported && !IsStopRequested) SendSuspension();
        _isSuspensionUnreported = false;
    }

    /// <param name="expiryCount">The count when the daemon confirmed the grant. That says nothing about a later lease.</param>
    internal void Resume(long expiryCount)
    {
        if (!Now.HasLeaseSince(expiryCount)) SendSuspension();
        else if (CanResume && _suspension is { } suspension)
        {
            if (Resource.WasThawed) Kill();
            else EndSuspension(suspension);
        }
    }

    /// <summary>Stops a suspended run. One that has kept running gets its stop timeout.</summary>
    internal void StopAfterGrace() => RequestStop(new StopCause(
        RunFailureKind.GraceExpired, "was stopped because this node's lease expired, and did not return within the grace", StopTimeout,
        LeaseEnded: true));

    internal void Kill()
    {
        IsKilled = true;
        Resource.Kill();
        RequestStop(
            new StopCause(RunFailureKind.LeaseExpired, "was stopped because this node's lease expired", TimeSpan.Zero, LeaseEnded: true));
    }

    /// <summary>Kills a run that another node has taken over. An orderly stop would write outdated data beside that node.</summary>
    internal void KillSuperseded()
    {
        const string Reason = "was killed because another node has taken it over";
        if (IsStopRequested) Log(Reason);
        IsKilled = true;
        Resource.OnSuperseded();
        Resource.Kill();
        RequestStop(new StopCause(Failure: null, Reason, TimeSpan.Zero, LeaseEnded: true));
    }

    /// <summary>Tells the daemon how long a successor must wait. That holds until the run ends, even if the workload is not seen.</summary>
    private void ReportExternalWorkload()
    {
        if (Resource.ExternalStopLimit is not { } limit || (uint)limit.TotalMilliseconds == Record.ExternalStopLimitMs) return;
        Record = Record with { ExternalStopLimitMs = (uint)limit.TotalMilliseconds };
        Effects.Save();
        Effects.Send(new KeeperEvent.ExternalWorkload(Record.Name, Record.StartNumber, Record.ExternalStopLimitMs));
    }

    private void VerifyFreeze()
    {
        if (!Resource.IsFrozen) return;
        PendingFreezeVerifications++;
        Resource.BeginVerifyFreeze();
    }

    private void OnFreezeVerified(bool hasEscapedProcesses)
    {
        PendingFreezeVerifications--;
        if (IsSuspended && hasEscapedProcesses) Kill();
    }

    private void EndSuspension(LeaseExpiry suspension)
    {
        Resource.Resume(Now.ExpiryCount);
        (_suspension, _hasSeenGraceEnd, _frozenAfterGraceAt, ExpiryCount) = (null, false, null, Now.ExpiryCount);
        Log($"continues after {(long)Now.Since(suspension.ExpiredAt).TotalMilliseconds} ms without a confirmed lease");
        Effects.Send(new KeeperEvent.Resumed(Record.Name, Record.StartNumber));
        if (_nextPolicy is { } next) SetPolicy(next);
        else Effects.Save();
        if (IsActive && _checkStep is CheckStep.AwaitingLease) Check();
    }

    /// <summary>The daemon weakens the grant's terms on this confirmation, so the next keeper must not find the earlier policy.</summary>
    private void ConfirmPolicy(bool isSaved)
    {
        if (_isPolicyUnconfirmed && isSaved && Record.ExpiryPolicy is { } policy)
            Effects.Send(new KeeperEvent.ExpiryPolicySet(Record.Name, Record.StartNumber, policy));
        _isPolicyUnconfirmed = false;
    }
}
