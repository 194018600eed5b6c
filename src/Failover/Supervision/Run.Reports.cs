using Membership.KeeperContract;
using Membership.ResourceTypes;

namespace Membership.Supervision;

/// <content>What the daemon learns about a run.</content>
public sealed partial class Run
{
    /// <summary>The minimum interval between reports of one kind of problem, whose text may contain times and counters.</summary>
    private static readonly TimeSpan ProblemReportIntervalMin = TimeSpan.FromSeconds(10);

    private string _description = "is starting";
    private (Trouble Kind, string Reason, long ReportedAt)? _problem;
    private bool _survivesFencing;
    private bool _awaitsPackageUpgrade;   // at the latest inconclusive check

    internal bool IsStuck => _problem is { Kind: Trouble.Stuck };

    private uint FailingMs => _failingSince is { } since ? (uint)Math.Min(Now.Since(since).TotalMilliseconds, uint.MaxValue) : 0;

    internal RunStatus Describe()
    {
        var status = new RunStatus(Record.Name, Record.StartNumber, Record.State, _description, _hasEndedWithoutLease);
        if (Phase is RunPhase.Ended)
            return status with { InDoubt = _outcome.IsInDoubt, Failure = Cause.IsResourceFailure ? Failure : null, FailingMs = FailingMs };
        return status with
        {
            Exclusive = Record.Exclusive,
            IsOnHold = Record.IsOnHold,
            Policy = Record.ExpiryPolicy,
            ExternalStopLimitMs = Record.ExternalStopLimitMs,
            CoveredAtNs = _suspension?.LastValidAt,
        };
    }

    /// <summary>Sends what the inventory and <see cref="KeeperEvent.Running"/> leave out.</summary>
    internal void RepeatReports()
    {
        SendClaims();
        SendProblem();
        SendTimeLeft();
    }

    internal void AnswerRepeatedStart()
    {
        if (_problem is not null) SendProblem();
        else if (Record.State is RunState.Running) SendRunning();
    }

    private void SetState(RunState state, string description)
    {
        (Record, _description, _problem) = (Record with { State = state }, description, null);
        Effects.Save();
    }

    private void ReportRunning()
    {
        SetState(RunState.Running, "is running");
        Log(_description);
        SendRunning();
    }

    private void ReportStuck(string reason)
    {
        _description = $"the stop failed and is being retried: {reason}";
        ReportProblem(Trouble.Stuck, reason);
    }

    private void ReportProblem(Trouble kind, string reason)
    {
        if (_problem is { } known && known.Kind == kind
            && (known.Reason == reason || Now.Since(known.ReportedAt) < ProblemReportIntervalMin))
            return;
        _problem = (kind, reason, Now.Ns);
        Effects.Save();
        SendProblem();
    }

    private void SendRunning() => Effects.Send(new KeeperEvent.Running(Record.Name, Record.StartNumber));

    private void SendProblem()
    {
        if (_problem is not var (kind, reason, _)) return;
        Log(reason);
        Effects.Send(new KeeperEvent.Troubled(Record.Name, Record.StartNumber, kind, reason)
        {
            SurvivesFencing = _survivesFencing,
            FailingMs = FailingMs,
            AwaitsPackageUpgrade = kind is Trouble.Starting && _awaitsPackageUpgrade,
        });
    }

    private void SendSuspension()
    {
        if (_suspension is { } expiry) Effects.Send(new KeeperEvent.Suspended(Record.Name, Record.StartNumber, expiry.LastValidAt));
    }

    /// <summary>Sends the claims, if there are any to know. A renamed resource also keeps the instance name of its start.</summary>
    private void SendClaims()
    {
        if (Resource.ResolvesClaims ? _claims is null : Record.StartedAs is null) return;
        var former = Record.StartedAs is { } first ? Descriptor.ListClaims(first.Name.Split('@')[0], Record.Settings) : [];
        var claims = (_claims ?? []).Concat(former.Where(static claim => claim.Kind == ClaimKind.InstanceName));
        Effects.Send(new KeeperEvent.ClaimsResolved(Record.Name, Record.StartNumber, [.. claims.Select(static claim => claim.ToString())]));
    }

    private void Log(string text) => Effects.Log($"{Record.Name}: {text}");
}
