using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.Links;
using Membership.Node;

namespace Membership.Daemon.Timeline;

/// <summary>Feeds reports to the timeline in order, and lets a leave notice overtake the view that it explains.</summary>
/// <remarks>
/// A node that stops notifies its peers one after another. If it is preempted in between, the first peer can form the next view with the
/// others before their notices arrive. Not thread-safe.
/// </remarks>
internal sealed class ReportBacklog(ClusterTimeline timeline)
{
    /// <summary>How long a view that loses a member, and everything after it, waits for leave notices.</summary>
    private static readonly TimeSpan LeaveNoticeDelayMax = TimeSpan.FromMilliseconds(500);

    private readonly Queue<(object What, Instant At)> _reports = new();

    public ClusterTimeline Timeline => timeline;

    /// <param name="report">A ring event, a resource state, the active configuration, or a finished event.</param>
    public void Add(object report, Instant at)
    {
        if (report is RingEvent.FromNode { Fact: NodeLogEvent.Peer { Reason: PeerChangeReason.Left } notice }) timeline.ExpectLeave(notice);
        _reports.Enqueue((report, at));
    }

    /// <summary>Feeds all reports that need not wait any longer.</summary>
    public void Advance(Instant now)
    {
        while (_reports.TryPeek(out var report))
        {
            if (report.What is RingEvent.View view && now - report.At < LeaveNoticeDelayMax && timeline.LosesMember(view.Value)) return;
            FeedNext();
        }

        timeline.OnTick(now);
    }

    /// <summary>Feeds all reports, because no more will come.</summary>
    public void Complete(Instant now)
    {
        while (_reports.Count > 0) FeedNext();
        timeline.OnTick(now);
        timeline.EndWait();
    }

    private void FeedNext()
    {
        var (report, at) = _reports.Dequeue();
        switch (report)
        {
            case RingEvent ringEvent: timeline.OnRingEvent(at, ringEvent); break;
            case FailoverState state: timeline.OnResources(at, state); break;
            case ClusterConfiguration active: timeline.OnConfiguration(at, active); break;
            default: timeline.Add((ClusterEvent)report); break;
        }
    }
}
