using Membership.Daemon.Metrics;
using Membership.Daemon.Problems;
using Membership.Daemon.Tests.Problems;
using Membership.Daemon.Tests.Telemetry;
using Membership.Daemon.Views;
using Membership.Links;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Views;

/// <summary>Tests how the status response is built from the ring thread's snapshot and the state of the witness session.</summary>
public sealed class StatusResponseBuilderTests
{
    [Theory]
    [InlineData(true, true, true, Proto.ClusterState.Healthy, "")]
    [InlineData(
        false, false, true, Proto.ClusterState.Degraded,
        "the witness 127.0.0.9:5403 does not respond to this node (why); the next failure may cost this partition its quorum")]
    [InlineData(
        false, true, true, Proto.ClusterState.Degraded,
        "the witness 127.0.0.9:5403 does not respond to this node (why); the next failure may cost this partition its quorum")]
    [InlineData(
        true, false, true, Proto.ClusterState.Degraded,
        "the witness 127.0.0.9:5403 grants no votes to this partition (why); the next failure may cost this partition its quorum")]
    [InlineData(true, false, false, Proto.ClusterState.NoQuorum, "the witness 127.0.0.9:5403 grants no votes to this partition (why)")]
    public async Task Cluster_is_not_healthy_if_the_witness_is_unreachable_or_grants_no_votes(
        bool isConnected, bool isGranted, bool isQuorate, Proto.ClusterState state, string trouble)
    {
        await using var node = await TelemetryTestNode.StartAsync(
            "quorum: { witness: { address: \"127.0.0.9:5403\", algorithm: ffsplit, ca_file: a, certificate_file: b, key_file: c } }\n",
            nodes: 2);
        var current = node.Identity.Configuration;
        var captured = await node.Host.QueryAsync(
            ring => RingSnapshot.Capture(ring, new MembershipStatusTracker(new NodeId(1)), new RingMetrics(new NodeId(1)), current.Value),
            CancellationToken.None);
        var snapshot = captured with
        {
            Peers = [],
            NodeStates = [(NodeMembershipState.Member, default), (NodeMembershipState.Member, default)],
            Quorum = captured.Quorum with { IsQuorate = isQuorate, WitnessGranted = isGranted },
        };
        var views = new ViewProtoMapper(current);
        var quorum = new QuorumProtoMapper(
            current, views, () => new Proto.WitnessState { Address = "127.0.0.9:5403", Connected = isConnected, Reason = "why." });

        var process = ProcessMetricsSnapshot.Capture(node.Counters, node.Configuration.KeyFile, node.GetFilePath(""));
        var facts = new ProblemFacts(current.Value, node.Identity.Self, snapshot, IsFresh: true, snapshot.Quorum, null, process, quorum);

        var status = new StatusResponseBuilder(node.Identity, views, quorum)
            .Build(
                snapshot, isFresh: true, null,
                new ReportingMember(new NodeId(1), TimeProvider.System).Registry
                    .RebuildProblemList(ProblemDetectors.DetectAll(facts)), default, 0);

        Assert.Equal((state, trouble), (status.State, status.WitnessTrouble));
    }
}
