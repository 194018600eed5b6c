using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.Daemon.Reports;
using Membership.Daemon.Timeline;
using Membership.Failover;
using Membership.Links;
using RingEvent = Membership.Daemon.Ring.RingEvent;

namespace Membership.Daemon.History;

/// <summary>Passes the reports of this node to the timeline, and stores the resulting events in the history file.</summary>
/// <param name="self">The id of the local node.</param>
/// <param name="current">The active configuration, used to look up node names.</param>
/// <param name="file">Stores the history on disk.</param>
/// <param name="time">The clock for event timestamps.</param>
internal sealed class HistoryRecorder(NodeId self, CurrentConfiguration current, HistoryFile file, TimeProvider time)
{
    private const string DaemonStopEventKind = "stop";
    private const string CommandEventKind = "operator";

    private static readonly TimeSpan FlushInterval = TimeSpan.FromSeconds(1);

    private readonly DateTimeOffset _startedAt = time.GetUtcNow();
    private readonly HistoryEntryBuilder _builder = new(self, current);
    private MemberMessages? _messages;
    private volatile bool _isStopping;

    /// <summary>Raised on the recorder's loop for each event, before its entry is written. Handlers must not block.</summary>
    public event Action<ClusterEvent, HistoryEntry>? Recorded;

    public TimelineHost Timeline { get; } = new(time);

    /// <summary>
    /// Has the members record the actions on each other's web page, because a user of the page may get another node at any time.
    /// </summary>
    public void ShareThrough(MemberMessages messages)
    {
        _messages = messages;
        messages.Received += (_, message) =>
        {
            if (message.PageAction is { } action)
                Note(CommandEventKind, action.Text, [.. action.About], ConfidentialText.Mark(action.Reason));
        };
    }

    /// <summary>Queues a ring event if it is relevant to the history. Called on the ring thread; never blocks.</summary>
    public void RecordRingEvent(RingEvent ringEvent)
    {
        if (ClusterTimeline.Needs(ringEvent)) Enqueue(ringEvent);
    }

    /// <summary>Reports the active configuration as this node knows it. May be called repeatedly with the same configuration.</summary>
    public void RecordActiveConfiguration(ClusterConfiguration configuration) => Enqueue(configuration);

    /// <summary>Records a state-changing API call made by an operator or a client.</summary>
    public void RecordCommand(AuditedCall call)
    {
        var text = MbrCommandFormatter.Describe(
            call, LocalNodeName, id => id <= ushort.MaxValue ? current.GetDisplayName(new NodeId((ushort)id)) : $"{id}");
        var reason = call.Error is null
            ? $"caller {call.Identity}"
            : $"caller {call.Identity}; failed with {ConfidentialText.Mark(call.Error)}";
        string[] resource = (call.Error is null ? call.Request : null) switch
        {
            V1.ActOnResourceRequest request => [request.Name],
            V1.PromoteCopyRequest request => [request.Name],
            V1.SetBalancerServerRequest request => [request.Name],
            _ => [],
        };
        Note(CommandEventKind, text, [LocalNodeName, .. resource], reason);
        if (call.IsFromPage)
            _messages?.Post(new() { PageAction = new() { Text = text, About = { LocalNodeName, resource }, Reason = reason } });
    }

    /// <summary>Reports each state of the resource table, in order with the ring events. Called on the ring thread.</summary>
    public void RecordResources(FailoverState state) => Enqueue(state);

    /// <summary>Notes that the daemon is shutting down cleanly. From now on only operator commands are recorded.</summary>
    public void BeginShutdown() => _isStopping = true;

    public string LocalNodeName => current.GetDisplayName(self);

    /// <summary>The current time on the clock of the event timestamps.</summary>
    public DateTimeOffset Now => time.GetUtcNow();

    private WallClock Clock => new(Timeline.Now, Now);

    /// <summary>Writes the queued events once a second, and a last time when cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await Task.Yield();   // do not delay startup by reading several megabytes of history
        Timeline.Begin(new ClusterTimeline(self, current, TimelineMemoryReader.Read(file.ReadBackwards(), Clock)));
        file.Append([CreateDaemonStartEntry(file.ReadBackwards().FirstOrDefault())]);
        var timer = new HousekeepingTimer(FlushInterval, time);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken)) Flush();
        }
        catch (OperationCanceledException)
        {
            // The daemon is stopping.
        }

        Timeline.Complete();
        Flush();
        // Must be the last line: CreateDaemonStartEntry uses it to detect a clean shutdown.
        if (_isStopping)
            file.Append(
                [new HistoryEntry(time.GetUtcNow(), DaemonStopEventKind, $"the daemon on {LocalNodeName} is stopping", [LocalNodeName])]);
    }

    private void Flush()
    {
        var (events, clock) = (Timeline.TakeEvents(), Clock);
        if (Timeline.TakeDroppedCount() is > 0 and var dropped)
        {
            events.Add(new ClusterEvent.Noted(
                clock.Now, "gap", $"{LocalNodeName} may have missed events", [LocalNodeName],
                $"its history queue was full, and dropped {Plural.Format(dropped, "report")}"));
        }

        List<HistoryEntry> entries = [];
        foreach (var happened in events.OrderBy(static each => each.At))
        {
            if (_builder.Create(happened, clock) is not { } entry) continue;
            entries.Add(entry);
            Recorded?.Invoke(happened, entry);
        }

        file.Append(entries);
    }

    private void Note(string kind, string text, IReadOnlyList<string> about, string reason) =>
        Timeline.Report(new ClusterEvent.Noted(Timeline.Now, kind, text, about, reason));

    // A node that is leaving sees its peers disappear although they are still up, so only operator commands are recorded during shutdown.
    private void Enqueue(object report)
    {
        if (!_isStopping) Timeline.Report(report);
    }

    /// <summary>Creates the "daemon started" entry, which notes the gap in the history since the previous daemon's last entry.</summary>
    private HistoryEntry CreateDaemonStartEntry(HistoryEntry? last)
    {
        var gap = last is null
            ? ""
            : $"this node has recorded no events since {last.At:yyyy-MM-dd HH:mm:ss} "
              + $"UTC{(last.Kind == DaemonStopEventKind ? "" : "; the previous daemon did not shut down cleanly")}";
        return new HistoryEntry(_startedAt, "start", $"the daemon on {LocalNodeName} started", [LocalNodeName]) { Reason = gap };
    }
}
