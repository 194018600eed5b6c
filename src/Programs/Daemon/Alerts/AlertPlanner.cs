using Membership.Configuration;
using Membership.Daemon.Alerts.Incidents;
using Membership.Links;
using Membership.V1;

namespace Membership.Daemon.Alerts;

/// <summary>Everything that <see cref="AlertPlanner"/> learns in one tick.</summary>
/// <param name="Now">The monotonic time.</param>
/// <param name="Clock">The wall clock, which only dates the episodes of problems and the saved events.</param>
/// <param name="Receivers">The receivers in this node's file.</param>
/// <param name="Reports">The latest report of each other member that has receivers.</param>
internal sealed record AlertInputs(
    TimeSpan Now, DateTimeOffset Clock, IReadOnlyList<AlertReceiver> Receivers, IReadOnlyDictionary<NodeId, AlertReport> Reports)
{
    /// <summary>The events that this node has observed since the last tick.</summary>
    public IReadOnlyList<AlertEvent> Events { get; init; } = [];

    /// <summary>In the first tick, the events that the previous daemon has saved.</summary>
    public IReadOnlyList<WaitingAlert> Saved { get; init; } = [];

    /// <summary>In the first tick, the episodes that were open when the previous daemon ended.</summary>
    public AlertReport? Stored { get; init; }

    public IReadOnlyList<Problem> Problems { get; init; } = [];

    public IncidentFacts Facts { get; init; } = IncidentFacts.None;

    public bool IsQuorate { get; init; }
}

/// <summary>The actions that <see cref="AlertPlanner"/> requests.</summary>
internal interface IAlertEffects
{
    /// <summary>Starts a delivery, whose result must reach <see cref="AlertPlanner.OnDeliveryEnded"/> in a later call.</summary>
    /// <param name="open">The events that describe the open incidents.</param>
    void Send(AlertReceiver receiver, IReadOnlyList<AlertEvent> events, IReadOnlyList<AlertEvent> open);

    /// <summary>Reports events that this node will not send any more.</summary>
    void Dropped(AlertReceiver receiver, int count);

    /// <summary>Replaces this node's report to the members. The report is null if this node has no receivers.</summary>
    /// <param name="isUrgent">False if it only repeats what other members have reported, and can wait for the next occasion.</param>
    void Publish(AlertReport? report, bool isUrgent);
}

/// <summary>Decides which alerts this node sends and when. Deterministic and not thread-safe.</summary>
internal sealed class AlertPlanner(AlertSender self, IAlertEffects effects)
{
    /// <summary>The maximum number of receipts in a report. A member that misses one sends the event again.</summary>
    private const int ReceiptsMax = 2048;

    private static readonly TimeSpan ReceiptLifetime = TimeSpan.FromMinutes(10);

    private readonly SortedDictionary<string, AlertOutbox> _outboxes = new(StringComparer.Ordinal);
    private readonly Dictionary<string, AlertOutbox> _sending = [];   // by receiver; the outbox may have been removed since
    private readonly Queue<(ulong Receipt, TimeSpan At)> _receipts = [];
    private readonly Dictionary<string, ReceiverPause> _pauses = [];   // that receivers have asked this node for, or that it has ended
    private Dictionary<AlertSender, Peer> _peers = [];
    private IncidentTracker _incidents = new();
    private DateTimeOffset _clock;
    private bool _hasNews;
    private bool _isReportStale;

    /// <summary>By receiver: why this node cannot deliver to it.</summary>
    public IReadOnlyDictionary<string, string> Failures =>
        _outboxes.Where(static each => each.Value.Error is not null).ToDictionary(static each => each.Key, each => each.Value.Error ?? "");

    /// <summary>By receiver: the member that would send a new event first.</summary>
    public IReadOnlyDictionary<string, NodeId> FirstSenders =>
        _outboxes.Keys.ToDictionary(static name => name, name => ListSenders(name)[0].Node);

    /// <summary>The episodes and placements to store for the next daemon.</summary>
    public AlertReport Unended => _incidents.ListUnended();

    public void Tick(AlertInputs inputs)
    {
        _clock = inputs.Clock;
        Configure(inputs.Receivers);
        foreach (var (receiver, alert) in inputs.Saved)
            _outboxes.GetValueOrDefault(receiver)?.Resume(inputs.Now, alert, inputs.Clock - alert.At);
        if (_outboxes.Count > 0)
        {
            var events = _incidents.Observe(inputs);
            _isReportStale |= inputs.Events.Count > 0;
            _hasNews |= events.Exists(static each => each.Incident is not null);
            events.AddRange(ReadReports(inputs.Now, inputs.Reports));
            events.AddRange(Declare(inputs));
            List<AlertEvent> open = [.. _incidents.Open];
            foreach (var outbox in _outboxes.Values) Advance(outbox, inputs.Now, events, open);
        }

        PublishIfChanged(inputs.Now);
    }

    public void OnDeliveryEnded(TimeSpan now, string receiver, DeliveryResult result)
    {
        if (!_sending.Remove(receiver, out var outbox)) throw new InvalidOperationException($"no delivery to {receiver} is in progress");
        var receipts = outbox.Complete(now, result.Error);
        foreach (var receipt in receipts) _receipts.Enqueue((receipt, now));
        _hasNews |= receipts.Count > 0;
        if (result.Error is null && now < outbox.PausedUntil) EndPause(outbox);
        if (result.RetryAfter <= TimeSpan.Zero) return;
        outbox.PauseFor(now, result.RetryAfter);
        ReportPause(receiver, result.RetryAfter);
    }

