using Membership.Links;
using Membership.Replication;

namespace Membership.Failover.Local;

/// <summary>One resource that may be probed on this host: when its next probe is due, and what the last one found.</summary>
internal sealed class ProbeCandidate(ResourceSpec spec)
{
    private static readonly TimeSpan ShortInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ExclusiveInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan LongInterval = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan FirstRetryPause = TimeSpan.FromSeconds(1);

    private int _unansweredCount;   // counts up to 2
    private bool _isDueNow = true;
    private bool _isInTable;
    private bool _isOnHold;
    private bool _awaitsSurplusProbe;
    private Instant _lastProbeAt;
    private LogPosition _lastProbePosition;
    private Instant _retryAt = Instant.Never;
    private TimeSpan _retryPause = FirstRetryPause;
    private LogPosition? _reportedActiveFor;   // the doubt for which the resource was last reported as active
    private bool _wasJustReportedActive;

    public ResourceSpec Spec { get; private set; } = spec;

    /// <summary>The candidate's index in the table or in the configuration file.</summary>
    public int Index { get; set; }

    /// <summary>See <see cref="InstanceView.ProbeWantedFrom"/>.</summary>
    public LogPosition? WantedFrom { get; private set; }

    public bool IsInKeeper { get; private set; }

    /// <summary>The last probe found the resource running.</summary>
    public bool IsActive { get; set; }

    /// <summary>A start waits for the next probe.</summary>
    public bool IsUrgent { get; set; }

    /// <summary>The table relies on a probe that found the resource inactive, and has raised no doubt since.</summary>
    public bool IsTakenForInactive { get; set; }

    /// <summary>The number of the probe that <see cref="Result"/> comes from; 0 if that is out of date.</summary>
    public ulong ResultNumber { get; private set; }

    /// <summary>The last probe's result; null if it was inconclusive and is about to be repeated.</summary>
    public Observation? Result => _unansweredCount switch
    {
        0 => IsActive ? Observation.Active : Observation.Inactive,
        1 => null,
        _ => Observation.Unknown,
    };

    /// <summary>The last two probes gave no definite answer. One alone may have met a slow host or a unit that was stopping.</summary>
    public bool IsInconclusive => _unansweredCount >= 2;

    /// <summary>
    /// A start would fail too. A resource that stands on others may only lack those, unless the table waits for its probe.
    /// </summary>
    public bool WouldRefuseStart => IsInconclusive && (WantedFrom is not null || !Spec.Supports.Any());

    /// <summary>The probe in flight includes the resource, and nothing has happened since that would make its result stale.</summary>
    public bool AwaitsResult { get; private set; }

    public bool HasShortInterval => Spec.Capabilities.IsProbeCheap || _isOnHold || WantedFrom is not null || IsActive || IsInconclusive;

    public bool HasDefinition(ResourceSpec other) => other.Type == Spec.Type && other.Settings == Spec.Settings;

    public void Update(ResourceSpec current, InstanceView? instance, bool isInKeeper)
    {
        if (!HasDefinition(current) || isInKeeper != IsInKeeper)
        {
            Invalidate();
            (_unansweredCount, IsTakenForInactive) = (0, false);
        }

        // A copy that was found before the table had the resource has not been reported.
        _isDueNow |= IsActive && instance is not null && !_isInTable;
        _isDueNow |= !_awaitsSurplusProbe && instance is { AwaitsSurplusProbe: true };
        _awaitsSurplusProbe = instance is { AwaitsSurplusProbe: true };
        (Spec, IsInKeeper, _isInTable) = (current, isInKeeper, instance is not null);
        (_isOnHold, WantedFrom) = (instance is { IsHeld: true }, instance?.ProbeWantedFrom);
    }

    public void MakeDue() => _isDueNow = true;

    /// <summary>Discards the result of the probe in flight and asks for a new one.</summary>
    public void Invalidate() => (AwaitsResult, _isDueNow, ResultNumber) = (false, true, 0);

    public Instant GetDueTime(Instant now, bool isLive)
    {
        if (IsInKeeper) return Instant.Never;
        if (_isDueNow) return now;

        // The report of an active copy raises a new doubt, so the probe for that doubt waits to avoid a tight loop.
        if (isLive && WantedFrom is { } wanted && wanted.IsAfter(_lastProbePosition))
            return _wasJustReportedActive ? _lastProbeAt + FirstRetryPause : now;
        var periodic = _lastProbeAt + (HasShortInterval ? ShortInterval : Spec.Exclusive ? ExclusiveInterval : LongInterval);
        return (WantedFrom is not null || _unansweredCount == 1) && _retryAt < periodic ? _retryAt : periodic;
    }

    /// <param name="position">The table position, or null outside a primary view.</param>
    public void BeginProbe(LogPosition? position)
    {
        (AwaitsResult, _isDueNow, _wasJustReportedActive, _retryAt) = (true, false, false, Instant.Never);
        IsUrgent = false;
        IsTakenForInactive &= WantedFrom is null;
        _lastProbePosition = position is { } current && WantedFrom is { } wanted && wanted.IsAfter(current) ? wanted : position ?? default;
    }

    public void EndProbe(Instant now, ulong number, bool isCovered)
    {
        ResultNumber = number;
        (AwaitsResult, _lastProbeAt, _unansweredCount) = (false, now, isCovered ? 0 : Math.Min(_unansweredCount + 1, 2));
        if (isCovered || (WantedFrom is null && IsInconclusive))
        {
            _retryPause = FirstRetryPause;
            return;
        }

        _retryAt = now + _retryPause;
        _retryPause = _retryPause * 2 < ShortInterval ? _retryPause * 2 : ShortInterval;
    }

    /// <summary>Returns true if the last result would change the table, and then counts it as reported.</summary>
    public bool TryReport(in InstanceView instance, LogPosition beganAt)
    {
        var mayEndDoubt = instance is { ProbeWantedFrom: not null, IsHeld: false };
        if (!IsActive) return instance.IsUnmanagedHere || mayEndDoubt || instance.AwaitsSurplusProbe;
        if (instance.IsUnmanagedHere && (!mayEndDoubt || _reportedActiveFor == instance.ProbeWantedFrom)) return false;

        // A probe that began before the doubt arose does not answer it.
        if (instance.ProbeWantedFrom is { } wanted && !wanted.IsAfter(beganAt)) _reportedActiveFor = wanted;
        _wasJustReportedActive = true;
        return true;
    }
}
