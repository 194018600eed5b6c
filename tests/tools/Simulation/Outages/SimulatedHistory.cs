using Membership.Daemon.History;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Ring;
using Membership.Daemon.Timeline;
using Membership.Links;
using Membership.Virtual;

namespace Membership.Simulation.Outages;

/// <summary>Runs the daemon's timeline on one simulated host, and keeps its entries over restarts. All times are the simulator's.</summary>
internal sealed class SimulatedHistory
{
    private static readonly WallClock Clock = new(default, DateTimeOffset.UnixEpoch);

    private readonly SimulatedCluster _world;
    private readonly HistoryEntryBuilder _builder;
    private ReportBacklog? _backlog;

    public SimulatedHistory(SimulatedCluster world, SimulatedHost host, CurrentConfiguration configuration)
    {
        (_world, Host, _builder) = (world, host, new HistoryEntryBuilder(host.Id, configuration));
        world.DaemonStarting += starting =>
        {
            if (starting != host) return;
            var memory = TimelineMemoryReader.Read(Enumerable.Reverse(Entries), Clock);
            _backlog = new ReportBacklog(new ClusterTimeline(host.Id, configuration, memory));
        };
        world.ViewInstalled += (from, view) => Report(from, new RingEvent.View(view, default));
        world.QuorumChanged += (from, state) => Report(from, new RingEvent.Quorum(state, default));
        world.LogEventReported += (from, fact) => Report(from, new RingEvent.FromNode(fact, default));
        world.ResourcesChanged += Report;
    }

    public SimulatedHost Host { get; }

    public List<HistoryEntry> Entries { get; } = [];

    /// <summary>The times at which the daemon was not running, was paused or ending, or had no quorum.</summary>
    public List<long> BlindAt { get; } = [];

    public static long ToNanoseconds(DateTimeOffset time) => Clock.ToInstant(time).Nanoseconds;

    /// <summary>Stores the events that are complete.</summary>
    public void Flush()
    {
        if (Host.IsLeaving || Host.BusyUntil > _world.Now || Host.Node is not { Quorum.IsQuorate: true }) BlindAt.Add(_world.Now);
        if (_backlog is null || !Host.IsRunning) return;
        _backlog.Advance(new Instant(_world.Now));
        foreach (var entry in _backlog.Timeline.TakeEvents().Select(each => _builder.Create(each, Clock)).OfType<HistoryEntry>())
        {
            Entries.Add(entry);
            _world.TraceSink?.Invoke($"---- node {Host.Id} records at {ToNanoseconds(entry.At) / 1e6} ms: {entry.Text} ({entry.Cause}, "
                + $"{entry.SilentMs + entry.DownMs} ms{(entry.LearnedLate ? ", late" : "")})");
        }
    }

    private void Report(SimulatedHost from, object report)
    {
        if (from == Host && !Host.IsLeaving && (report is not RingEvent ringEvent || ClusterTimeline.Needs(ringEvent)))
            _backlog?.Add(report, new Instant(_world.Now));
    }
}
