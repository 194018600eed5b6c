using Membership.Daemon.Alerts;
using Membership.Daemon.History;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Timeline;
using Membership.Links;

namespace Membership.Daemon.Tests.History;

/// <summary>The timeline of one node with the entries and alerts that it has yielded, over any number of daemon runs.</summary>
internal sealed class TestRecorder
{
    public static readonly WallClock Clock = new(default, RecordingCluster.Start);

    private readonly NodeId _self;
    private readonly CurrentConfiguration _configuration;

    public TestRecorder(NodeId self, CurrentConfiguration configuration, params HistoryEntry[] earlier)
    {
        (_self, _configuration, Entries) = (self, configuration, [.. earlier]);
        Timeline = CreateTimeline();
    }

    public ClusterTimeline Timeline { get; private set; }

    public List<HistoryEntry> Entries { get; }

    public List<AlertEvent> Alerts { get; } = [];

    public void Restart() => Timeline = CreateTimeline();

    /// <summary>Gives the timeline an input, and records the events that are complete afterwards.</summary>
    public void Feed(Action<ClusterTimeline> input)
    {
        input(Timeline);
        foreach (var happened in Timeline.TakeEvents())
        {
            if (new HistoryEntryBuilder(_self, _configuration).Create(happened, Clock) is not { } entry) continue;
            Entries.Add(entry);
            Alerts.AddRange(TimelineAlerts.From(happened, entry));
        }
    }

    private ClusterTimeline CreateTimeline() => new(_self, _configuration, TimelineMemoryReader.Read(Enumerable.Reverse(Entries), Clock));
}
