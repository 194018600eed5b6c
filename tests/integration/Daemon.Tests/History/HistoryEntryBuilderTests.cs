using Membership.Configuration;
using Membership.Daemon.History;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Ring;
using Membership.Daemon.Timeline;
using Membership.Dlm;
using Membership.Failover;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Daemon.Tests.History;

/// <summary>Tests which events produce a history entry, and the text of each entry.</summary>
public sealed class HistoryEntryBuilderTests
{
    private static readonly DateTimeOffset Start = RecordingCluster.Start;
    private readonly TestRecorder _recorder;
    private readonly List<string> _lines = [];
    private uint _rings;
    private ulong _incarnationOfNode3 = 1;

    public HistoryEntryBuilderTests()
    {
        var nodes = string.Concat(
            Enumerable.Range(1, 3).Select(static id => $"  - {{ name: n{id}, id: {id}, links: [\"10.0.0.{id}:5405\"] }}\n"));
        // Not null: the file is valid.
        var configuration = ConfigurationReader.Read(
            "/m.yaml", System.Text.Encoding.UTF8.GetBytes($"cluster: lab\nkey_file: k\ntiming: lan\nnodes:\n{nodes}"), "n2").Configuration!;
        _recorder = new TestRecorder(
            new NodeId(2), new CurrentConfiguration(configuration),
            new HistoryEntry(Start, "resource", "old runs on n1", ["old", "n1"]) { Id = "old 1 Running" });
    }

    [Fact]
    public void Failover_records_the_lost_node_and_the_resource_move_with_its_downtime()
    {
        InstallView(0, 1, 2, 3);
        SetResourceState(0, ResourceState.Running, 1);
        _lines.Clear();

        InstallView(10, 2, 3);
        SetResourceState(10, ResourceState.Blocked, 0, "a node that is gone may still hold it for a moment");
        SetResourceState(10.9, ResourceState.Starting, 2);
        SetResourceState(11, ResourceState.Running, 2, $"node {new NodeId(2)} has the least to do");

        Assert.Equal(
            [
                "n1 is lost", "web is waiting to start", "web is starting on n2",
                $"web is running on n2, moved from n1 (n1 is lost; node n2 has the least to do; {1000 + 600} ms)",
            ],
            _lines);
    }

    [Fact]
    public void Node_that_left_gracefully_is_recorded_as_left()
    {
        InstallView(0, 1, 2, 3);
        ReportLinkLayerLeave(5, 3);
        InstallView(5, 1, 2);

        Assert.Equal("n3 left the cluster", _lines[^1]);
    }

    [Fact]
    public void Node_is_recorded_as_left_if_the_view_overtakes_the_link_layers_report()
    {
        InstallView(0, 1, 2, 3);
        _lines.Clear();
        ViewMember[] leaver = [new(new NodeId(3), 1)];
        var (old, next) = (new RingId(new NodeId(1), 1, 1), new RingId(new NodeId(1), 2, 1));

        HandleEvent(5, new RingEvent.View(new View(new ViewId(next, old), [], null, [], leaver) { LeftCleanly = leaver }, default));
        InstallView(5, 1, 2);
        ReportLinkLayerLeave(5.05, 3);

        Assert.Equal(["n3 left the cluster"], _lines);
    }

    [Fact]
    public void View_waits_for_a_leave_notice_that_it_has_overtaken()
    {
        InstallView(0, 1, 2, 3);
        var backlog = new ReportBacklog(_recorder.Timeline);
        var notice = new NodeLogEvent.Peer(new NodeId(3), new IncarnationId(1, 1), PeerState.Dead, PeerChangeReason.Left);
        ViewMember[] survivors = [new(new NodeId(1), 1), new(new NodeId(2), 1)];
        var view = new View(ViewId.Regular(new RingId(new NodeId(1), 2, 1)), survivors, null, [], []);

        backlog.Add(new RingEvent.View(view, default), At(5));
        backlog.Advance(At(5.01));
        backlog.Add(new RingEvent.FromNode(notice, default), At(5.02));
        Feed(_ => backlog.Advance(At(8)));

        Assert.Equal(("n3 left the cluster", Start.AddSeconds(5)), (_recorder.Entries[^1].Text, _recorder.Entries[^1].At));
    }

