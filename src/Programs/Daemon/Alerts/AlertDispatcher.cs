using System.Collections.Concurrent;
using Membership.Configuration;
using Membership.Daemon.Configuration;
using Membership.Daemon.History;
using Membership.Daemon.Problems;
using Membership.Daemon.Reports;
using Membership.Daemon.Views;
using Membership.Links;
using Membership.V1;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Alerts;

/// <summary>Feeds <see cref="AlertPlanner"/> once a second and carries out its decisions. The loop never waits for a receiver.</summary>
/// <param name="getReceivers">Returns the receivers in the configuration file as it was last loaded.</param>
/// <param name="problems">Provides the problem list.</param>
/// <param name="reports">Carries the receipts and episodes between the members.</param>
internal sealed class AlertDispatcher(
    NodeId self, CurrentConfiguration current, Func<IReadOnlyList<AlertReceiver>> getReceivers, ProblemRegistry problems,
    MemberReports reports, QuorumHistory quorum, AlertTransport transport, WaitingAlertsFile file, ILogger logger, TimeProvider time)
    : IDaemonModule, IAlertEffects
{
    private static readonly TimeSpan TickInterval = TimeSpan.FromSeconds(1);

    private readonly ConcurrentQueue<AlertEvent> _observed = [];   // emptied at each tick, and fed from the history's bounded queue
    private readonly ConcurrentQueue<string> _passedTests = [];
    private readonly List<(string Receiver, int EventCount, Task<string?> Result)> _deliveries = [];
    private readonly Dictionary<string, string?> _loggedErrors = [];
    private volatile IReadOnlyDictionary<string, NodeId> _firstSenders = new Dictionary<string, NodeId>();
    private volatile AlertReport? _report;
    private CancellationToken _stopping;

    public string LocalNodeName => current.GetDisplayName(self);

    public IReadOnlyList<AlertReceiver> Receivers => getReceivers();

    private bool IsQuorate => quorum.Current?.State.IsQuorate == true;

    IEnumerable<Task> IDaemonModule.Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken)];

    /// <summary>Takes the alerts from new history entries. May be called on any thread.</summary>
    public void OnRecorded(IReadOnlyList<HistoryEntry> entries)
    {
        foreach (var alert in entries.SelectMany(HistoryAlerts.From)) _observed.Enqueue(alert);
    }

    /// <summary>Sends a test event from this node, even if it is not the sender. May be called on any thread.</summary>
    public async Task<AlertTestResult> TestAsync(AlertReceiver receiver, CancellationToken cancellationToken)
    {
        var test = new AlertEvent(
            AlertKinds.Test, $"{Guid.NewGuid()}", time.GetUtcNow(), LocalNodeName, $"test alert from {LocalNodeName}");
        var error = await transport.SendAsync(receiver, CreateMessage([test]), cancellationToken);
        if (error is null) _passedTests.Enqueue(receiver.Name);
        var first = current.GetDisplayName(_firstSenders.GetValueOrDefault(receiver.Name, self));
        return new AlertTestResult { Name = receiver.Name, Error = error ?? "", FirstSender = first };
    }

    void IAlertEffects.Send(AlertReceiver receiver, IReadOnlyList<AlertEvent> events) =>
        _deliveries.Add((receiver.Name, events.Count, transport.SendAsync(receiver, CreateMessage(events), _stopping)));

    void IAlertEffects.Dropped(AlertReceiver receiver, int count) =>
        AlertLog.Dropped(logger, LocalNodeName, Plural.Format(count, "event"), receiver.Name);

    void IAlertEffects.Publish(AlertReport? report, bool isUrgent)
    {
        _report = report;
        if (isUrgent) reports.Schedule(isUrgent);
    }

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        _stopping = cancellationToken;
        reports.Writing += report => report.Alerts = _report;
        var planner = new AlertPlanner(new AlertSender(self, time.GetUtcNow().ToUnixTimeMilliseconds()), this);
        var (timer, start) = (new HousekeepingTimer(TickInterval, time), time.GetTimestamp());
        await Task.Yield();   // a hung disk must not delay the start of other modules
        try
        {
            await TickAsync(planner, time.GetElapsedTime(start), file.Take());
            while (await timer.WaitForNextTickAsync(cancellationToken)) await TickAsync(planner, time.GetElapsedTime(start), []);
        }
        catch (OperationCanceledException)
        {
            // The daemon is stopping. Its deliveries are cancelled too, and the other members or the next daemon repeat them.
            Task deliveries = Task.WhenAll(_deliveries.Select(static each => each.Result));
            await deliveries.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        var unplanned = from receiver in Receivers from alert in _observed select new WaitingAlert(receiver.Name, alert);
        file.Save([.. planner.Waiting, .. unplanned]);
    }

    private async Task TickAsync(AlertPlanner planner, TimeSpan now, IReadOnlyList<WaitingAlert> saved)
    {
        foreach (var delivery in _deliveries.FindAll(static each => each.Result.IsCompleted))
        {
            _deliveries.Remove(delivery);
            var error = await delivery.Result;
            planner.OnDeliveryEnded(now, delivery.Receiver, error);
            LogResult(delivery.Receiver, delivery.EventCount, error);
        }

        while (_passedTests.TryDequeue(out var receiver)) planner.OnTestSucceeded(receiver);
        List<AlertEvent> events = [];
        while (_observed.TryDequeue(out var alert)) events.Add(alert);
        var receivers = Receivers;
        if (receivers.Count == 0 && _firstSenders.Count == 0) return;   // without alerts, an idle daemon does no work here
        planner.Tick(new AlertInputs(now, time.GetUtcNow(), receivers, reports.ReadPart(static report => report.Alerts))
        {
            Events = events,
            Saved = saved,
            Problems = problems.Problems,
            IsQuorate = IsQuorate,
        });
        problems.AlertFailures = planner.Failures;
        _firstSenders = planner.FirstSenders;
    }

    /// <summary>Logs each delivery, and each failure that differs from the one before.</summary>
    private void LogResult(string receiver, int eventCount, string? error)
    {
        if (error is null) AlertLog.Sent(logger, LocalNodeName, Plural.Format(eventCount, "event"), receiver);
        else if (error != _loggedErrors.GetValueOrDefault(receiver)) AlertLog.Failed(logger, LocalNodeName, receiver, error);
        _loggedErrors[receiver] = error;
    }

    private AlertMessage CreateMessage(IReadOnlyList<AlertEvent> events) =>
        new(current.Value.ClusterName, LocalNodeName, IsQuorate, events);
}
