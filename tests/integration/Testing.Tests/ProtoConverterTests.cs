using System.Text;
using Google.Protobuf;
using Membership.Configuration;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Views;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Xunit;

namespace Membership.Testing.Tests;

/// <summary>Tests that a test cluster converts a node's state to protobuf messages exactly as the daemon does.</summary>
public sealed class ProtoConverterTests
{
    private const ulong Revision = 7;
    private const long Time = 1_234_567_890;
    private static readonly RingId Ring = new(new NodeId(1), 42, 0x9f3c51d0_00000000);
    private static readonly ViewMember[] Members = [Member(1, 0xa1), Member(2, 0xfedcba9876543210)];
    private static readonly ClusterConfiguration Configuration = ReadConfiguration();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Test_cluster_converts_a_view_exactly_like_the_daemon(bool isTransitional)
    {
        var view = View(isTransitional);

        Assert.Equal(
            Json(new ViewProtoMapper(new CurrentConfiguration(Configuration)).ToProto(Installed(view))),
            Json(ProtoConverter.ToProtoView(view, Revision, new Instant(Time))));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Test_cluster_converts_a_quorum_state_like_the_daemon_including_node_names(bool hasView)
    {
        var view = hasView ? View(isTransitional: false) : null;
        QuorumMember[] members = [new(new NodeId(1), 1, true), new(new NodeId(2), 5, true), new(new NodeId(3), 1, false)];
        var state = new QuorumState(
            view, true, 6, 4, 7,
            $"6 of 7 votes of nodes {members[0].Node} and {members[1].Node}, need 4; node {members[2].Node} is missing", members, 12,
            IsSynchronizing: hasView, WitnessGranted: false, QuorumConditions.WaitForAll);
        var views = new ViewProtoMapper(new CurrentConfiguration(Configuration));
        var shown = view is null ? null : ProtoConverter.ToProtoView(view, 3, new Instant(5));

        var daemon = new QuorumProtoMapper(new CurrentConfiguration(Configuration), views)
            .ToProto(new QuorumHistoryEntry(state, view is null ? null : new InstalledView(view, 3, 0, 5), Revision, Time));
        var testCluster = ProtoConverter.ToProtoQuorum(state, shown, Revision, new Instant(Time));

        Assert.Equal(Json(daemon), Json(testCluster));
        Assert.Contains("nodes n1 and n2, need 4; node n3 is missing", testCluster.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Quorum_state_and_status_report_the_same_view_and_reason()
    {
        await using var cluster = await TestCluster.StartAsync(2);

        var status = await cluster.Client(1).GetStatusAsync();
        var quorum = await cluster.Client(1).GetQuorumAsync();

        Assert.Equal(status.View, quorum.View);
        Assert.Equal(quorum.Reason, status.QuorumReason);
    }

    private static View View(bool isTransitional) => new(
        isTransitional ? new ViewId(Ring, new RingId(new NodeId(1), 38, 0)) : ViewId.Regular(Ring), Members,
        ViewId.Regular(new RingId(new NodeId(1), 38, 0)), [Members[1]], [Member(3, 1)]);

    private static InstalledView Installed(View view) => new(view, Revision, 0, Time);

    private static ViewMember Member(ushort node, ulong incarnationId) => new(new NodeId(node), incarnationId);

    private static string Json(IMessage message) => JsonFormatter.Default.Format(message);

    private static ClusterConfiguration ReadConfiguration()
    {
        const string text = """
            cluster: test
            key_file: k
            nodes:
              - { name: n1, id: 1, links: ["127.0.0.1:20001"] }
              - { name: n2, id: 2, links: ["127.0.0.2:20001"] }
              - { name: n3, id: 3, links: ["127.0.0.3:20001"] }
            """;
        var result = ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes(text), self: null);
        return result.Configuration ?? throw new InvalidOperationException(string.Join('\n', result.Errors));
    }
}