    [Fact]
    public void Restart_within_one_view_change_is_recorded_and_does_not_excuse_a_later_crash()
    {
        InstallView(0, 1, 2, 3);
        _lines.Clear();

        ReportLinkLayerLeave(5, 3);
        _incarnationOfNode3++;
        InstallView(5, 1, 2, 3);
        InstallView(9, 1, 2);

        Assert.Equal(["n3 left the cluster", "n3 has joined the cluster", "n3 is lost"], _lines);
    }

    [Fact]
    public void Link_failure_is_recorded_only_if_it_persists_and_the_peer_remains_a_member()
    {
        InstallView(0, 1, 2, 3);
        _lines.Clear();
        SetLinkState(10, 3, LinkState.Down);
        SetLinkState(11, 3, LinkState.Up);
        SetLinkState(10, 1, LinkState.Down);
        InstallView(11, 2, 3);
        FlushSettledLinks(20);
        Assert.Equal(["n1 is lost"], _lines);

        SetLinkState(30, 3, LinkState.Down);
        FlushSettledLinks(31);
        FlushSettledLinks(34);
        Assert.Equal("link A between n2 and n3 is down", _lines[^1]);
    }

    [Fact]
    public void Resource_blocked_until_an_operator_acts_is_recorded_with_the_reason()
    {
        InstallView(0, 1, 2, 3);
        SetResourceState(0, ResourceState.Running, 1);
        SetResourceState(1, ResourceState.Blocked, 0, $"it was on node {new NodeId(1)}", needsOperator: true);

        Assert.Equal("web is not running on any node (it was on node n1; 0 ms)", _lines[^1]);
    }

    [Fact]
    public void Resource_move_records_the_failure_or_operator_command_that_caused_it()
    {
        InstallView(0, 1, 2, 3);
        SetResourceState(0, ResourceState.Running, 1);
        SetResourceState(5, ResourceState.Starting, 2, failures: (1, "exit code 3"));
        SetResourceState(5.2, ResourceState.Running, 2, $"node {new NodeId(2)} has the least to do", failures: (1, "exit code 3"));
        Assert.Equal("web is running on n2, moved from n1 (it failed on n1: exit code 3; node n2 has the least to do; 200 ms)", _lines[^1]);

        SetResourceState(9, ResourceState.Stopping, 2, failures: (1, "exit code 3"));
        SetResourceState(9.25, ResourceState.Running, 3, "an operator moved it there", failures: (1, "exit code 3"));
        Assert.Equal("web is running on n3, moved from n2 (an operator moved it there; 250 ms)", _lines[^1]);
    }

    [Fact]
    public void Configuration_change_is_recorded_when_it_becomes_active()
    {
        SetResourceState(0, ResourceState.Running, 1);
        SetResourceState(1, ResourceState.Running, 1, attributes: "{\"command\":[\"x\"]}");
        Assert.StartsWith("configuration changed: resources.web", _lines[^1], StringComparison.Ordinal);
    }

    [Fact]
    public void Released_locks_of_a_lost_node_are_recorded_by_name()
    {
        InstallView(0, 1, 2, 3);
        HandleEvent(
            1,
            new RingEvent.FromNode(
                new NodeLogEvent.LocksFreed(
                    new LocksFreedByDaemonFailure(new NodeId(1), 12, ["invoices", "mail", "orders"]), new LogPosition(3, 4)), default));
        Assert.Equal("locks held by clients on n1 were released: invoices, mail, orders and 9 more", _lines[^1]);
    }

