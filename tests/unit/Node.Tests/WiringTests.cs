using Membership.Cpg;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;
using Xunit;

namespace Membership.Node.Tests;

/// <summary>Tests the queues between the protocol layers of a node.</summary>
public sealed class WiringTests : IDisposable
{
    private LinkLayer? _links;

    [Fact]
    public void Control_message_queues_behind_a_bounded_amount_of_client_data()
    {
        var (_, totem, wiring) = CreateLayers(new TestCluster(2));
        var payload = new byte[100_000];
        while (wiring.SubmitClientMessage([], payload, DeliveryLevel.Agreed, RingServiceId.Groups).Status == SubmitStatus.Accepted)
            continue;

        wiring.SubmitSafe(new byte[100]);
        wiring.DrainControlMessages();

        Assert.Equal(0, wiring.WaitingControlMessageCount);
        Assert.InRange(
            totem.QueuedBytes, LayerEffectRouter.ClientQueueBytesMax, LayerEffectRouter.ClientQueueBytesMax + payload.Length + 100);
    }

    [Fact]
    public void Control_messages_do_not_accumulate_over_1000_views_without_a_token_visit()
    {
        var (members, totem, wiring) = CreateLayers(new TestCluster(2));
        var (local, remote) = (members[0], members[1]);
        foreach (var bytes in new[] { 1024 * 1024, 1024, 1 })
        {
            while (totem.Submit(new byte[bytes], DeliveryLevel.Agreed, RingServiceId.Raw).Status == SubmitStatus.Accepted) continue;
        }

        void Install(ulong sequence)
        {
            var view = new View(
                ViewId.Regular(new RingId(local.Node, sequence, local.Incarnation)), [local, remote], null,
                sequence == 1 ? [local, remote] : [remote], []);
            ((ITotemEffects)wiring).InstallView(view);
            wiring.DrainControlMessages();
        }

        Install(1);
        var afterOne = wiring.WaitingControlMessageCount;
        for (ulong sequence = 2; sequence <= 1000; sequence++) Install(sequence);

        Assert.InRange(afterOne, 1, 3);   // the supported protocol version, a quorum report and a group join list
        Assert.Equal(afterOne, wiring.WaitingControlMessageCount);
    }

    [Theory]
    [InlineData(QuorumMode.TwoNode, true)]
    [InlineData(QuorumMode.Majority, false)]
    public void Peer_that_is_too_old_for_the_ring_stops_the_host_only_if_it_is_quorate_alone(QuorumMode mode, bool stops)
    {
        var cluster = new TestCluster(2);
        var (members, _, wiring) = CreateLayers(cluster, mode);

        ((ILinkEffects)wiring).ObsoletePeerAnswered(members[1].Node);

        Assert.Equal(stops ? [members[1].Node] : [], cluster.Nodes[0].ObsoleteRivals);
    }

    public void Dispose() => _links?.Dispose();

    /// <summary>Creates the protocol layers of the first node of a two-node cluster. The node never receives the token.</summary>
    private (ViewMember[] Members, TotemNode Totem, LayerEffectRouter Wiring) CreateLayers(
        TestCluster cluster, QuorumMode mode = QuorumMode.Majority)
    {
        var (self, other) = (cluster.Table[0], cluster.Table[1]);
        ViewMember local = new(self, 1000), remote = new(other, 1001);
        var incarnation = new IncarnationId(1, local.Incarnation);
        _links = new LinkLayer(
            new LinkOptions
            {
                ClusterName = "test",
                Nodes = cluster.Table,
                Self = self,
                Keys = [new ClusterKey(1, true, [.. Enumerable.Range(0, 32).Select(i => (byte)i)])],
            },
            incarnation, new AesGcmSuite(), new Random(1));
        var totem =
            new TotemNode(new TotemOptions { Nodes = cluster.Table, Self = self }, incarnation.ShortId, 0, 2048, _links.FrameBytesMax);
        var quorum = new QuorumNode(
            new QuorumOptions { Self = self, Mode = mode, Voters = [new Voter(self, 1), new Voter(other, 1)] }, incarnation.ShortId, null);
        var resources = new ResourceTableAdapter(new ReplicationOptions { Self = self }, incarnation.ShortId, [], null, null);
        TableAdapter[] tables =
        [
            resources,
            new LockTableAdapter(
                new ReplicationOptions { Self = self, SnapshotChunkBytes = 1000 }, incarnation.ShortId, resources.Failover, 1 << 20),
        ];
        var wiring =
            new LayerEffectRouter(self, _links, totem, quorum, new CpgNode(new CpgOptions { Self = self }), tables, cluster.Table, null);
        wiring.BeginInput(default, cluster.Nodes[0]);
        foreach (var table in tables) table.Start(default, wiring);
        totem.Start(default, wiring);
        return ([local, remote], totem, wiring);
    }
}
