using System.Net;
using System.Security.Cryptography;
using System.Text;
using Membership.Configuration;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Ring;
using Membership.Daemon.Tests.Access;
using Membership.Daemon.Tests.Telemetry;
using Membership.Daemon.Views;
using Membership.Links;
using Membership.Namespaces;
using Membership.Node;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Daemon.Tests.Reconfiguration;

/// <summary>Tests how nodes appear in status and logs while the active configuration is replaced.</summary>
public sealed class ChangedNodesTests
{
    private static readonly IncarnationId Incarnation = new(1, 2);

    [Fact]
    public void Status_lists_the_active_configuration_and_views_keep_names_of_removed_nodes()
    {
        var current = new CurrentConfiguration(Nodes(1, 2, 3));
        var views = new ViewProtoMapper(current);
        var builder = new StatusResponseBuilder(
            new DaemonIdentity(current, current.Value.Nodes[0], Incarnation, AllowFaultInjection: false), views,
            new QuorumProtoMapper(current, views));
        var view = new View(ViewId.Regular(new RingId(new NodeId(1), 1, 1)), [Member(1), Member(3)], null, [], []);
        var state = new QuorumState(
            view, true, 2, 2, 3, $"2 of 3 votes of nodes {new NodeId(1)} and {new NodeId(3)}",
            [new(new NodeId(1), 1, true), new(new NodeId(3), 1, true)], 1, false, false, default);

        current.Value = Nodes(1, 2).WithNonVotingNodes([Nodes(4).Nodes[0]]);
        var status = builder.Build(
            null, isFresh: false, new QuorumHistoryEntry(state, new InstalledView(view, 1, 0, 0), 1, 0), [], default, 0);

        Assert.Equal(
            [("n1", 1UL, V1.NodeState.Member), ("n2", 1UL, V1.NodeState.Unreachable), ("n4", 0UL, V1.NodeState.Unreachable)],
            status.Nodes.Select(node => (node.Name, node.Votes, node.State)));
        Assert.Equal(["n1", "n3"], status.View.Members.Select(member => member.Name));
        Assert.Contains("n3", status.QuorumReason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_snapshot_is_shown_with_the_configuration_it_was_taken_with()
    {
        await using var node = await TelemetryTestNode.StartAsync(nodes: 2);
        var current = node.Identity.Configuration;
        var snapshot = await node.Host.QueryAsync(
            ring => RingSnapshot.Capture(
                ring, new MembershipStatusTracker(new NodeId(1)), new Daemon.Metrics.RingMetrics(new NodeId(1)), current.Value),
            CancellationToken.None);
        var views = new ViewProtoMapper(current);

        current.Value = Nodes(1, 2, 3, 4);
        var status = new StatusResponseBuilder(node.Identity, views, new QuorumProtoMapper(current, views))
            .Build(snapshot, isFresh: true, null, [], default, 0);

        Assert.Equal([1U, 2U], status.Nodes.Select(each => each.Node));
        Assert.Equal([1U], status.Nodes[0].Hears);
    }

    [Fact]
    public async Task Log_line_resolves_node_positions_with_the_configuration_at_the_time_of_the_event()
    {
        var log = new RecordingLog();
        var current = new CurrentConfiguration(Nodes(2, 3));
        var logger = new RingEventLogger(log, "n2", current, TimeProvider.System);
        var ringEvent = new RingEvent.FromNode(
            new NodeLogEvent.Ring(new TotemLogEvent.ConsensusReached(RingId.None, NodeSet.FromPosition(1))), default);

        logger.Enqueue(ringEvent);
        current.Value = Nodes(1, 2, 3);
        logger.Enqueue(ringEvent);
        logger.Complete();
        await logger.RunAsync();

        Assert.Equal(
            ["(3)", "(2)"],
            log.GetLines(1001)
                .Select(line => line[line.IndexOf('(', StringComparison.Ordinal)..(line.IndexOf(')', StringComparison.Ordinal) + 1)]));
    }

    [Fact]
    public void Node_membership_state_is_tracked_by_node_id()
    {
        var states = new MembershipStatusTracker(new NodeId(2));
        states.OnPeerChanged(new NodeId(9), PeerState.Reachable, PeerChangeReason.Heard, new Instant(5));
        states.OnViewInstalled(
            new View(ViewId.Regular(new RingId(new NodeId(2), 1, 1)), [Member(2), Member(9)], null, [], []), new Instant(7));
        states.OnViewInstalled(new View(ViewId.Regular(new RingId(new NodeId(2), 2, 1)), [Member(2)], null, [], []), new Instant(8));

        Assert.Equal((NodeMembershipState.Unreachable, default(Instant)), states[new NodeId(1)]);
        Assert.Equal((NodeMembershipState.Member, new Instant(7)), states[new NodeId(2)]);
        Assert.Equal((NodeMembershipState.HeldOut, new Instant(8)), states[new NodeId(9)]);
    }

    [Fact]
    public async Task Incompatible_configuration_is_rejected_and_changes_nothing()
    {
        await using var node = await TelemetryTestNode.StartAsync(nodes: 2);
        var before = node.Identity.Configuration.Value;
        var published = 0;
        var links = before with
        {
            Nodes = [before.Nodes[0], before.Nodes[1] with { Links = [.. before.Nodes[1].Links, .. before.Nodes[1].Links] }],
        };

        var missingNode = await Assert.ThrowsAsync<ArgumentException>(
            () => node.Host.InvokeAsync(loop => loop.Reconfigure(Nodes(2, 3), [], () => published++), CancellationToken.None));
        var linkMismatch = await Assert.ThrowsAsync<ArgumentException>(
            () => node.Host.InvokeAsync(loop => loop.Reconfigure(links, [], () => published++), CancellationToken.None));
        var fault = await Assert.ThrowsAsync<ArgumentException>(() =>
            node.Host.SetFaults(
                [new Daemon.Ring.FaultRule(new NodeId(3), null, Daemon.Ring.FaultDirection.In, 1)], CancellationToken.None));

        Assert.Contains(
            "node 1 is a member of the ring but is missing from the configuration", missingNode.Message, StringComparison.Ordinal);
        Assert.Contains(
            "node 2 has 2 links in the configuration, but this node was started with 1", linkMismatch.Message, StringComparison.Ordinal);
        Assert.Contains("node 3 is not configured", fault.Message, StringComparison.Ordinal);
        Assert.Equal(0, published);
    }

    [Fact]
    public async Task Running_node_can_add_a_peer_and_remove_it_again()
    {
        await using var node = await TelemetryTestNode.StartAsync();
        var before = node.Identity.Configuration.Value;
        var published = 0;
        var extended = before.WithNonVotingNodes(
            [new NodeConfiguration("n9", new NodeId(9), [FreePorts.AllocateEndpoint(IPAddress.Parse("127.0.0.9"))], 1)]);
        ClusterKey[] keys = [new(1, true, SHA256.HashData("k"u8))];

        await node.Host.InvokeAsync(loop => loop.Reconfigure(extended, keys, () => published++), CancellationToken.None);
        Assert.Equal(1, published);
        await node.Host.SetFaults(
            [new Daemon.Ring.FaultRule(new NodeId(9), null, Daemon.Ring.FaultDirection.In, 1)], CancellationToken.None);
        await node.Host.InvokeAsync(loop => loop.Reconfigure(before, keys, () => published++), CancellationToken.None);
        await Assert.ThrowsAsync<ArgumentException>(() =>
            node.Host.SetFaults(
                [new Daemon.Ring.FaultRule(new NodeId(9), null, Daemon.Ring.FaultDirection.In, 1)], CancellationToken.None));

        Assert.Equal(2, published);
        Assert.False(node.Host.Completion.IsCompleted);
    }

    private static ViewMember Member(ushort id) => new(new NodeId(id), id);

    private static ClusterConfiguration Nodes(params int[] ids)
    {
        var list = string.Concat(ids.Select(id => $"  - {{ name: n{id}, id: {id}, links: [\"127.0.0.{id}:5405\"] }}\n"));
        // Not null: the file is valid.
        return ConfigurationReader.Read(
            "m.yaml", Encoding.UTF8.GetBytes($"cluster: lab\nkey_file: k\nnodes:\n{list}"), null).Configuration!;
    }
}
