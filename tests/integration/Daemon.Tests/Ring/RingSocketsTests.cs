using System.Net;
using Membership.Daemon.Ring;
using Membership.Links;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Daemon.Tests.Ring;

/// <summary>
/// Tests the loopback sockets of nodes 5 and 7 while other nodes are added to and removed from the configuration. The test thread drives
/// the sockets.
/// </summary>
public sealed class RingSocketsTests
{
    private static readonly LinkId LinkA = new(0);

    [Theory]
    [InlineData("127.0.0.1", "127.0.0.2")]
    [InlineData("127.0.0.1", "127.0.0.1")]
    [InlineData("::1", "::1")]
    public void Reconfiguration_keeps_the_tripwires_of_remaining_nodes_and_updates_their_positions(string one, string other)
    {
        using var five = new TestEndpoint(5, [Peer(5, one), Peer(7, other)]);
        using var seven = new TestEndpoint(7, five.Peers);
        five.Sockets.SetNeighbours(default, NodeSet.FromPosition(1));
        DatagramIoTests.PollUntil(() => five.Sockets.EstablishedTripwires == NodeSet.FromPosition(1), () => five.PollOnce(seven));
        seven.PollOnce();   // accept the incoming connection

        RingPeer[] more = [Peer(3, one), five.Peers[0], five.Peers[1], Peer(9, other)];
        five.Reconfigure(more);
        seven.Reconfigure(more);
        for (var iteration = 0; iteration < 5; iteration++) Assert.Equal(NodeSet.Empty, five.PollOnce(seven));
        five.Sockets.Transmit(LinkA, NodeSet.FromPosition(2), [1, 2, 3], 3);
        seven.Sockets.Transmit(LinkA, NodeSet.FromPosition(1), [4], 1);
        DatagramIoTests.PollUntil(() => five.SenderPositions.Count + seven.SenderPositions.Count == 2, () => five.PollOnce(seven));

        Assert.Equal(NodeSet.FromPosition(2), five.Sockets.EstablishedTripwires);
        Assert.Equal((2, 1), (Assert.Single(five.SenderPositions), Assert.Single(seven.SenderPositions)));
    }

    [Fact]
    public void Removed_node_becomes_an_unknown_source_and_its_tripwires_are_closed()
    {
        using var five = new TestEndpoint(5, [Peer(5, "127.0.0.1"), Peer(7, "127.0.0.2"), Peer(8, "127.0.0.3")]);
        using var seven = new TestEndpoint(7, five.Peers);
        five.Sockets.SetNeighbours(default, NodeSet.FromPosition(1));
        seven.Sockets.SetNeighbours(default, NodeSet.FromPosition(0));
        DatagramIoTests.PollUntil(
            () => five.Sockets.EstablishedTripwires == NodeSet.FromPosition(1)
                && seven.Sockets.EstablishedTripwires == NodeSet.FromPosition(0),
            () => five.PollOnce(seven));

        five.Reconfigure([five.Peers[0], five.Peers[2]]);
        seven.Sockets.Transmit(LinkA, NodeSet.FromPosition(0), [4], 1);
        var closed = NodeSet.Empty;
        DatagramIoTests.PollUntil(() => !closed.IsEmpty && five.SenderPositions.Count == 1, () =>
        {
            five.PollOnce();
            closed |= seven.PollOnce();
        });

        Assert.Equal(NodeSet.FromPosition(0), closed);
        Assert.Equal(NodeSet.Empty, five.Sockets.EstablishedTripwires);
        Assert.Equal(Instant.Never, five.Sockets.NextDeadline);
        Assert.Equal(PeerAddressBook.NoPeer, Assert.Single(five.SenderPositions));
    }

    [Fact]
    public void Single_node_can_be_reconfigured_to_the_maximum_cluster_size()
    {
        using var five = new TestEndpoint(5, [Peer(5, "127.0.0.1")]);
        RingPeer[] all = [.. Enumerable.Range(5, NodeTable.NodesMax).Select(id => id == 5 ? five.Peers[0] : Peer(id, "127.0.0.2"))];
        using var seven = new TestEndpoint(7, all);

        five.Reconfigure(all);
        five.Sockets.SetNeighbours(default, NodeSet.FromPosition(2));
        DatagramIoTests.PollUntil(() => five.Sockets.EstablishedTripwires == NodeSet.FromPosition(2), () => five.PollOnce(seven));
    }

