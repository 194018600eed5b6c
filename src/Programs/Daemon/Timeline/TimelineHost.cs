using System.Collections.ObjectModel;
using System.Threading.Channels;
using Membership.Links;

namespace Membership.Daemon.Timeline;

/// <summary>Runs the daemon's timeline outside the ring thread: each reader first brings it up to date. Thread-safe.</summary>
internal sealed class TimelineHost(TimeProvider time)
{
    /// <summary>The number of reports that can wait for the next reader. Further ones are dropped and counted.</summary>
    public const int PendingReportsMax = 8192;

    private readonly long _origin = time.GetTimestamp();
    private readonly Channel<(object What, Instant At)> _reports = Channel.CreateBounded<(object What, Instant At)>(PendingReportsMax);
    private readonly Lock _gate = new();
    private ReportBacklog? _backlog;
    private int _droppedCount;

    /// <summary>The current time on the clock of the events and records.</summary>
    public Instant Now => default(Instant) + time.GetElapsedTime(_origin);

    /// <summary>Sets the timeline. The reports until then wait for it.</summary>
    public void Begin(ClusterTimeline timeline)
    {
        lock (_gate) _backlog = new ReportBacklog(timeline);
    }

    /// <summary>Queues a report for <see cref="ReportBacklog.Add"/>. Never waits for a reader.</summary>
    public void Report(object report)
    {
        if (!_reports.Writer.TryWrite((report, Now))) Interlocked.Increment(ref _droppedCount);
    }

    /// <summary>Returns the number of reports that have been dropped since the last call.</summary>
    public int TakeDroppedCount() => Interlocked.Exchange(ref _droppedCount, 0);

    /// <inheritdoc cref="ClusterTimeline.GetServices"/>
    public IReadOnlyDictionary<string, ServiceRecord> ReadServices()
    {
        lock (_gate) return Update()?.Timeline.GetServices(Now) ?? ReadOnlyDictionary<string, ServiceRecord>.Empty;
    }

    /// <inheritdoc cref="ClusterTimeline.TakeEvents"/>
    public List<ClusterEvent> TakeEvents()
    {
        lock (_gate) return Update()?.Timeline.TakeEvents() ?? [];
    }

    /// <summary>Ends all waits, so that the next <see cref="TakeEvents"/> leaves nothing behind.</summary>
    public void Complete()
    {
        lock (_gate) Update()?.Complete(Now);
    }

    private ReportBacklog? Update()
    {
        if (_backlog is null) return null;
        while (_reports.Reader.TryRead(out var report)) _backlog.Add(report.What, report.At);
        _backlog.Advance(Now);
        return _backlog;
    }
}
