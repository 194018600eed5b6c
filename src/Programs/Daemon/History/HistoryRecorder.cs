using System.Threading.Channels;
using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.Daemon.Reports;
using Membership.Failover;
using Membership.Links;
using Membership.Node;
using Membership.Totem;
using RingEvent = Membership.Daemon.Ring.RingEvent;

namespace Membership.Daemon.History;

/// <summary>Records cluster events as this node observes them in the history file.</summary>
/// <param name="self">The id of the local node.</param>
/// <param name="current">The active configuration, used to look up node names.</param>
/// <param name="file">Stores the history on disk.</param>
/// <param name="time">The clock for event timestamps.</param>
internal sealed class HistoryRecorder(NodeId self, CurrentConfiguration current, HistoryFile file, TimeProvider time)
{
    /// <summary>The number of reports that can wait for the next flush. Further ones are dropped, and the history notes the gap.</summary>
    public const int PendingReportsMax = 8192;

    private const string DaemonStopEventKind = "stop";
    private const string CommandEventKind = "operator";

    private static readonly TimeSpan FlushInterval = TimeSpan.FromSeconds(1);

    private readonly DateTimeOffset _startedAt = time.GetUtcNow();
    private readonly Channel<(object What, DateTimeOffset At)> _pendingEvents =
        Channel.CreateBounded<(object What, DateTimeOffset At)>(new BoundedChannelOptions(PendingReportsMax) { SingleReader = true });

    private MemberMessages? _messages;
    private int _droppedCount;
    private volatile bool _isStopping;

    /// <summary>Raised on the recorder's loop with each batch of entries, before it is written. Handlers must not block.</summary>
    public event Action<IReadOnlyList<HistoryEntry>>? Recorded;

    /// <summary>
    /// Has the members record the actions on each other's web page, because a user of the page may get another node at any time.
    /// </summary>
    public void ShareThrough(MemberMessages messages)
    {
        _messages = messages;
        messages.Received += (_, message) =>
        {
            if (message.PageAction is { } action)
                Enqueue(new HistoryEntry(Now, CommandEventKind, action.Text, [.. action.About])
                {
                    Reason = ConfidentialText.Mark(action.Reason),
                });
        };
    }

    /// <summary>Queues a ring event if it is relevant to the history. Called on the ring thread; never blocks.</summary>
    public void RecordRingEvent(RingEvent ringEvent)
    {
        if (ringEvent is RingEvent.View or RingEvent.Quorum
            or RingEvent.FromNode { Fact: NodeLogEvent.Peer or NodeLogEvent.Link or NodeLogEvent.LocksFreed or NodeLogEvent.LeaseExtended }
            or RingEvent.FromNode { Fact: NodeLogEvent.Disturbance or NodeLogEvent.Ring { Event: TotemLogEvent.Gathering } })
            Enqueue(ringEvent);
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
        Enqueue(new HistoryEntry(Now, CommandEventKind, text, [LocalNodeName, .. resource]) { Reason = reason });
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

    /// <summary>Writes the queued events once a second, and a last time when cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await Task.Yield();   // do not delay startup by reading several megabytes of history
        var earlierEntries = file.Read();
        var backlog = new ReportBacklog(new HistoryEntryBuilder(self, current, earlierEntries));
        file.Append([CreateDaemonStartEntry(earlierEntries is [.., var last] ? last : null)]);
        var timer = new HousekeepingTimer(FlushInterval, time);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken)) Flush(backlog, backlog.TakeSettled);
        }
        catch (OperationCanceledException)
        {
            // The daemon is stopping.
        }

        Flush(backlog, backlog.TakeAll);
        // Must be the last line: CreateDaemonStartEntry uses it to detect a clean shutdown.
        if (_isStopping)
            file.Append(
                [new HistoryEntry(time.GetUtcNow(), DaemonStopEventKind, $"the daemon on {LocalNodeName} is stopping", [LocalNodeName])]);
    }

    private void Flush(ReportBacklog backlog, Func<DateTimeOffset, List<HistoryEntry>> takeEntries)
    {
        while (_pendingEvents.Reader.TryRead(out var report)) backlog.Add(report.What, report.At);
        var entries = takeEntries(Now);
        if (Interlocked.Exchange(ref _droppedCount, 0) is > 0 and var dropped)
        {
            entries.Add(new HistoryEntry(Now, "gap", $"{LocalNodeName} may have missed events", [LocalNodeName])
            {
                Reason = $"its history queue was full, and dropped {Plural.Format(dropped, "report")}",
            });
        }

        Recorded?.Invoke(entries);
        file.Append(entries);
    }

    // A node that is leaving sees its peers disappear although they are still up, so only operator commands are recorded during shutdown.
    private void Enqueue(object report)
    {
        if (_isStopping && report is not HistoryEntry) return;
        if (!_pendingEvents.Writer.TryWrite((report, Now))) Interlocked.Increment(ref _droppedCount);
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