    [Fact]
    public void Reconfiguration_does_not_change_the_local_address()
    {
        using var five = new TestEndpoint(5, [Peer(5, "127.0.0.1"), Peer(7, "127.0.0.2")]);
        using var seven = new TestEndpoint(7, five.Peers);

        five.Reconfigure([Peer(5, "127.0.0.4"), five.Peers[1]]);
        five.Sockets.SetNeighbours(default, NodeSet.FromPosition(1));

        // Node 7 identifies node 5 by the connection's source address.
        DatagramIoTests.PollUntil(() => seven.Sockets.EstablishedTripwires == NodeSet.FromPosition(0), () => five.PollOnce(seven));
    }

    [Fact]
    public void Injected_faults_stay_with_their_node_across_reconfigurations()
    {
        var faults = new PacketLossInjector(new NodeTable([new NodeId(5), new NodeId(7)]), seed: 1);
        faults.SetRules([new FaultRule(new NodeId(7), null, FaultDirection.Out, 1)]);

        faults.Reconfigure(new NodeTable([new NodeId(3), new NodeId(5), new NodeId(7)]));
        Assert.Equal(
            [false, false, true], Enumerable.Range(0, 3).Select(position => faults.ShouldDrop(LinkA, position, FaultDirection.Out)));
        faults.Reconfigure(new NodeTable([new NodeId(3), new NodeId(5)]));
        Assert.Equal([false, false], Enumerable.Range(0, 2).Select(position => faults.ShouldDrop(LinkA, position, FaultDirection.Out)));
        faults.Reconfigure(new NodeTable([new NodeId(5), new NodeId(7)]));
        Assert.True(faults.ShouldDrop(LinkA, 1, FaultDirection.Out));
    }

    [Theory]
    [InlineData("127.0.0.1", Libc.SolIp, Libc.IpTos)]
    [InlineData("::1", Libc.SolIpv6, Libc.Ipv6TrafficClass)]
    public void Socket_marks_its_datagrams_with_the_code_point(string address, int level, int option)
    {
        var self = Peer(5, address);
        using var book = new PeerAddressBook(new NodeTable([self.Node]), [self], LinkA);
        using var socket = new LinkSocket(LinkA, book, 0) { Dscp = 46 };

        Assert.Equal(0, socket.Open());

        Assert.Equal(0xB8, Libc.GetSocketOption(socket.Descriptor, level, option));
    }

    private static RingPeer Peer(int id, string address) =>
        new(new NodeId((ushort)id), [FreePorts.AllocateEndpoint(IPAddress.Parse(address))]);

    private sealed class TestEndpoint : IDatagramHandler, IDisposable
    {
        public TestEndpoint(int id, RingPeer[] peers)
        {
            Peers = peers;
            Sockets = new RingSockets(
                new NodeTable(peers.Select(peer => peer.Node)), new RingHostOptions { Peers = peers, Self = new NodeId((ushort)id) }, null);
            Sockets.Open(default, this);
        }

        public RingPeer[] Peers { get; }

        public RingSockets Sockets { get; }

        /// <summary>The sender's position in the node table, for each datagram received.</summary>
        public List<int> SenderPositions { get; } = [];

        public void Reconfigure(RingPeer[] peers) => Sockets.Reconfigure(default, new NodeTable(peers.Select(peer => peer.Node)), peers);

        /// <summary>Runs one iteration as the ring loop would, and returns the nodes whose tripwires closed.</summary>
        public NodeSet PollOnce()
        {
            Sockets.OnTick(default, this);
            Sockets.Wait(wakeDescriptor: -1, 1_000_000);
            Sockets.Receive(this);
            return Sockets.CollectClosedTripwires(default);
        }

        public NodeSet PollOnce(TestEndpoint other) => PollOnce() | other.PollOnce();

        public void OnDatagram(LinkId link, int position, ReadOnlySpan<byte> datagram) => SenderPositions.Add(position);

        public void OnBatchEnd()
        {
        }

        public void OnHostEvent(RingHostEvent hostEvent) => Assert.IsType<RingHostEvent.SmallSocketBuffer>(hostEvent);

        public void Dispose() => Sockets.Dispose();
    }
}
