using Membership.KeeperContract;
using Membership.ResourceTypes;

namespace Membership.Supervision;

/// <content>Tells the daemon when a start or a stop may last longer than the configuration says. Nothing here decides anything.</content>
public sealed partial class Run
{
    /// <summary>The limit is read repeatedly, because an adapter learns it during the step, and a reload can change it.</summary>
    private static readonly TimeSpan LimitPollInterval = TimeSpan.FromSeconds(5);

    /// <summary>The deadlines in the status allow for a difference of this size.</summary>
    private static readonly TimeSpan LimitTolerance = TimeSpan.FromSeconds(2);

    /// <summary>A longer limit counts as none.</summary>
    private static readonly TimeSpan LimitMax = TimeSpan.FromDays(30);

    private (long BeganAt, long PollAt, long? ReportedEnd) _step = (0, Moment.Never, null);
    private TimeSpan _restartLimit;   // of a restart outside the cluster, from the beginning of the series

    private bool IsInStep => Phase switch
    {
        RunPhase.Starting or RunPhase.AwaitingHealth => true,
        RunPhase.Monitoring => _problem is { Kind: Trouble.Starting },
        RunPhase.Stopping => !IsStuck,
        _ => false,
    };

    private long NextLimitPoll => IsInStep ? _step.PollAt : Moment.Never;

    private TimeSpan? TimeLeft => Phase switch
    {
        RunPhase.Starting => Resource.StartTimeout - Now.Since(_step.BeganAt),
        RunPhase.AwaitingHealth => Resource.StartTimeout - Now.Since(_series.BeganAt),
        RunPhase.Monitoring => _restartLimit - Now.Since(_series.BeganAt),
        _ => Resource.StopTimeLeft,
    };

    private TimeSpan ConfiguredLimit => Phase is RunPhase.Stopping
        ? StopTimeout
        : TimeSpan.FromMilliseconds((SettingsJson.TryRead<ResourceCommonSettings>(Record.Settings) ?? new()).StartTimeoutMs);

    private void BeginStep() => _step = (Now.Ns, Now.After(LimitPollInterval), null);

    private void OnTransitioning(HealthCheckResult result)
    {
        _restartLimit = result.TransitionTimeout
            ?? (Resource.StartTimeout < LimitMax ? StopTimeout + Resource.StartTimeout : TimeSpan.MaxValue);
        if (!IsInStep) BeginStep();
    }

    private void PollLimit()
    {
        if (Now.Ns < NextLimitPoll) return;
        var timeLeft = TimeLeft;
        _step.PollAt = timeLeft > LimitMax ? Moment.Never : Now.After(LimitPollInterval);
        if (timeLeft is not { } left || left > LimitMax) return;
        var difference = _step.ReportedEnd is { } end
            ? (left + Now.Since(end)).Duration()
            : left + Now.Since(_step.BeganAt) - ConfiguredLimit;
        if (difference <= LimitTolerance) return;
        _step.ReportedEnd = Now.After(left);
        SendTimeLeft();
    }

    private void SendTimeLeft()
    {
        if (!IsInStep || _step.ReportedEnd is not { } end) return;
        var leftMs = (uint)(Math.Max(0, end - Now.Ns) / Moment.NanosecondsPerMillisecond);
        Effects.Send(new KeeperEvent.TimeLeft(Record.Name, Record.StartNumber, IsStop: Phase is RunPhase.Stopping, leftMs));
    }
}
