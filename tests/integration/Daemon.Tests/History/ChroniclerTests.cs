using Membership.Daemon.Configuration;
using Membership.Daemon.History;
using Membership.Daemon.Ring;
using Membership.Dlm;
using Membership.Failover;
using Membership.Links;
using Membership.Node;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Daemon.Tests.History;

/// <summary>Tests which events produce a history entry, and the text of each entry.</summary>
public sealed class ChroniclerTests
{
    private static readonly DateTimeOffset Start = new(2026, 12, 21, 3, 12, 0, TimeSpan.Zero);
    private readonly HistoryEntryBuilder _chronicler;
    private readonly List<string> _lines = [];
    private uint _rings;

    public ChroniclerTests()
    {
        var nodes = string.Concat(Enumerable.Range(1, 3).Select(static id => $"  - {{ name: n{id}, id: {id}, links: [\"10.0.0.{id}:5405\"] }}\n"));
        var configuration = ConfigurationReader.Read("/m.yaml", System.Text.Encoding.UTF8.GetBytes($"cluster: lab\nkey_file: k\ntiming: lan\nnodes:\n{nodes}"), "n2").Configuration!;   // not null: the file is valid
        _chronicler = new HistoryEntryBuilder(new NodeId(2), new CurrentConfiguration(configuration), [new HistoryEntry(Start, "resource", "old runs on n1", ["old", "n1"]) { Id = "old 1 Running" }]);
    }

    [Fact]
    public void A_lost_machine_and_where_its_service_went_are_two_lines_with_the_silence()
    {
        View(0, 1, 2, 3);
        Resource(0, ResourceState.Running, 1);
        _lines.Clear();

        View(10, 2, 3);
        Resource(10, ResourceState.Blocked, 0, "a node that is gone may still hold it for a moment");
        Resource(10.9, ResourceState.Starting, 2);
        Resource(11, ResourceState.Running, 2, "node 2 has the least to do");

        Assert.Equal(["n1 is lost", $"web is running on n2, moved from n1 (n1 is lost; node n2 has the least to do; {1000 + 600} ms)"], _lines);
    }

    [Fact]
    public void Who_said_goodbye_has_left()
    {
        View(0, 1, 2, 3);
        Take(5, new RingEvent.FromNode(new NodeLogEvent.Peer(new NodeId(3), default, PeerState.Dead, PeerReason.Left), default));
        View(5, 1, 2);

        Assert.Equal("n3 left the cluster", _lines[^1]);
    }

    [Fact]
    public void A_link_is_told_when_it_stays_down_and_its_node_does_not_go_with_it()
    {
        View(0, 1, 2, 3);
        _lines.Clear();
        Link(10, 3, LinkState.Down);
        Link(11, 3, LinkState.Up);
        Link(10, 1, LinkState.Down);
        View(11, 2, 3);
        Settle(20);
        Assert.Equal(["n1 is lost"], _lines);

        Link(30, 3, LinkState.Down);
        Settle(31);
        Settle(34);
        Assert.Equal("link A between n2 and n3 is down", _lines[^1]);
    }

    [Fact]
    public void What_stays_down_until_somebody_acts_is_told_with_its_reason()
    {
        View(0, 1, 2, 3);
        Resource(0, ResourceState.Running, 1);
        Resource(1, ResourceState.Blocked, 0, "it was on node 1", needsOperator: true);

        Assert.Equal("web is not running on any node (it was on node n1; 0 ms)", _lines[^1]);
    }

    [Fact]
    public void A_service_that_failed_moves_with_what_it_said_and_one_that_an_operator_moves_with_his_word()
    {
        View(0, 1, 2, 3);
        Resource(0, ResourceState.Running, 1);
        Resource(5, ResourceState.Starting, 2);
        Resource(5.2, ResourceState.Running, 2, "node 2 has the least to do", failures: (1, "exit code 3"));
        Assert.Equal("web is running on n2, moved from n1 (it failed on n1: exit code 3; node n2 has the least to do; 200 ms)", _lines[^1]);

        Resource(9, ResourceState.Stopping, 2, failures: (1, "exit code 3"));
        Resource(9.25, ResourceState.Running, 3, "an operator moved it there", failures: (1, "exit code 3"));
        Assert.Equal("web is running on n3, moved from n2 (an operator moved it there; 250 ms)", _lines[^1]);
    }

