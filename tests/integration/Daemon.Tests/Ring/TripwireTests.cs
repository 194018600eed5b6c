using System.Net;
using System.Net.Sockets;
using Membership.Daemon.Ring;
using Membership.Links;
using Membership.Linux;

namespace Membership.Daemon.Tests.Ring;

/// <summary>
/// Tests tripwires (idle TCP connections that detect a crash) between two nodes on loopback. The test supplies the thread and the clock.
/// </summary>
public sealed class TripwireTests
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    [Theory]
    [InlineData("127.0.0.1", "127.0.0.2")]
    [InlineData("::1", "::1")]
    public void Connecting_node_detects_that_its_neighbour_is_gone(string first, string second)
    {
        using var one = new TestEndpoint(first, second, self: 0);
        var two = new TestEndpoint(first, second, self: 1, one);
        one.Wires.SetNeighbours(default, NodeSet.FromPosition(1));
        DatagramIoTests.PollUntil(() => one.Wires.ConnectedNodes == NodeSet.FromPosition(1), () => one.PollOnce());
        DatagramIoTests.PollUntil(two.IsReady, () => one.PollOnce());
        two.PollOnce();   // accepts the connection, which the kernel would otherwise reset

        two.Dispose();
        var broken = NodeSet.Empty;
        DatagramIoTests.PollUntil(() => !broken.IsEmpty, () => broken = one.PollOnce());

        Assert.Equal(NodeSet.FromPosition(1), broken);
        Assert.Equal(NodeSet.Empty, one.Wires.ConnectedNodes);
    }

    [Fact]
    public void Accepting_node_detects_that_its_neighbour_is_gone()
    {
        var one = new TestEndpoint("127.0.0.1", "127.0.0.2", self: 0);
        using var two = new TestEndpoint("127.0.0.1", "127.0.0.2", self: 1, one);
        one.Wires.SetNeighbours(default, NodeSet.FromPosition(1));
        DatagramIoTests.PollUntil(() => two.Wires.ConnectedNodes == NodeSet.FromPosition(0), () => two.PollOnce(one));

        one.Dispose();
        var broken = NodeSet.Empty;
        DatagramIoTests.PollUntil(() => !broken.IsEmpty, () => broken = two.PollOnce());

        Assert.Equal(NodeSet.FromPosition(0), broken);
    }

    [Fact]
    public void Reset_of_a_tripwire_is_no_sign_of_a_crash()
    {
        using var two = new TestEndpoint("127.0.0.1", "127.0.0.2", self: 1);
        using var one = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        one.Bind(new IPEndPoint(two.Peers[0].Links[0].Address, 0));
        one.Connect(two.Peers[1].Links[0]);
        DatagramIoTests.PollUntil(() => !two.Wires.ConnectedNodes.IsEmpty, () => two.PollOnce());

        one.Close(timeout: 0);
        var crashed = NodeSet.Empty;
        DatagramIoTests.PollUntil(() => two.Wires.ConnectedNodes.IsEmpty, () => crashed |= two.PollOnce());

        Assert.Equal(NodeSet.Empty, crashed);
    }

    [Fact]
    public void Lost_tripwire_is_reconnected_after_the_retry_interval()
    {
        using var one = new TestEndpoint("127.0.0.1", "127.0.0.2", self: 0);
        var two = new TestEndpoint("127.0.0.1", "127.0.0.2", self: 1, one);
        one.Wires.SetNeighbours(default, NodeSet.FromPosition(1));
        DatagramIoTests.PollUntil(() => !one.Wires.ConnectedNodes.IsEmpty && !two.Wires.ConnectedNodes.IsEmpty, () => one.PollOnce(two));
        two.Dispose();
        var broken = NodeSet.Empty;
        DatagramIoTests.PollUntil(() => !broken.IsEmpty, () => broken = one.PollOnce());

        Assert.Equal(one.Now + RetryInterval, one.Wires.NextDeadline);
        using var again = new TestEndpoint("127.0.0.1", "127.0.0.2", self: 1, one);
        one.Now += RetryInterval;
        DatagramIoTests.PollUntil(() => !one.Wires.ConnectedNodes.IsEmpty, () => one.PollOnce(again));
    }

    [Fact]
    public void Tripwire_to_a_former_neighbour_stays_open_so_no_crash_is_reported()
    {
        using var one = new TestEndpoint("127.0.0.1", "127.0.0.2", self: 0);
        using var two = new TestEndpoint("127.0.0.1", "127.0.0.2", self: 1, one);
        one.Wires.SetNeighbours(default, NodeSet.FromPosition(1));
        DatagramIoTests.PollUntil(() => !two.Wires.ConnectedNodes.IsEmpty, () => two.PollOnce(one));

        one.Wires.SetNeighbours(default, NodeSet.Empty);
        for (var iteration = 0; iteration < 20; iteration++) Assert.Equal(NodeSet.Empty, one.PollOnce(two) | two.PollOnce());

        Assert.Equal(NodeSet.FromPosition(0), two.Wires.ConnectedNodes);
        Assert.Equal(Instant.Never, one.Wires.NextDeadline);
    }

    [Fact]
    public void Established_tripwire_causes_no_wakeups()
    {
        using var one = new TestEndpoint("127.0.0.1", "127.0.0.2", self: 0);
        using var two = new TestEndpoint("127.0.0.1", "127.0.0.2", self: 1, one);
        one.Wires.SetNeighbours(default, NodeSet.FromPosition(1));
        DatagramIoTests.PollUntil(() => !one.Wires.ConnectedNodes.IsEmpty && !two.Wires.ConnectedNodes.IsEmpty, () => two.PollOnce(one));

        Assert.Equal((false, false), (one.IsReady(), two.IsReady()));
    }

    [Fact]
    public void Connection_is_closed_if_it_comes_from_an_unknown_address_or_sends_data()
    {
        using var one = new TestEndpoint("127.0.0.1", "127.0.0.2", self: 0);
        using var unknownPeer = Connect(IPAddress.Parse("127.0.0.9"), one.Peers[0].Links[0]);
        DatagramIoTests.PollUntil(() => unknownPeer.Poll(0, SelectMode.SelectRead), () => one.PollOnce());
        Assert.Equal(0, unknownPeer.Receive(new byte[1]));

        using var sendingPeer = Connect(IPAddress.Parse("127.0.0.2"), one.Peers[0].Links[0]);
        DatagramIoTests.PollUntil(() => !one.Wires.ConnectedNodes.IsEmpty, () => one.PollOnce());
        sendingPeer.Send([1]);
        DatagramIoTests.PollUntil(() => one.Wires.ConnectedNodes.IsEmpty, () => one.PollOnce());
    }

    [Fact]
    public void Failed_connection_attempt_is_retried_on_the_next_link()
    {
        var peers = DatagramIoTests.CreatePeers("127.0.0.1", 2, links: 2);
        using var one = new TestEndpoint(peers, self: 0);
        using var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(peers[1].Links[1]); // the peer listens on link B but not on link A
        listener.Listen();

        one.Wires.SetNeighbours(default, NodeSet.FromPosition(1));
        DatagramIoTests.PollUntil(() => !one.Wires.ConnectedNodes.IsEmpty, () =>
        {
            one.PollOnce();
            one.Now += RetryInterval;
        });

        Assert.Equal(NodeSet.FromPosition(1), one.Wires.ConnectedNodes);
    }

    private static Socket Connect(IPAddress from, IPEndPoint to)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(from, 0));
        socket.Connect(to);
        return socket;
    }

    private sealed class TestEndpoint : IDatagramHandler, IDisposable
    {
        private readonly PeerAddressBook[] _addressBooks;
        private readonly PollSet _poll = new(1);
        private bool _isDisposed;

        public TestEndpoint(string first, string second, int self, TestEndpoint? other = null)
            : this(
                other?.Peers
                ?? [DatagramIoTests.CreatePeers(first, 1)[0], DatagramIoTests.CreatePeers(second, 1)[0] with { Node = new NodeId(2) }],
                self)
        {
        }

        public TestEndpoint(RingPeer[] peers, int self)
        {
            Peers = peers;
            var nodes = new NodeTable(peers.Select(peer => peer.Node));
            _addressBooks = [.. peers[0].Links.Select((_, link) => new PeerAddressBook(nodes, peers, new LinkId((byte)link)))];
            Wires = new Tripwires(_addressBooks, self, peers.Length, RetryInterval, TimeSpan.FromSeconds(1));
            Wires.Listen(default, this);
        }

        public RingPeer[] Peers { get; }

        public Tripwires Wires { get; }

        public Instant Now { get; set; }

        public NodeSet PollOnce()
        {
            Wires.OnTick(Now, this);
            _poll.Clear();
            var pollIndex = _poll.Add(Wires.Descriptor, Libc.PollIn);
            _poll.Wait(1_000_000);
            return _poll.GetReadyEvents(pollIndex) != 0 ? Wires.CollectDisconnectedNodes(Now) : NodeSet.Empty;
        }

        /// <summary>Returns whether the descriptor is readable, which would wake the ring loop immediately.</summary>
        public bool IsReady()
        {
            _poll.Clear();
            var pollIndex = _poll.Add(Wires.Descriptor, Libc.PollIn);
            _poll.Wait(0);
            return _poll.GetReadyEvents(pollIndex) != 0;
        }

        public NodeSet PollOnce(TestEndpoint other)
        {
            other.PollOnce();
            return PollOnce();
        }

        public void OnDatagram(LinkId link, int position, ReadOnlySpan<byte> datagram)
        {
        }

        public void OnBatchEnd()
        {
        }

        public void OnHostEvent(RingHostEvent hostEvent) => Assert.Fail(hostEvent.ToString());

        public void Dispose()
        {
            if (_isDisposed) return;
            _isDisposed = true;
            Wires.Dispose();
            _poll.Dispose();
            foreach (var book in _addressBooks) book.Dispose();
        }
    }
}
