using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.Links;
using Membership.Node;

namespace Membership.Daemon.History;

/// <summary>Turns the recorder's reports into entries in order, and lets a leave notice overtake the view that it explains.</summary>
/// <remarks>
/// A node that stops notifies its peers one after another. If it is preempted in between, the first peer can form the next view with the
/// others before their notices arrive. Not thread-safe.
/// </remarks>
/// <param name="builder">Builds the history entries.</param>
internal sealed class ReportBacklog(HistoryEntryBuilder builder)
{
    /// <summary>How long a view, and everything after it, waits for leave notices.</summary>
    private static readonly TimeSpan LeaveNoticeDelayMax = TimeSpan.FromMilliseconds(500);

    private readonly Queue<(object What, DateTimeOffset At)> _reports = new();

    public void Add(object report, DateTimeOffset at)
    {
        if (report is RingEvent.FromNode { Fact: NodeLogEvent.Peer { Reason: PeerChangeReason.Left } notice }) builder.ExpectLeave(notice);
        _reports.Enqueue((report, at));
    }

    /// <summary>Returns the entries for all reports that need not wait any longer.</summary>
    public List<HistoryEntry> TakeSettled(DateTimeOffset now) =>
        // The wall clock may have been set back since the view.
        Take(now, viewAt => (now - viewAt).Duration() < LeaveNoticeDelayMax);

    /// <summary>Returns the entries for all reports, because no more will come.</summary>
    public List<HistoryEntry> TakeAll(DateTimeOffset now) => Take(now, static _ => false);

    private List<HistoryEntry> Take(DateTimeOffset now, Func<DateTimeOffset, bool> mustViewWait)
    {
        List<HistoryEntry> entries = [];
        while (_reports.TryPeek(out var report))
        {
            if (report.What is RingEvent.View && mustViewWait(report.At)) return entries;
            _reports.Dequeue();
            entries.AddRange(report.What switch
            {
                RingEvent ringEvent => builder.CreateEntries(ringEvent, report.At),
                FailoverState state => builder.CreateEntries(state, report.At),
                ClusterConfiguration activeConfiguration => builder.CreateEntries(activeConfiguration, report.At),
                _ => [(HistoryEntry)report.What],
            });
        }

        entries.AddRange(builder.CreateSettledEntries(now));
        return entries;
    }
}