    [Fact]
    public void Changed_files_are_told_when_they_are_in_force()
    {
        Resource(0, ResourceState.Running, 1);
        Resource(1, ResourceState.Running, 1, attributes: "{\"command\":[\"x\"]}");
        Assert.StartsWith("configuration changed: resources.web", _lines[^1], StringComparison.Ordinal);
    }

    [Fact]
    public void What_programs_of_a_lost_node_had_locked_is_named_when_others_may_have_it()
    {
        View(0, 1, 2, 3);
        Take(1, new RingEvent.FromNode(new NodeLogEvent.LocksFreed(new FreedLocks(new NodeId(1), 12, ["invoices", "mail", "orders"]), new LogPosition(3, 4)), default));
        Assert.Equal("locks held by clients on n1 were released: invoices, mail, orders and 9 more", _lines[^1]);
    }

    [Fact]
    public void Where_services_are_is_told_at_a_start_unless_the_last_daemon_had_told_the_same()
    {
        View(0, 1, 2, 3);
        _lines.Clear();
        Resource(0, ResourceState.Running, 1, name: "old");
        Assert.Empty(_lines);
        Resource(5, ResourceState.Unknown, 1, name: "old");
        Resource(6, ResourceState.Running, 1, name: "old");
        Assert.Equal(["the state of old is unknown (; 0 ms)", "old is running on n1 (; 1000 ms)"], _lines);
    }

    [Fact]
    public void What_the_files_do_not_have_any_more_has_ended_and_begins_anew_when_it_is_back()
    {
        View(0, 1, 2, 3);
        Resource(0, ResourceState.Running, 1);
        Resource(1, ResourceState.Running, 1, name: "mail");
        Resource(500, ResourceState.Running, 2);
        var lines = _lines.Where(static line => line.StartsWith("web", StringComparison.Ordinal)).ToList();

        Assert.Equal("web was stopped and removed: it is no longer in the configuration (; 0 ms)", lines[^2]);
        Assert.StartsWith("web is running on n2 (", lines[^1], StringComparison.Ordinal);
        Assert.EndsWith("; 0 ms)", lines[^1], StringComparison.Ordinal);
    }

    private void View(double at, params int[] members)
    {
        var ring = new RingId(new NodeId((ushort)members[0]), ++_rings, 1);
        Take(at, new RingEvent.View(new View(ViewId.Regular(ring), [.. members.Select(static id => new ViewMember(new NodeId((ushort)id), 1))], null, [], []), default));
    }

    private void Link(double at, int node, LinkState state) => Take(at, new RingEvent.FromNode(new NodeLogEvent.Link(new NodeId((ushort)node), new LinkId(0), state), default));

    private void Resource(double at, ResourceState state, int owner, string reason = "", bool needsOperator = false, (ushort Node, string Reason)? failures = null, string attributes = "{}", string name = "web")
    {
        var where = owner == 0 ? (NodeId?)null : new NodeId((ushort)owner);
        var resource = new ResourceStatus(new ResourceSpec(name, "process", attributes), state, where, where, reason, 1, false, false, null, failures is { } failed ? [KeyValuePair.Create(new NodeId(failed.Node), new ResourceFailure(1, 1, failed.Reason))] : [], [], null, needsOperator);
        Note(_chronicler.CreateEntries(FailoverState.Unknown with { IsPrimary = true, Place = new LogPosition(1, (ulong)(at * 1000)), Resources = [resource], Section = SpecText.Digest([resource.Spec]) }, Start.AddSeconds(at)));
    }

    private void Take(double at, RingEvent happened) => Note(_chronicler.CreateEntries(happened, Start.AddSeconds(at)));

    private void Settle(double at) => Note(_chronicler.CreateSettledLinkEntries(Start.AddSeconds(at)));

    private void Note(IEnumerable<HistoryEntry> happenings) => _lines.AddRange(happenings.Select(static each => each.Kind == "resource" ? $"{each.Text} ({each.Reason}; {each.SilentMs} ms)" : each.Text));
}
