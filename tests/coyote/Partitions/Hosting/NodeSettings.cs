using Membership.Checkpoints;
using Membership.Cpg;
using Membership.Failover;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;
using Membership.Witness;

namespace Membership.Partitions.Hosting;

/// <summary>The configuration of a node: <c>timing: lan</c>, a virtual IP, and a database that must never run twice.</summary>
internal static class NodeSettings
{
    public const string WitnessName = "witness";

    private static readonly TimeSpan LinkDown = TimeSpan.FromMilliseconds(600);
    private static readonly TimeSpan Token = TimeSpan.FromMilliseconds(1000);
    private static readonly TimeSpan Consensus = TimeSpan.FromMilliseconds(1200);

    public static IReadOnlyList<ResourceSpec> Resources { get; } =
        [new("address", "ip", "{}"), new("database", "systemd", "{}") { Exclusive = true }];

    /// <summary>Short turns fit more fencing into an iteration. An owner needs a longer one, as it first lets a daemon restart.</summary>
    public static FencingPlan CreateFencingPlan(Topology topology, int self)
    {
        var offWithin = TimeSpan.FromSeconds(topology.HasSingleFailure ? 6 : 2);
        var peers = Enumerable.Range(0, topology.NodeCount).Where(host => host != self).Select(Topology.IdOf);
        return new([.. peers.Select(peer => new FenceTarget(peer, offWithin, false))], offWithin + (2 * Token), ForLocks: false);
    }

    public static WitnessSessionHello CreateWitnessHello(NodeId self, IncarnationId incarnation) =>
        new(self, incarnation.ShortId, "digest", WitnessAlgorithm.FiftyFiftySplit, 1, WitnessTieBreaker.None,
            Lease: 3 * Token, FailureDetectionTime: Token + Consensus)
        {
            LinkDownTimeout = (Token + Consensus) * 3 / 11,
        };

    public static NodeStartOptions CreateStartOptions(Topology topology, NodeId self, IncarnationId incarnation, Disk disk, int seed)
    {
        var nodes = new NodeTable(Enumerable.Range(0, topology.NodeCount).Select(Topology.IdOf));
        var links = new LinkOptions
        {
            ClusterName = "coyote",
            Nodes = nodes,
            Self = self,
            LinkCount = 1,
            LinkDownTimeout = LinkDown,
            DatagramBytesMax = 1232,
            Keys = [new ClusterKey(1, true, [.. Enumerable.Range(1, 32).Select(value => (byte)value)])],
        };
        var totem = new TotemOptions { Nodes = nodes, Self = self, FramesInFlightMax = 256, SendQueueBytesMax = 64 * 1024 }
            .WithTimingProfile(Token, Consensus, LinkDown);
        var quorum = new QuorumOptions
        {
            Self = self,
            Voters = [.. nodes.ToNodeIds(nodes.All).Select(node => new Voter(node, 1))],
            TieBreaker = topology.TieBreaker,
        };
        if (topology.IsFencedPair) quorum = quorum with { Mode = QuorumMode.TwoNode, WaitForAll = true };
        if (topology.HasWitness)
            quorum = quorum with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1, WitnessName = WitnessName };
        return new NodeStartOptions(
            links, totem, quorum, disk.Quorum is null ? null : QuorumRecord.Decode(disk.Quorum), new CpgOptions { Self = self },
            incarnation, disk.RingSequence, disk.RingSequence, seed)
        {
            Resources = Resources,
            PersistedTables = disk.Tables is null ? null : PersistedTableState.Decode(disk.Tables),
            Checkpoints = disk.Checkpoints is null ? null : StoredCheckpoints.Decode(disk.Checkpoints),
        };
    }
}
