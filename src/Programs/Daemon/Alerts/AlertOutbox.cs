using Membership.Configuration;

namespace Membership.Daemon.Alerts;

/// <summary>The events that one receiver may still lack, and the decision when this node sends them.</summary>
/// <remarks>
/// Every member keeps each event until some member reports its delivery. The members that saw the event take turns at sending it, so a
/// sender that is lost, stalled or unable to reach the receiver needs no further agreement. Deterministic and not thread-safe.
/// </remarks>
internal sealed class AlertOutbox(AlertSender self, AlertReceiver receiver)
{
    /// <summary>The maximum number of waiting events. Beyond it, the oldest are dropped.</summary>
    public const int PendingMax = 1000;

    /// <summary>The maximum number of events in one message.</summary>
    public const int BatchMax = 100;

    /// <summary>How long an event waits for related ones, and for the members' reports.</summary>
    public static readonly TimeSpan BatchDelay = TimeSpan.FromSeconds(5);

    /// <summary>The pause after a delivery, unless the message was full, and the longest pause after a failure.</summary>
    public static readonly TimeSpan Pause = TimeSpan.FromSeconds(15);

    /// <summary>How long one member tries to deliver an event before the next one does.</summary>
    public static readonly TimeSpan Turn = TimeSpan.FromMinutes(1);

    /// <summary>The longest pause that a receiver can ask for. A wrong header must not silence the alerts for days.</summary>
    public static readonly TimeSpan RetryAfterMax = TimeSpan.FromMinutes(10);

    /// <summary>PagerDuty needs a request for each incident, and all must fit into one time limit.</summary>
    private const int PagerDutyBatchMax = 10;

    /// <summary>How often each member repeats the open incidents to Alertmanager, which otherwise resolves them.</summary>
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan FirstRetryDelay = TimeSpan.FromSeconds(2);

    private readonly List<Pending> _pending = [];
    private List<Pending>? _inFlight;
    private TimeSpan _notBefore;
    private TimeSpan _refreshAt;
    private TimeSpan _retryDelay = FirstRetryDelay;

    public AlertReceiver Receiver { get; private set; } = receiver;

    /// <summary>Why this node's last delivery failed. Null once the receiver has accepted anything since, from any member.</summary>
    public string? Error { get; private set; }

    /// <summary>The end of the pause that the receiver has asked any member for.</summary>
    public TimeSpan PausedUntil { get; private set; }

    /// <summary>The events whose delivery no member has reported, including those in flight.</summary>
    public IEnumerable<AlertEvent> Waiting => _pending.Select(static each => each.Event);

    private int BatchSize => Receiver.Format == AlertFormat.PagerDuty ? PagerDutyBatchMax : BatchMax;

    /// <summary>Replaces the receiver's settings. The waiting events go to the new destination.</summary>
    public void Configure(AlertReceiver changed)
    {
        if (ReferenceEquals(changed, Receiver)) return;
        if (changed.FormatForComparison() != Receiver.FormatForComparison()) Reset();
        Receiver = changed;
    }

    /// <param name="senders">The present members that have this receiver, in the order of their turns.</param>
    public void Add(TimeSpan now, AlertEvent alert, IReadOnlyList<AlertSender>? senders)
    {
        if (Receiver.Events.Contains(alert.Kind)) _pending.Add(new Pending(alert, alert.GetReceipt(Receiver.Name), now, senders));
    }

    /// <summary>Takes up an event that the previous daemon has saved. It first waits for the receipts of the other members.</summary>
    /// <param name="age">The time since the event, which counts toward <see cref="AlertReceiver.RetryFor"/>.</param>
    public void Resume(TimeSpan now, AlertEvent alert, TimeSpan age)
    {
        Add(age > TimeSpan.Zero ? now - age : now, alert, senders: null);
        _notBefore = now + Pause;
    }

    /// <summary>Removes the events that other members have delivered. That ends no pause, which may be newer than the delivery.</summary>
    public void RemoveDelivered(Func<ulong, bool> hasReceipt)
    {
        if (_pending.RemoveAll(each => hasReceipt(each.Receipt)) > 0) ForgetFailure();
    }