    [Fact]
    public void Resource_state_already_recorded_before_a_restart_is_not_recorded_again()
    {
        InstallView(0, 1, 2, 3);
        _lines.Clear();
        SetResourceState(0, ResourceState.Running, 1, name: "old");
        Assert.Empty(_lines);
        SetResourceState(5, ResourceState.Unknown, 1, name: "old");
        SetResourceState(6, ResourceState.Running, 1, name: "old");
        Assert.Equal(["the state of old is unknown (; 0 ms)", "old is running on n1 (; 0 ms)"], _lines);
    }

    [Fact]
    public void Removed_resource_is_recorded_and_has_no_downtime_when_it_is_added_again()
    {
        InstallView(0, 1, 2, 3);
        SetResourceState(0, ResourceState.Running, 1);
        SetResourceState(1, ResourceState.Running, 1, name: "mail");
        SetResourceState(500, ResourceState.Running, 2);
        var lines = _lines.Where(static line => line.StartsWith("web", StringComparison.Ordinal)).ToList();

        Assert.Equal("web was stopped and removed: it is no longer in the configuration (; 0 ms)", lines[^2]);
        Assert.StartsWith("web is running on n2 (", lines[^1], StringComparison.Ordinal);
        Assert.EndsWith("; 0 ms)", lines[^1], StringComparison.Ordinal);
    }

    private void InstallView(double at, params int[] members)
    {
        var ring = new RingId(new NodeId((ushort)members[0]), ++_rings, 1);
        ViewMember[] all = [.. members.Select(id => new ViewMember(new NodeId((ushort)id), id == 3 ? _incarnationOfNode3 : 1))];
        HandleEvent(at, new RingEvent.View(new View(ViewId.Regular(ring), all, null, [], []), default));
    }

    private void ReportLinkLayerLeave(double at, ushort node) => HandleEvent(
        at,
        new RingEvent.FromNode(
            new NodeLogEvent.Peer(new NodeId(node), new IncarnationId(1, 1), PeerState.Dead, PeerChangeReason.Left), default));

    private void SetLinkState(double at, int node, LinkState state) =>
        HandleEvent(at, new RingEvent.FromNode(new NodeLogEvent.Link(new NodeId((ushort)node), new LinkId(0), state), default));

    private void SetResourceState(
        double at,
        ResourceState state,
        int owner,
        NodeText? reason = null,
        bool needsOperator = false,
        (ushort Node, string Reason)? failures = null,
        string attributes = "{}",
        string name = "web")
    {
        var where = owner == 0 ? (NodeId?)null : new NodeId((ushort)owner);
        var resource = new ResourceStatus(
            new ResourceSpec(name, "process", attributes), state, where, where, reason ?? "", 1, false, false, null,
            failures is { } failed ? [KeyValuePair.Create(new NodeId(failed.Node), new ResourceFailure(1, 1, failed.Reason))] : [], [],
            null, needsOperator ? new Quorum.Outlook.Needs(new Quorum.Remedy(default)) : Quorum.Outlook.Serving.Plain);
        Feed(timeline => timeline.OnResources(
            At(at),
            FailoverState.Unknown with
            {
                IsPrimary = true,
                Position = new LogPosition(1, (ulong)(at * 1000)),
                Resources = [resource],
                ConfigurationDigest = ResourceSpecCodec.Digest([resource.Spec]),
            }));
    }

    private static Instant At(double seconds) => default(Instant) + TimeSpan.FromSeconds(seconds);

    private void HandleEvent(double at, RingEvent ringEvent) => Feed(timeline =>
    {
        timeline.OnRingEvent(At(at), ringEvent);
        timeline.EndWait();
    });

    private void FlushSettledLinks(double at) => Feed(timeline => timeline.OnTick(At(at)));

    private void Feed(Action<ClusterTimeline> input)
    {
        var before = _recorder.Entries.Count;
        _recorder.Feed(input);
        _lines.AddRange(_recorder.Entries.Skip(before)
            .Select(static each => each.Kind == "resource" ? $"{each.Text} ({each.Reason}; {each.SilentMs} ms)" : each.Text));
    }
}
