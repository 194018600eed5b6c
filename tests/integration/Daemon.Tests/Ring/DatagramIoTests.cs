using System.Net;
using System.Net.Sockets;
using Membership.Daemon.Ring;
using Membership.Links;
using Membership.Namespaces;
using Membership.Tests;
using Xunit.Abstractions;

namespace Membership.Daemon.Tests.Ring;

/// <summary>Tests UDP I/O with real sockets on loopback. The test thread drives the sockets, without a node or a ring loop.</summary>
public sealed class DatagramIoTests(ITestOutputHelper output)
{
    private static readonly LinkId LinkA = new(0);

    [Theory]
    [InlineData("127.0.0.1")]
    [InlineData("::1")]
    public void Segmented_burst_arrives_as_separate_datagrams_including_the_short_last_one(string address)
    {
        using var pair = new SocketPair(address);
        var burst = RandomBytes((10 * 1000) + 123);

        pair.First.Transmit(LinkA, pair.ToSecond, burst, 1000);
        var received = pair.ReceiveAtSecond(11);

        Assert.Equal(Enumerable.Repeat(1000, 10).Append(123), received.Select(datagram => datagram.Payload.Length));
        Assert.Equal(burst, received.SelectMany(datagram => datagram.Payload));
        Assert.All(received, datagram => Assert.Equal(0, datagram.Position));
        Assert.Equal(1, pair.First.Counters[0].SendCalls);
        Assert.Equal(11, pair.First.Counters[0].DatagramsSent);
    }

    [Fact]
    public void Burst_larger_than_one_kernel_message_is_split_and_arrives_complete()
    {
        using var pair = new SocketPair("127.0.0.1");
        var burst = RandomBytes((200 * 1400) + 1);

        pair.First.Transmit(LinkA, pair.ToSecond, burst, 1400);
        var received = pair.ReceiveAtSecond(201);

        Assert.Equal(burst, received.SelectMany(datagram => datagram.Payload));
        Assert.Single(received[^1].Payload);
        Assert.InRange(pair.First.Counters[0].SendCalls, 1, 5);
    }

    [Fact]
    public void Hundred_thousand_datagrams_need_few_system_calls_and_no_allocations()
    {
        using var pair = new SocketPair("127.0.0.1");
        const int Segments = 46;
        const int SegmentBytes = 1400;
        const int Bursts = 100_000 / Segments / AllocationMeter.RoundCount;
        var burst = RandomBytes(Segments * SegmentBytes);
        for (var warm = 0; warm < 200; warm++) RoundTrip();
        var counters = (Sent: pair.First.Counters[0], Received: pair.Second.Counters[0]);
        var (datagrams, sends, receives) = (counters.Received.DatagramsReceived, counters.Sent.SendCalls, counters.Received.ReceiveCalls);

        var allocated = AllocationMeter.MeasureAllocatedBytes(() =>
        {
            for (var i = 0; i < Bursts; i++) RoundTrip();
        });

        datagrams = counters.Received.DatagramsReceived - datagrams;
        var perSend = (double)datagrams / (counters.Sent.SendCalls - sends);
        var perReceive = (double)datagrams / (counters.Received.ReceiveCalls - receives);
        output.WriteLine(
            $"{datagrams} datagrams, {perSend:F1} per send call, {perReceive:F1} per receive call, {allocated} bytes allocated");
        Assert.Equal(AllocationMeter.RoundCount * Bursts * Segments, datagrams);
        Assert.Equal(0, allocated);
        Assert.True(perSend >= 40, $"{perSend:F1} datagrams per send call");
        Assert.True(perReceive >= 20, $"{perReceive:F1} datagrams per receive call");

        void RoundTrip()
        {
            pair.First.Transmit(LinkA, pair.ToSecond, burst, SegmentBytes);
            pair.DrainSecondSocket(Segments);
        }
    }

    [Fact]
    public void Peer_with_a_closed_port_is_reported_and_does_not_block_datagrams_to_other_peers()
    {
        var peers = CreatePeers("127.0.0.1", 3);
        var nodes = new NodeTable(peers.Select(peer => peer.Node));
        using var first = Open(nodes, peers, 0);
        using var second = Open(nodes, peers, 1);
        var reader = new RecordingHandler();

        var unreachable = NodeSet.Empty;
        for (var round = 0; round < 50; round++)
        {
            first.Transmit(LinkA, NodeSet.FromPosition(1).With(2), RandomBytes(100), 100);
            // This send gets the ICMP error that the first one caused.
            first.Transmit(LinkA, NodeSet.FromPosition(1).With(2), RandomBytes(100), 100);
            unreachable |= Poll(first, new RecordingHandler());
        }

        PollUntil(() => reader.Received.Count >= 100, () => Poll(second, reader));
        Assert.Equal(NodeSet.FromPosition(2), unreachable);
        Assert.True(first.Counters[0].PortUnreachableErrors > 0);
        Assert.Equal(0, first.Counters[0].SendOtherErrorDrops);
    }

