using Membership.Configuration;
using Membership.Daemon.Alerts;
using Membership.Daemon.Fencing;
using Membership.Daemon.History;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Problems;
using Membership.Daemon.Ring;
using Membership.Daemon.Tests.Problems;
using Membership.Failover.Tests;
using Membership.Links;
using Membership.Node;
using Membership.Totem;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Daemon.Tests.History;

/// <summary>Three nodes that run the real resource table in virtual time. Each records its event history and its fencing history.</summary>
internal sealed class RecordingCluster : IDisposable
{
    public static readonly DateTimeOffset Start = new(2026, 12, 21, 11, 10, 0, TimeSpan.Zero);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-history-");
    private readonly CurrentConfiguration _configuration;
    private readonly Dictionary<TestNode, (TestRecorder Recorder, FencingHistory Fencing)> _recorders = [];
    private readonly FakeTimeProvider _clock = new(Start);
    private TimeSpan _sinceToken;

    /// <summary>Forms the cluster and runs it for two seconds.</summary>
    /// <param name="resources">The resources, in the syntax of <see cref="ResourceSpecParser"/>.</param>
    public RecordingCluster(string resources)
    {
        var nodes = string.Concat(
            Enumerable.Range(1, 3).Select(static id => $"  - {{ name: n{id}, id: {id}, links: [\"10.0.0.{id}:5405\"] }}\n"));
        var file = System.Text.Encoding.UTF8.GetBytes($"cluster: lab\nkey_file: k\ntiming: lan\nnodes:\n{nodes}");
        // Not null: the file is valid.
        _configuration = new CurrentConfiguration(ConfigurationReader.Read("/m.yaml", file, "n1").Configuration!);
        Cluster = new FailoverTestCluster(3, resources);
        Cluster.FenceDevices.Configure();
        foreach (var node in Cluster.Nodes) BeginRecording(node, new TestRecorder(node.Id, _configuration));
        FormViews([1, 2, 3]);
        Cluster.RunForSeconds(2);
    }

    public FailoverTestCluster Cluster { get; }

    public DateTimeOffset Now => Start + (Cluster.Now - default(Instant));

    public TestNode this[int node] => Cluster[node];

    public void Dispose() => _directory.Delete(recursive: true);

    /// <summary>Returns the entries that a node has recorded, oldest first.</summary>
    public IReadOnlyList<HistoryEntry> History(int node) => [.. Recorder(node).Entries.OrderBy(static entry => entry.At)];

    /// <summary>Returns a node's last entry about the state of a resource.</summary>
    public HistoryEntry LastState(int node, string name) =>
        History(node).Last(entry => entry.Kind is HistoryEntry.ResourceKind or HistoryEntry.TransitionKind && entry.About[0] == name);

    public IEnumerable<AlertEvent> Alerts(int node) => Recorder(node).Alerts;

    /// <summary>Returns the problems of outages and failures, as a node detects them now.</summary>
    public IEnumerable<Problem> DetectProblems(int node)
    {
        var builder = new ProblemFactsBuilder(3, node) { Resources = Cluster[node].Failover.State, ResourceTime = Cluster.Now };
        var facts = builder.Facts with { Services = Recorder(node).Timeline.GetServices(Cluster.Now) };
        return OutageProblems.Detect(facts).Concat(ResourceProblems.Detect(facts));
    }

    public IReadOnlyList<FencingRecord> FencingRecords(int node) => _recorders[Cluster[node]].Fencing.Records;

    /// <summary>Runs the cluster until the given number of seconds after <see cref="Start"/>.</summary>
    public void RunUntil(double seconds)
    {
        Cluster.RunForSeconds((Start.AddSeconds(seconds) - Now).TotalSeconds);
        foreach (var (recorder, _) in _recorders.Values) recorder.Feed(timeline => timeline.OnTick(Cluster.Now));
    }

    /// <summary>Passes an event that makes no entry of its own to a node's history.</summary>
    public void Report(int node, NodeLogEvent fact) =>
        Recorder(node).Feed(timeline => timeline.OnRingEvent(Cluster.Now, new RingEvent.FromNode(fact, default)));

    /// <summary>Stops the token for a time, so that no lease is renewed. New views must be formed afterwards.</summary>
    public void LoseToken(double seconds)
    {
        Cluster.RunWithoutToken(seconds);
        _sinceToken = TimeSpan.FromSeconds(seconds);
    }

    /// <summary>Replaces a node's daemon. The new one reads the entries of the old one, and joins with the next view.</summary>
    public void RestartDaemon(int node)
    {
        Cluster[node].RestartDaemon();
        Recorder(node).Restart();
        BeginRecording(Cluster[node], Recorder(node));
        Cluster[node].SendKeeperReport();
    }

    /// <summary>Forms a ring for each partition, and reports the ring events in the order in which a daemon sees them.</summary>
    public void FormViews(params int[][] partitions)
    {
        Cluster.InstallTransitionalViews(partitions);
        foreach (var node in Cluster.Nodes.Where(static node => node.PartitionMembers.Length > 0))
        {
            var ring = new RingId(node.PartitionMembers[0].Id, Cluster.RingSequence + 1, 1);
            var view = new View(
                ViewId.Regular(ring), [.. node.PartitionMembers.Select(static other => new ViewMember(other.Id, other.Incarnation))], null,
                [], []);
            var gathering = new NodeLogEvent.Ring(new TotemLogEvent.Gathering(GatherReason.MemberLost, null, ring, _sinceToken));
            RingEvent[] events =
            [
                new RingEvent.FromNode(gathering, default), new RingEvent.View(view, default),
                new RingEvent.Quorum(Cluster.CreateQuorumState(node, view), default),
            ];
            foreach (var ringEvent in events) _recorders[node].Recorder.Feed(timeline => timeline.OnRingEvent(Cluster.Now, ringEvent));
        }

        _sinceToken = TimeSpan.Zero;
        Cluster.InstallRegularViews();
        Cluster.Settle();
    }

    private TestRecorder Recorder(int node) => _recorders[Cluster[node]].Recorder;

    private void BeginRecording(TestNode node, TestRecorder recorder)
    {
        var fencing = new FencingHistory(
            _directory.CreateSubdirectory($"{node.Id}").FullName, _configuration.GetDisplayName,
            static () => Assert.Fail("disk error"),
            _clock);
        _clock.SetUtcNow(Now);
        fencing.Load();
        _recorders[node] = (recorder, fencing);
        node.StatePublished = state =>
        {
            recorder.Feed(timeline => timeline.OnResources(Cluster.Now, state));
            _clock.SetUtcNow(Now);
            fencing.Update(state);
        };
    }
}
