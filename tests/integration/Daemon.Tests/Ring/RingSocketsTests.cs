using System.Net;
using Membership.Daemon.Ring;
using Membership.Links;

namespace Membership.Daemon.Tests.Ring;

/// <summary>Tests the loopback sockets of nodes 5 and 7 while other nodes are added to and removed from the configuration. The test thread drives the sockets.</summary>
public sealed class RingSocketsTests
{
    private static readonly LinkId A = new(0);

    [Theory]
    [InlineData("127.0.0.1", "127.0.0.2")]
    [InlineData("127.0.0.1", "127.0.0.1")]
    [InlineData("::1", "::1")]
    public void Nodes_that_stay_keep_their_tripwires_and_are_reached_at_their_new_positions(string one, string other)
    {
        using var five = new End(5, [Peer(5, one), Peer(7, other)]);
        using var seven = new End(7, five.Peers);
        five.Ports.SetNeighbours(default, NodeSet.Of(1));
        DatagramIoTests.Until(() => five.Ports.EstablishedTripwires == NodeSet.Of(1), () => five.Turn(seven));
        seven.Turn();   // accept the incoming connection

        RingPeer[] more = [Peer(3, one), five.Peers[0], five.Peers[1], Peer(9, other)];
        five.Reconfigure(more);
        seven.Reconfigure(more);
        for (var turn = 0; turn < 5; turn++) Assert.Equal(NodeSet.Empty, five.Turn(seven));
        five.Ports.Transmit(A, NodeSet.Of(2), [1, 2, 3], 3);
        seven.Ports.Transmit(A, NodeSet.Of(1), [4], 1);
        DatagramIoTests.Until(() => five.Received.Count + seven.Received.Count == 2, () => five.Turn(seven));

        Assert.Equal(NodeSet.Of(2), five.Ports.EstablishedTripwires);
        Assert.Equal((2, 1), (Assert.Single(five.Received), Assert.Single(seven.Received)));
    }

    [Fact]
    public void A_node_that_is_gone_is_a_stranger_and_its_tripwires_are_closed()
    {
        using var five = new End(5, [Peer(5, "127.0.0.1"), Peer(7, "127.0.0.2"), Peer(8, "127.0.0.3")]);
        using var seven = new End(7, five.Peers);
        five.Ports.SetNeighbours(default, NodeSet.Of(1));
        seven.Ports.SetNeighbours(default, NodeSet.Of(0));
        DatagramIoTests.Until(() => five.Ports.EstablishedTripwires == NodeSet.Of(1) && seven.Ports.EstablishedTripwires == NodeSet.Of(0), () => five.Turn(seven));

        five.Reconfigure([five.Peers[0], five.Peers[2]]);
        seven.Ports.Transmit(A, NodeSet.Of(0), [4], 1);
        var closed = NodeSet.Empty;
        DatagramIoTests.Until(() => !closed.IsEmpty && five.Received.Count == 1, () =>
        {
            five.Turn();
            closed |= seven.Turn();
        });

        Assert.Equal(NodeSet.Of(0), closed);
        Assert.Equal(NodeSet.Empty, five.Ports.EstablishedTripwires);
        Assert.Equal(Instant.Never, five.Ports.NextDeadline);
        Assert.Equal(AddressBook.NoPeer, Assert.Single(five.Received));
    }

    [Fact]
    public void A_node_can_grow_to_as_many_neighbours_as_there_can_be_nodes()
    {
        using var five = new End(5, [Peer(5, "127.0.0.1")]);
        RingPeer[] all = [.. Enumerable.Range(5, NodeTable.Max).Select(id => id == 5 ? five.Peers[0] : Peer(id, "127.0.0.2"))];
        using var seven = new End(7, all);

        five.Reconfigure(all);
        five.Ports.SetNeighbours(default, NodeSet.Of(2));
        DatagramIoTests.Until(() => five.Ports.EstablishedTripwires == NodeSet.Of(2), () => five.Turn(seven));
    }

    [Fact]
    public void The_own_address_stays_that_of_the_start()
    {
        using var five = new End(5, [Peer(5, "127.0.0.1"), Peer(7, "127.0.0.2")]);
        using var seven = new End(7, five.Peers);

        five.Reconfigure([Peer(5, "127.0.0.4"), five.Peers[1]]);
        five.Ports.SetNeighbours(default, NodeSet.Of(1));

        DatagramIoTests.Until(() => seven.Ports.EstablishedTripwires == NodeSet.Of(0), () => five.Turn(seven));   // node 7 identifies node 5 by the connection's source address
    }

    [Fact]
    public void Injected_faults_follow_their_node()
    {
        var faults = new InjectedFaults(new NodeTable([new NodeId(5), new NodeId(7)]), seed: 1);
        faults.Set([new FaultRule(new NodeId(7), null, FaultDirection.Out, 1)]);

        faults.Reconfigure(new NodeTable([new NodeId(3), new NodeId(5), new NodeId(7)]));
        Assert.Equal([false, false, true], Enumerable.Range(0, 3).Select(position => faults.ShouldDrop(A, position, FaultDirection.Out)));
        faults.Reconfigure(new NodeTable([new NodeId(3), new NodeId(5)]));
        Assert.Equal([false, false], Enumerable.Range(0, 2).Select(position => faults.ShouldDrop(A, position, FaultDirection.Out)));
        faults.Reconfigure(new NodeTable([new NodeId(5), new NodeId(7)]));
        Assert.True(faults.ShouldDrop(A, 1, FaultDirection.Out));
    }

    private static RingPeer Peer(int id, string address) => new(new NodeId((ushort)id), [FreePorts.Next(IPAddress.Parse(address))]);

    private sealed class End : IDatagramHandler, IDisposable
    {
        public End(int id, RingPeer[] peers)
        {
            Peers = peers;
            Ports = new RingSockets(new NodeTable(peers.Select(peer => peer.Node)), new RingHostOptions { Peers = peers, Self = new NodeId((ushort)id) }, null);
            Ports.Open(default, this);
        }

        public RingPeer[] Peers { get; }

        public RingSockets Ports { get; }

        /// <summary>The sender's position in the node table, for each datagram received.</summary>
        public List<int> Received { get; } = [];

        public void Reconfigure(RingPeer[] peers) => Ports.Reconfigure(default, new NodeTable(peers.Select(peer => peer.Node)), peers);

        /// <summary>Runs one iteration as the ring loop would, and returns the nodes whose tripwires closed.</summary>
        public NodeSet Turn()
        {
            Ports.OnTick(default, this);
            Ports.Wait(wakeDescriptor: -1, 1_000_000);
            Ports.Receive(this);
            return Ports.CollectClosedTripwires(default);
        }

        public NodeSet Turn(End other) => Turn() | other.Turn();

        public void OnDatagram(LinkId link, int position, ReadOnlySpan<byte> datagram) => Received.Add(position);

        public void OnBatchEnd()
        {
        }

        public void OnHostEvent(RingHostEvent hostEvent) => Assert.IsType<RingHostEvent.SmallSocketBuffer>(hostEvent);

        public void Dispose() => Ports.Dispose();
    }
}