    [Fact]
    public void Datagram_from_an_unknown_port_on_a_peers_address_is_counted_as_an_unknown_source()
    {
        using var pair = new SocketPair("127.0.0.1");
        using var unknownSender = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        unknownSender.Bind(new IPEndPoint(IPAddress.Loopback, 0));

        unknownSender.SendTo(RandomBytes(10), pair.Peers[1].Links[0]);
        var received = pair.ReceiveAtSecond(1);

        Assert.Equal(PeerAddressBook.NoPeer, Assert.Single(received).Position);
        Assert.Equal(1, pair.Second.Counters[0].UnknownSourceDatagrams);
    }

    [Fact]
    public void Oversized_datagram_is_counted_and_the_next_one_is_delivered()
    {
        using var pair = new SocketPair("127.0.0.1");

        pair.First.Transmit(LinkA, pair.ToSecond, RandomBytes(70_000), 70_000);
        pair.First.Transmit(LinkA, pair.ToSecond, RandomBytes(7), 7);

        Assert.Equal(7, Assert.Single(pair.ReceiveAtSecond(1)).Payload.Length);
        Assert.Equal(1, pair.First.Counters[0].SendTooLongDrops);
    }

    [Fact]
    public void Discard_drops_queued_datagrams_but_not_later_ones()
    {
        using var pair = new SocketPair("127.0.0.1");
        for (var i = 0; i < 20; i++) pair.First.Transmit(LinkA, pair.ToSecond, RandomBytes(100), 100);

        pair.Second.DiscardQueuedDatagrams();
        pair.First.Transmit(LinkA, pair.ToSecond, RandomBytes(5), 5);

        Assert.Equal(5, Assert.Single(pair.ReceiveAtSecond(1)).Payload.Length);
        Assert.True(pair.Second.Counters[0].DiscardedAfterStall > 0);
    }

    [Fact]
    public void Discard_in_the_middle_of_a_batch_ends_that_batch_too()
    {
        using var pair = new SocketPair("127.0.0.1");
        pair.First.Transmit(LinkA, pair.ToSecond, RandomBytes(40 * 100), 100);
        var reader = new RecordingHandler { AfterEachDatagram = pair.Second.DiscardQueuedDatagrams };

        PollUntil(() => reader.BatchCount > 0, () => Poll(pair.Second, reader));

        Assert.Single(reader.Received);
    }

    [Fact]
    public void Injected_packet_loss_drops_only_matching_datagrams_in_either_direction()
    {
        var faults = new PacketLossInjector(new NodeTable([new NodeId(1), new NodeId(2)]), seed: 7);
        using var pair = new SocketPair("127.0.0.1", faults);

        faults.SetRules([new FaultRule(new NodeId(2), null, FaultDirection.Out, 0.5)]);
        pair.First.Transmit(LinkA, pair.ToSecond, RandomBytes(400 * 10), 10);
        var passed = 400 - (int)pair.First.Counters[0].FaultInjectionDrops;
        var received = pair.ReceiveAtSecond(passed);
        faults.SetRules([new FaultRule(null, LinkA, FaultDirection.In, 1)]);
        pair.Second.Transmit(LinkA, NodeSet.FromPosition(0), RandomBytes(10), 10);
        PollUntil(
            () => pair.First.Counters[0].DatagramsReceived > 0,
            () => Poll(
                pair.First,
                new RecordingHandler { AfterEachDatagram = () => Assert.Fail("a datagram was delivered that should have been dropped") }));

        Assert.InRange(passed, 150, 250);
        Assert.Equal(passed, received.Count);
        Assert.Equal(400 - passed + 1, pair.First.Counters[0].FaultInjectionDrops);
    }

    [Fact]
    public void A_link_that_cannot_be_bound_is_down_and_comes_up_when_its_address_appears()
    {
        var peers = CreatePeers("127.0.0.1", 2, links: 2);
        var nodes = new NodeTable(peers.Select(peer => peer.Node));
        using var occupant = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        occupant.Bind(peers[0].Links[1]);
        var reader = new RecordingHandler();

        using var io = new DatagramIo(nodes, Options(peers, 0), null);
        io.Open(new Instant(0), reader);
        var missing = Assert.IsType<RingHostEvent.LinkNotBound>(
            reader.HostEvents.Single(hostEvent => hostEvent is RingHostEvent.LinkNotBound));
        occupant.Dispose();
        io.OnTick(new Instant(999_999_999), reader);
        Assert.False(io.Counters[1].IsBound);
        io.OnTick(new Instant(1_000_000_000), reader);

        Assert.Equal((new LinkId(1), 98), (missing.Link, missing.Errno));
        Assert.True(io.Counters[1].IsBound);
        Assert.Single(reader.HostEvents, hostEvent => hostEvent is RingHostEvent.LinkBound);
        Assert.Equal(Instant.Never, io.NextDeadline);
    }

