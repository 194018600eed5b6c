using Membership.Configuration;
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

    public IReadOnlyList<Problem> Problems { get; init; } = [];

    public bool IsQuorate { get; init; }
}

/// <summary>The actions that <see cref="AlertPlanner"/> requests.</summary>
internal interface IAlertEffects
{
    /// <summary>Starts a delivery, whose result must reach <see cref="AlertPlanner.OnDeliveryEnded"/> in a later call.</summary>
    void Send(AlertReceiver receiver, IReadOnlyList<AlertEvent> events);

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
    private Dictionary<AlertSender, Peer> _peers = [];
    private ProblemEpisodes _episodes = new();
    private bool _hasNews;
    private bool _isReportStale;

    /// <summary>By receiver: why this node cannot deliver to it.</summary>
    public IReadOnlyDictionary<string, string> Failures =>
        _outboxes.Where(static each => each.Value.Error is not null).ToDictionary(static each => each.Key, each => each.Value.Error ?? "");

    /// <summary>By receiver: the member that would send a new event first.</summary>
    public IReadOnlyDictionary<string, NodeId> FirstSenders =>
        _outboxes.Keys.ToDictionary(static name => name, name => ListSenders(name)[0].Node);

    /// <summary>The events to save for the next daemon.</summary>
    public IEnumerable<WaitingAlert> Waiting =>
        from outbox in _outboxes from alert in outbox.Value.Waiting select new WaitingAlert(outbox.Key, alert);

    public void Tick(AlertInputs inputs)
    {
        Configure(inputs.Receivers);
        foreach (var (receiver, alert) in inputs.Saved)
            _outboxes.GetValueOrDefault(receiver)?.Resume(inputs.Now, alert, inputs.Clock - alert.At);
        if (_outboxes.Count > 0)
        {
            List<AlertEvent> events = [.. inputs.Events];
            _episodes.Observe(inputs.Now, inputs.Problems, inputs.IsQuorate);
            events.AddRange(ReadReports(inputs.Reports));
            events.AddRange(DeclareProblems(inputs.Clock));
            foreach (var outbox in _outboxes.Values) Advance(outbox, inputs.Now, events);
        }

        PublishIfChanged(inputs.Now);
    }

    /// <param name="error">Why the delivery failed, or null if the receiver accepted the events.</param>
    public void OnDeliveryEnded(TimeSpan now, string receiver, string? error)
    {
        if (!_sending.Remove(receiver, out var outbox)) throw new InvalidOperationException($"no delivery to {receiver} is in progress");
        foreach (var receipt in outbox.Complete(now, error)) _receipts.Enqueue((receipt, now));
        _hasNews |= error is null;
    }

    public void OnTestSucceeded(string receiver) => _outboxes.GetValueOrDefault(receiver)?.ForgetFailure();

    private void Configure(IReadOnlyList<AlertReceiver> receivers)
    {
        foreach (var name in _outboxes.Keys.Except(receivers.Select(static each => each.Name)).ToList()) _hasNews |= _outboxes.Remove(name);
        foreach (var receiver in receivers)
        {
            if (_outboxes.TryGetValue(receiver.Name, out var outbox)) outbox.Configure(receiver);
            else _hasNews |= _outboxes.TryAdd(receiver.Name, new AlertOutbox(self, receiver));
        }

        if (_hasNews && _outboxes.Count == 0) (_episodes, _peers) = (new ProblemEpisodes(), []);
    }

    /// <summary>Returns the events that the members have declared. A member's first report lists the past, which yields none.</summary>
    private List<AlertEvent> ReadReports(IReadOnlyDictionary<NodeId, AlertReport> reports)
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
            var declared = _episodes.Merge(report.Episodes);
            if (known is not null) events.AddRange(declared);
            _isReportStale = true;
        }

        return events;
    }

    private List<AlertEvent> DeclareProblems(DateTimeOffset clock)
    {
        if (AlertSender.Order([self, .. _peers.Keys])[0] != self) return [];
        var events = _episodes.Declare(clock);
        _hasNews |= events.Count > 0;
        return events;
    }

    private void Advance(AlertOutbox outbox, TimeSpan now, List<AlertEvent> events)
    {
        var senders = ListSenders(outbox.Receiver.Name);
        foreach (var alert in events) outbox.Add(now, alert, senders);
        outbox.RemoveDelivered(receipt => _peers.Values.Any(peer => peer.Receipts.Contains(receipt)));
        if (outbox.DropExcess(now) is > 0 and var count) effects.Dropped(outbox.Receiver, count);
        if (_sending.ContainsKey(outbox.Receiver.Name) || outbox.TakeBatch(now, senders.ToHashSet()) is not { } batch) return;
        _sending.Add(outbox.Receiver.Name, outbox);
        effects.Send(outbox.Receiver, batch);
    }

    private void PublishIfChanged(TimeSpan now)
    {
        while (_receipts.TryPeek(out var oldest) && (_receipts.Count > ReceiptsMax || now - oldest.At > ReceiptLifetime))
            _isReportStale |= _receipts.TryDequeue(out _);
        if (!_hasNews && !_isReportStale) return;
        var report = new AlertReport
        {
            StartedUnixMs = self.StartedUnixMs,
            Receivers = { _outboxes.Keys },
            Episodes = { _episodes.All },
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