    /// <summary>Returns the events to save for the next daemon.</summary>
    /// <param name="observed">The events that this node has observed since the last tick.</param>
    public IEnumerable<WaitingAlert> ListWaiting(IReadOnlyList<AlertEvent> observed)
    {
        var admitted = _incidents.Admit(observed);
        return from outbox in _outboxes from alert in outbox.Value.Waiting.Concat(admitted) select new WaitingAlert(outbox.Key, alert);
    }

    public void OnTestSucceeded(string receiver)
    {
        if (_outboxes.TryGetValue(receiver, out var outbox)) EndPause(outbox);
    }

    private void EndPause(AlertOutbox outbox)
    {
        if (outbox.PausedUntil > TimeSpan.Zero) ReportPause(outbox.Receiver.Name, TimeSpan.Zero);
        outbox.Reset();
    }

    /// <param name="length">Zero ends the pause.</param>
    private void ReportPause(string receiver, TimeSpan length)
    {
        _pauses[receiver] = new() { AskedUnixMs = _clock.ToUnixTimeMilliseconds(), LengthMs = (long)length.TotalMilliseconds };
        _hasNews = true;
    }

    private void Configure(IReadOnlyList<AlertReceiver> receivers)
    {
        foreach (var name in _outboxes.Keys.Except(receivers.Select(static each => each.Name)).ToList()) _hasNews |= _outboxes.Remove(name);
        foreach (var receiver in receivers)
        {
            if (_outboxes.TryGetValue(receiver.Name, out var outbox)) outbox.Configure(receiver);
            else _hasNews |= _outboxes.TryAdd(receiver.Name, new AlertOutbox(self, receiver));
        }

        if (_hasNews && _outboxes.Count == 0) (_incidents, _peers) = (new IncidentTracker(), []);
    }

    /// <summary>Returns the events that the members have declared. A member's first report lists the past, which yields none.</summary>
    private List<AlertEvent> ReadReports(TimeSpan now, IReadOnlyDictionary<NodeId, AlertReport> reports)
    {
        var before = _peers;
        _peers = [];
        List<AlertEvent> events = [];
        foreach (var (node, report) in reports.OrderBy(static each => each.Key))
        {
            var sender = new AlertSender(node, report.StartedUnixMs);
            var known = before.GetValueOrDefault(sender);
            if (known is not null && ReferenceEquals(known.Report, report))
            {
                _peers[sender] = known;
                continue;
            }

            _peers[sender] = new Peer(report, [.. report.Receipts]);
            foreach (var (receiver, pause) in report.Pauses.Where(each => known?.Report.Pauses.Contains(each) != true))
            {
                var length = TimeSpan.FromMilliseconds(Math.Clamp(pause.LengthMs, 0, int.MaxValue));
                if (length > TimeSpan.Zero) _outboxes.GetValueOrDefault(receiver)?.PauseFor(now, length);
                else if (known is not null) _outboxes.GetValueOrDefault(receiver)?.Reset();
            }

            var declared = _incidents.Merge(report);
            if (known is not null) events.AddRange(declared);
            _isReportStale = true;
        }

        return events;
    }

    /// <summary>The daemon that has run longest declares.</summary>
    private List<AlertEvent> Declare(AlertInputs inputs)
    {
        var (events, moves) = (_incidents.EndForgotten(inputs), _incidents.TakeMovesSinceStart(inputs));
        if (AlertSender.Order([self, .. _peers.Keys])[0] == self)
            events.AddRange([.. _incidents.DeclareRecoveries(inputs.Clock), .. _incidents.DeclareProblems(inputs.Clock), .. moves]);
        _hasNews |= events.Count > 0;
        return events;
    }

    private void Advance(AlertOutbox outbox, TimeSpan now, List<AlertEvent> events, List<AlertEvent> allOpen)
    {
        var senders = ListSenders(outbox.Receiver.Name);
        foreach (var alert in events) outbox.Add(now, alert, senders);
        outbox.RemoveDelivered(receipt => _peers.Values.Any(peer => peer.Receipts.Contains(receipt)));
        if (outbox.DropExcess(now) is > 0 and var count) effects.Dropped(outbox.Receiver, count);
        if (now >= outbox.PausedUntil && _pauses.GetValueOrDefault(outbox.Receiver.Name) is { LengthMs: > 0 })
            _isReportStale |= _pauses.Remove(outbox.Receiver.Name);
        if (_sending.ContainsKey(outbox.Receiver.Name)) return;
        var open = allOpen.FindAll(each => outbox.Receiver.Events.Contains(each.Kind));
        if (outbox.TakeBatch(now, senders.ToHashSet(), open.Count > 0) is not { } batch) return;
        _sending.Add(outbox.Receiver.Name, outbox);
        effects.Send(outbox.Receiver, batch, open);
    }

    private void PublishIfChanged(TimeSpan now)
    {
        while (_receipts.TryPeek(out var oldest) && (_receipts.Count > ReceiptsMax || now - oldest.At > ReceiptLifetime))
            _isReportStale |= _receipts.TryDequeue(out _);
        if (!_hasNews && !_isReportStale) return;
        var report = new AlertReport(_incidents.CreateReport())
        {
            StartedUnixMs = self.StartedUnixMs,
            Receivers = { _outboxes.Keys },
            Pauses = { _pauses },
            Receipts = { _receipts.Select(static each => each.Receipt) },
        };
        effects.Publish(_outboxes.Count > 0 ? report : null, _hasNews);
        (_hasNews, _isReportStale) = (false, false);
    }

    /// <summary>Lists the members that have a receiver, in the order of their turns.</summary>
    private List<AlertSender> ListSenders(string receiver) =>
        AlertSender.Order([self, .. from peer in _peers where peer.Value.Report.Receivers.Contains(receiver) select peer.Key]);

    private sealed record Peer(AlertReport Report, HashSet<ulong> Receipts);
}