    [Fact]
    public void Failing_to_bind_every_link_throws_an_error_with_each_address_and_errno()
    {
        var peers = CreatePeers("127.0.0.1", 1);
        using var occupant = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        occupant.Bind(peers[0].Links[0]);
        using var io = new DatagramIo(new NodeTable([new NodeId(1)]), Options(peers, 0), null);

        var error = Assert.Throws<LinkBindException>(() => io.Open(new Instant(0), new RecordingHandler()));

        Assert.Contains($"{peers[0].Links[0]}", error.Message, StringComparison.Ordinal);
        Assert.Contains("errno 98", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Binding_is_retried_for_an_address_that_the_host_does_not_have_yet()
    {
        var peers = new[] { new RingPeer(new NodeId(1), [new IPEndPoint(IPAddress.Parse("192.0.2.77"), 5405)]) };
        using var io = new DatagramIo(new NodeTable([new NodeId(1)]), Options(peers, 0), null);
        var reader = new RecordingHandler();

        io.Open(new Instant(0), reader);

        var missing = Assert.IsType<RingHostEvent.LinkNotBound>(Assert.Single(reader.HostEvents));
        Assert.Equal((99, "Cannot assign requested address"), (missing.Errno, missing.ErrorText));   // the log message adds the errno
        Assert.Equal(new Instant(1_000_000_000), io.NextDeadline);
    }

    private static byte[] RandomBytes(int count)
    {
        var bytes = new byte[count];
        new Random(count).NextBytes(bytes);
        return bytes;
    }

    internal static RingPeer[] CreatePeers(string address, int count, int links = 1) =>
        [.. Enumerable.Range(1, count).Select(node => new RingPeer(new NodeId((ushort)node),
            [.. Enumerable.Range(0, links).Select(_ => FreePorts.AllocateEndpoint(IPAddress.Parse(address)))]))];

    private static RingHostOptions Options(RingPeer[] peers, int self) => new() { Peers = peers, Self = peers[self].Node };

    private static DatagramIo Open(NodeTable nodes, RingPeer[] peers, int self, PacketLossInjector? faults = null)
    {
        var io = new DatagramIo(nodes, Options(peers, self), faults);
        io.Open(new Instant(0), new RecordingHandler());
        return io;
    }

    private static NodeSet Poll(DatagramIo io, RecordingHandler reader)
    {
        using var poll = new PollSet(8);
        io.AddSocketsToPollSet(poll);
        poll.Wait(1_000_000);
        return io.Receive(poll, reader);
    }

    /// <summary>
    /// Calls <paramref name="pollOnce"/> until the condition holds, and fails the test after 20 s. Each call is expected to wait on the
    /// sockets.
    /// </summary>
    internal static void PollUntil(Func<bool> condition, Action pollOnce)
    {
        var start = TimeProvider.System.GetTimestamp();
        while (!condition())
        {
            Assert.True(TimeProvider.System.GetElapsedTime(start) < TimeSpan.FromSeconds(20), "the condition was not met within 20 s");
            pollOnce();
        }
    }

    private sealed record Datagram(int Position, byte[] Payload);

    private sealed class RecordingHandler : IDatagramHandler
    {
        public List<Datagram> Received { get; } = [];

        public List<RingHostEvent> HostEvents { get; } = [];

        public int BatchCount { get; private set; }

        public Action? AfterEachDatagram { get; init; }

        public void OnDatagram(LinkId link, int position, ReadOnlySpan<byte> datagram)
        {
            Received.Add(new Datagram(position, datagram.ToArray()));
            AfterEachDatagram?.Invoke();
        }

        public void OnBatchEnd() => BatchCount++;

        public void OnHostEvent(RingHostEvent hostEvent) => HostEvents.Add(hostEvent);
    }

    private sealed class CountingHandler : IDatagramHandler
    {
        public int Count { get; set; }

        public void OnDatagram(LinkId link, int position, ReadOnlySpan<byte> datagram) => Count++;

        public void OnBatchEnd()
        {
        }

        public void OnHostEvent(RingHostEvent hostEvent)
        {
        }
    }

    private sealed class SocketPair : IDisposable
    {
        private readonly PollSet _poll = new(8);
        private readonly CountingHandler _counter = new();

        public SocketPair(string address, PacketLossInjector? faults = null)
        {
            Peers = CreatePeers(address, 2);
            var nodes = new NodeTable(Peers.Select(peer => peer.Node));
            First = Open(nodes, Peers, 0, faults);
            Second = Open(nodes, Peers, 1);
        }

        public RingPeer[] Peers { get; }

        public DatagramIo First { get; }

        public DatagramIo Second { get; }

        public NodeSet ToSecond { get; } = NodeSet.FromPosition(1);

        public List<Datagram> ReceiveAtSecond(int count)
        {
            var reader = new RecordingHandler();
            PollUntil(() => reader.Received.Count >= count, () => Poll(Second, reader));
            return reader.Received;
        }

        public void DrainSecondSocket(int count)
        {
            _counter.Count = 0;
            while (_counter.Count < count)
            {
                _poll.Clear();
                Second.AddSocketsToPollSet(_poll);
                _poll.Wait(1_000_000_000);
                Second.Receive(_poll, _counter);
            }
        }

        public void Dispose()
        {
            _poll.Dispose();
            First.Dispose();
            Second.Dispose();
        }
    }
}