    /// <summary>Gives up on the events that are too old or too many, and returns their number.</summary>
    public int DropExcess(TimeSpan now)
    {
        var expired = _pending.RemoveAll(each => now - each.Since >= Receiver.RetryFor);
        var surplus = Math.Max(_pending.Count - PendingMax, 0);
        _pending.RemoveRange(0, surplus);
        return expired + surplus;
    }

    /// <summary>Honours a <c>Retry-After</c> header.</summary>
    public void PauseFor(TimeSpan now, TimeSpan length) =>
        PausedUntil = TimeSpan.FromTicks(Math.Max(PausedUntil.Ticks, (now + (length < RetryAfterMax ? length : RetryAfterMax)).Ticks));

    /// <summary>Returns the events to send now, or null. <see cref="Complete"/> must follow a batch.</summary>
    /// <param name="hasOpenIncidents">If true, a batch without events repeats those to Alertmanager.</param>
    public IReadOnlyList<AlertEvent>? TakeBatch(TimeSpan now, IReadOnlySet<AlertSender> present, bool hasOpenIncidents)
    {
        if (!hasOpenIncidents) _refreshAt = now + RefreshInterval;
        if (_inFlight is not null || now < _notBefore || IsPaused(now)) return null;
        var own = _pending.Where(each => IsOwnTurn(each, now, present)).Take(BatchSize).ToList();
        var isDue = own.Count > 0 ? now - own[0].Since >= BatchDelay : Receiver.Format == AlertFormat.Alertmanager && now >= _refreshAt;
        if (!isDue) return null;
        (_inFlight, _refreshAt) = (own, now + RefreshInterval);
        return own.ConvertAll(static each => each.Event);
    }

    /// <summary>Ends the delivery of the last batch, and returns the receipts to report.</summary>
    /// <param name="error">Why the delivery failed, or null if the receiver accepted the batch.</param>
    public IReadOnlyList<ulong> Complete(TimeSpan now, string? error)
    {
        var batch = _inFlight ?? throw new InvalidOperationException($"no delivery to {Receiver.Name} is in progress");
        _inFlight = null;
        if (batch.Count == 0)
        {
            if (error is null) ForgetFailure();
            return [];
        }

        if (error is not null)
        {
            // If alerts about failed deliveries raised that problem again, one broken node would cause alerts forever.
            if (!batch.TrueForAll(static each => IsAboutDelivery(each.Event))) Error = error;
            (_notBefore, _retryDelay) = (now + _retryDelay, _retryDelay * 2 < Pause ? _retryDelay * 2 : Pause);
            return [];
        }

        _pending.RemoveAll(batch.Contains);
        (Error, _retryDelay, _notBefore) = (null, FirstRetryDelay, batch.Count < BatchSize ? now + Pause : now);
        return batch.ConvertAll(static each => each.Receipt);
    }

    /// <summary>Ends the problem and the pause, because the receiver has accepted a message or has new settings.</summary>
    public void Reset()
    {
        ForgetFailure();
        PausedUntil = TimeSpan.Zero;
    }

    private void ForgetFailure() => (Error, _retryDelay) = (null, FirstRetryDelay);

    /// <summary>An event that is about to expire gets its last attempts despite the pause.</summary>
    private bool IsPaused(TimeSpan now) => now < PausedUntil && _pending.TrueForAll(each => now - each.Since < Receiver.RetryFor - Pause);

    private bool IsOwnTurn(Pending pending, TimeSpan now, IReadOnlySet<AlertSender> present)
    {
        var senders = pending.Senders?.Where(present.Contains).ToList() ?? AlertSender.Order(present);
        return senders[(int)((now - pending.Since) / Turn) % senders.Count] == self;
    }

    private static bool IsAboutDelivery(AlertEvent alert) => alert.Problem == ProblemKind.AlertFailing.FormatId(alert.About);

    /// <param name="Senders">The members at the time of the event, always with this node. Null for all present members.</param>
    private sealed record Pending(AlertEvent Event, ulong Receipt, TimeSpan Since, IReadOnlyList<AlertSender>? Senders);
}
