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
    public void However_much_programs_send_a_word_of_the_cluster_is_behind_little_of_it()
    {
        var (_, totem, wiring) = Wire(new TestCluster(2));
        var payload = new byte[100_000];
        while (wiring.Submit([], payload, DeliveryLevel.Agreed, ServiceId.Groups).Status == SubmitStatus.Accepted) continue;

        wiring.SubmitSafe(new byte[100]);
        wiring.DrainControl();

        Assert.Equal(0, wiring.WaitingControl);
        Assert.InRange(totem.QueuedBytes, Wiring.ClientQueueBytesMax, Wiring.ClientQueueBytesMax + payload.Length + 100);
    }

    [Fact]
    public void A_thousand_views_without_a_visit_of_the_token_leave_no_more_control_messages_than_one()
    {
        var (members, totem, wiring) = Wire(new TestCluster(2));
        var (here, there) = (members[0], members[1]);
        foreach (var bytes in new[] { 1024 * 1024, 1024, 1 })
        {
            while (totem.Submit(new byte[bytes], DeliveryLevel.Agreed, ServiceId.Raw).Status == SubmitStatus.Accepted) continue;
        }

        void Install(ulong sequence)
        {
            var view = new View(ViewId.Regular(new RingId(here.Node, sequence, here.Incarnation)), [here, there], null, sequence == 1 ? [here, there] : [there], []);
            ((ITotemEffects)wiring).InstallView(view);
            wiring.DrainControl();
        }

        Install(1);
        var afterOne = wiring.WaitingControl;
        for (ulong sequence = 2; sequence <= 1000; sequence++) Install(sequence);

        Assert.InRange(afterOne, 1, 3);   // the supported protocol version, a quorum report and a group join list
        Assert.Equal(afterOne, wiring.WaitingControl);
    }

    public void Dispose() => _links?.Dispose();

    /// <summary>Creates the protocol layers of the first node of a two-node cluster. The node never receives the token.</summary>
    private (ViewMember[] Members, TotemNode Totem, Wiring Wiring) Wire(TestCluster cluster)
    {
        var (self, other) = (cluster.Table[0], cluster.Table[1]);
        ViewMember here = new(self, 1000), there = new(other, 1001);
        var boot = new IncarnationId(1, here.Incarnation);
        _links = new LinkLayer(new LinkOptions { ClusterName = "test", Nodes = cluster.Table, Self = self, Keys = [new ClusterKey(1, true, [.. Enumerable.Range(0, 32).Select(i => (byte)i)])] }, boot, new AesGcmSuite(), new Random(1));
        var totem = new TotemNode(new TotemOptions { Nodes = cluster.Table, Self = self }, boot.Short, 0, 2048, _links.FrameBytesMax);
        var quorum = new QuorumNode(new QuorumOptions { Self = self, Voters = [new Voter(self, 1), new Voter(other, 1)] }, boot.Short, null);
        var resources = new ResourceReplica(new ReplicationOptions { Self = self }, boot.Short, [], null, null);
        Replica[] replicas = [resources, new LockReplica(new ReplicationOptions { Self = self, SnapshotChunkBytes = 1000 }, boot.Short, resources.Failover, 1 << 20)];
        var wiring = new Wiring(_links, totem, quorum, new CpgNode(new CpgOptions { Self = self }), replicas, cluster.Table, null);
        wiring.BeginInput(default, cluster.Nodes[0]);
        foreach (var replica in replicas) replica.Start(default, wiring);
        totem.Start(default, wiring);
        return ([here, there], totem, wiring);
    }
}
