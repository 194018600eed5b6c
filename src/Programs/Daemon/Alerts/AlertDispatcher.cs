using System.Collections.Concurrent;
using Membership.Configuration;
using Membership.Daemon.Alerts.Formats;
using Membership.Daemon.Alerts.Incidents;
using Membership.Daemon.History;
using Membership.Daemon.Problems;
using Membership.Daemon.Reports;
using Membership.Daemon.Resources;
using Membership.Daemon.Timeline;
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
    MemberReports reports, QuorumHistory quorumStates, ResourceHistory resourceStates, AlertTransport transport, ILogger logger,
    TimeProvider time)
    : IDaemonModule, IAlertEffects
{
    private static readonly TimeSpan TickInterval = TimeSpan.FromSeconds(1);

    private readonly ConcurrentQueue<AlertEvent> _observed = [];   // emptied at each tick, and fed from the history's bounded queue
    private readonly ConcurrentQueue<string> _passedTests = [];
    private readonly List<(string Receiver, int EventCount, Task<DeliveryResult> Result)> _deliveries = [];
    private readonly Dictionary<string, string?> _loggedErrors = [];
    private volatile IReadOnlyDictionary<string, NodeId> _firstSenders = new Dictionary<string, NodeId>();
    private volatile AlertReport? _report;
    private (object? Resources, object? Quorum, IncidentFacts Value) _facts = (null, null, IncidentFacts.None);
    private CancellationToken _stopping;

    public required WaitingAlertsFile WaitingFile { get; init; }

    public required OpenIncidentsFile IncidentsFile { get; init; }

    /// <inheritdoc cref="TimelineHost.ReadServices"/>
    public required Func<IReadOnlyDictionary<string, ServiceRecord>> ReadServices { get; init; }

    /// <summary>Returns the address of this node's web page, or null if it has none that other hosts can reach.</summary>
    public required Func<string?> FindPageUrl { get; init; }

    public string LocalNodeName => current.GetDisplayName(self);

    public IReadOnlyList<AlertReceiver> Receivers => getReceivers();

    private bool IsQuorate => quorumStates.Current?.State.IsQuorate == true;

    IEnumerable<Task> IDaemonModule.Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken)];

    /// <summary>Takes the alerts from an event of the timeline. May be called on any thread.</summary>
    public void OnRecorded(ClusterEvent happened, HistoryEntry worded)
    {
        foreach (var alert in TimelineAlerts.From(happened, worded)) _observed.Enqueue(alert);
    }

    /// <summary>Sends a test event from this node, even if it is not the sender. May be called on any thread.</summary>
    public async Task<AlertTestResult> TestAsync(AlertReceiver receiver, CancellationToken cancellationToken)
    {
        var test = new AlertEvent(
            AlertKinds.Test, $"{Guid.NewGuid()}", time.GetUtcNow(), LocalNodeName, $"test alert from {LocalNodeName}");
        var result = await transport.SendAsync(receiver, CreateMessage([test], open: []), cancellationToken);
        if (result.Error is null) _passedTests.Enqueue(receiver.Name);
        var first = current.GetDisplayName(_firstSenders.GetValueOrDefault(receiver.Name, self));
        return new AlertTestResult { Name = receiver.Name, Error = result.Error ?? "", FirstSender = first, Hint = result.Hint };
    }

    void IAlertEffects.Send(AlertReceiver receiver, IReadOnlyList<AlertEvent> events, IReadOnlyList<AlertEvent> open) =>
        _deliveries.Add((receiver.Name, events.Count, transport.SendAsync(receiver, CreateMessage(events, open), _stopping)));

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
            await TickAsync(planner, time.GetElapsedTime(start), WaitingFile.Take(), IncidentsFile.Read());
            while (await timer.WaitForNextTickAsync(cancellationToken)) await TickAsync(planner, time.GetElapsedTime(start), [], null);
        }
        catch (OperationCanceledException)
        {
            // The daemon is stopping. Its deliveries are cancelled too, and the other members or the next daemon repeat them.
            Task deliveries = Task.WhenAll(_deliveries.Select(static each => each.Result));
            await deliveries.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        WaitingFile.Save([.. planner.ListWaiting([.. _observed])]);
        await IncidentsFile.Writing;
    }

    private async Task TickAsync(AlertPlanner planner, TimeSpan now, IReadOnlyList<WaitingAlert> saved, AlertReport? stored)
    {
        foreach (var delivery in _deliveries.FindAll(static each => each.Result.IsCompleted))
        {
            _deliveries.Remove(delivery);
            var result = await delivery.Result;
            planner.OnDeliveryEnded(now, delivery.Receiver, result);
            LogResult(delivery.Receiver, delivery.EventCount, result.Error);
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
            Stored = stored,
            Problems = problems.Problems,
            Facts = ReadFacts(),
            IsQuorate = IsQuorate,
        });
        problems.AlertFailures = planner.Failures;
        _firstSenders = planner.FirstSenders;
        IncidentsFile.Update(planner.Unended);
    }

    private IncidentFacts ReadFacts()
    {
        var (resources, quorum) = (resourceStates.Current?.State, quorumStates.Current?.State);
        if (resources is null || quorum is null) return IncidentFacts.None;
        if (!ReferenceEquals(resources, _facts.Resources) || !ReferenceEquals(quorum, _facts.Quorum))
            _facts = (resources, quorum, IncidentFacts.From(resources, quorum.Members, current.GetDisplayName));
        return _facts.Value with { Records = ReadServices() };
    }

    /// <summary>Logs each delivery of events, and each failure that differs from the one before.</summary>
    private void LogResult(string receiver, int eventCount, string? error)
    {
        if (error is null && eventCount > 0) AlertLog.Sent(logger, LocalNodeName, Plural.Format(eventCount, "event"), receiver);
        else if (error is not null && error != _loggedErrors.GetValueOrDefault(receiver))
            AlertLog.Failed(logger, LocalNodeName, receiver, error);
        _loggedErrors[receiver] = error;
    }

    private AlertMessage CreateMessage(IReadOnlyList<AlertEvent> events, IReadOnlyList<AlertEvent> open) =>
        new(current.Value.ClusterName, LocalNodeName, IsQuorate, events) { Open = open, PageUrl = FindPageUrl() };
}
