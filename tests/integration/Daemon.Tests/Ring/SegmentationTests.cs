using System.Diagnostics;
using System.Net;
using System.Runtime.ExceptionServices;
using System.Runtime.InteropServices;
using Membership.Daemon.Ring;
using Membership.Links;

namespace Membership.Daemon.Tests.Ring;

/// <summary>
/// Tests the code paths that loopback's 64 KiB MTU never reaches. Each test runs in a temporary network namespace created by its own
/// thread.
/// </summary>
[Collection(NonParallelCollection.Name)]   // starts processes
public sealed partial class SegmentationTests
{
    private const int CloneNewNet = 0x4000_0000;

    [RootFact("enters a network namespace")]
    [Trait("Depth", "daemons")]
    public void Segments_over_the_mtu_are_counted_as_too_long_and_the_short_last_one_arrives()
    {
        RunInNetworkNamespace(mtu: 1500, () =>
        {
            using var pair = new SocketPair();

            pair.First.Transmit(new LinkId(0), NodeSet.FromPosition(1), new byte[(3 * 2000) + 500], 2000);

            Assert.Equal([500], pair.ReceiveLengthsAtSecond(1));
            Assert.Equal(3, pair.First.Counters[0].SendTooLongDrops);
            Assert.Equal(1, pair.First.Counters[0].DatagramsSent);
        });
    }

    [RootFact("enters a network namespace")]
    [Trait("Depth", "daemons")]
    public void One_oversized_send_does_not_disable_segmentation_offload()
    {
        RunInNetworkNamespace(mtu: 1500, () =>
        {
            using var pair = new SocketPair();
            pair.First.Transmit(new LinkId(0), NodeSet.FromPosition(1), new byte[2 * 2000], 2000);
            var calls = pair.First.Counters[0].SendCalls;

            pair.First.Transmit(new LinkId(0), NodeSet.FromPosition(1), new byte[20 * 1400], 1400);

            Assert.Equal(Enumerable.Repeat(1400, 20), pair.ReceiveLengthsAtSecond(20));
            Assert.Equal(1, pair.First.Counters[0].SendCalls - calls);
        });
    }

    [RootFact("enters a network namespace")]
    [Trait("Depth", "daemons")]
    public void Peer_without_a_route_is_counted_as_unreachable_and_other_peers_still_receive()
    {
        RunInNetworkNamespace(mtu: 1500, () =>
        {
            using var pair = new SocketPair(extra: new IPEndPoint(IPAddress.Parse("203.0.113.1"), 5405));

            pair.First.Transmit(new LinkId(0), NodeSet.FromPosition(1).With(2), new byte[10 * 100], 100);

            Assert.Equal(10, pair.ReceiveLengthsAtSecond(10).Count);
            Assert.Equal(10, pair.First.Counters[0].SendUnreachableDrops);
            Assert.Equal(10, pair.First.Counters[0].DatagramsSent);
        });
    }

    /// <summary>
    /// Runs a test on a dedicated thread in a new network namespace. The namespace is destroyed when the thread and its sockets are gone.
    /// </summary>
    private static void RunInNetworkNamespace(int mtu, Action test)
    {
        Exception? failure = null;
        var thread = new Thread(() =>
        {
            try
            {
                Assert.True(Unshare(CloneNewNet) == 0, $"unshare: errno {Marshal.GetLastPInvokeError()}");
                using var ip = Process.Start(
                    "ip", ["link", "set", "lo", "up", "mtu", mtu.ToString(System.Globalization.CultureInfo.InvariantCulture)]);
                ip.WaitForExit();
                Assert.Equal(0, ip.ExitCode);
                test();
            }
            catch (Exception error)
            {
                failure = error;
            }
        });
        thread.Start();
        thread.Join();
        if (failure is not null) ExceptionDispatchInfo.Throw(failure);
    }

    [LibraryImport("libc", EntryPoint = "unshare", SetLastError = true)]
    private static partial int Unshare(int flags);

    private sealed class SocketPair : IDatagramHandler, IDisposable
    {
        private readonly DatagramIo _second;
        private readonly List<int> _lengths = [];

        public SocketPair(IPEndPoint? extra = null)
        {
            List<RingPeer> peers =
                [.. new byte[] { 1, 2 }.Select(id => new RingPeer(new NodeId(id), [new IPEndPoint(new IPAddress([127, 0, 0, id]), 5405)]))];
            if (extra is not null) peers.Add(new RingPeer(new NodeId(3), [extra]));
            var nodes = new NodeTable(peers.Select(peer => peer.Node));
            First = new DatagramIo(nodes, new RingHostOptions { Peers = peers, Self = new NodeId(1) }, null);
            _second = new DatagramIo(nodes, new RingHostOptions { Peers = peers, Self = new NodeId(2) }, null);
            First.Open(default, this);
            _second.Open(default, this);
        }

        public DatagramIo First { get; }

        public List<int> ReceiveLengthsAtSecond(int count)
        {
            using var poll = new PollSet(1);
            DatagramIoTests.PollUntil(() => _lengths.Count >= count, () =>
            {
                poll.Clear();
                _second.AddSocketsToPollSet(poll);
                poll.Wait(1_000_000);
                _second.Receive(poll, this);
            });
            return _lengths;
        }

        public void OnDatagram(LinkId link, int position, ReadOnlySpan<byte> datagram) => _lengths.Add(datagram.Length);

        public void OnBatchEnd()
        {
        }

        public void OnHostEvent(RingHostEvent hostEvent)
        {
        }

        public void Dispose()
        {
            First.Dispose();
            _second.Dispose();
        }
    }
}
