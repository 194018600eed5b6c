using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>Tests the virtual network and its fault injection, on which the other tests rely. No daemon runs here.</summary>
public class VirtualNetworkTests
{
    private const int Port = 5999;
    private const int DatagramCount = 200;
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMilliseconds(200);

    [RootFact(Timeout = 0)]
    public void Disposing_the_network_removes_its_namespaces()
    {
        string bridge, node;
        using (var network = new VirtualNetwork(nodes: 2, links: 2))
        {
            (bridge, node) = (network.BridgeNamespace, network.GetNamespaceName(1));
            Assert.True(File.Exists($"/run/netns/{bridge}"));
        }

        Assert.False(File.Exists($"/run/netns/{bridge}"));
        Assert.False(File.Exists($"/run/netns/{node}"));
    }

    [RootFact(Timeout = 0)]
    public void A_process_left_in_a_namespace_is_reported()
    {
        var network = new VirtualNetwork(nodes: 1, links: 1);
        using var sleeper = Process.Start("ip", ["netns", "exec", network.GetNamespaceName(1), "sleep", "60"]);
        SpinWait.SpinUntil(
            () => ExternalCommand.Run("ip", "netns", "pids", network.GetNamespaceName(1)).Length > 0, TimeSpan.FromSeconds(5));

        var problem = Assert.Throws<InvalidOperationException>(network.Dispose);

        sleeper.Kill();
        sleeper.WaitForExit();
        Assert.Contains($"processes {sleeper.Id} are still in", problem.Message, StringComparison.Ordinal);
    }

    [RootFact]
    public async Task Unplugged_cable_blocks_datagrams_until_it_is_reconnected()
    {
        using var network = new VirtualNetwork(nodes: 2, links: 1);

        var before = await SendAndReceiveAsync(network);
        network.SetAllLinksPlugged(2, plugged: false);
        var pulled = await SendAndReceiveAsync(network);
        network.SetAllLinksPlugged(2, plugged: true);
        var after = await SendAndReceiveAsync(network);

        Assert.Equal((DatagramCount, 0, DatagramCount), (before.Count, pulled.Count, after.Count));
    }

    [RootFact]
    public async Task One_way_partition_blocks_only_one_direction()
    {
        using var network = new VirtualNetwork(nodes: 2, links: 1);
        network.DropPacketsFrom(2, source: 1);

        var towards = await SendAndReceiveAsync(network, from: 1, to: 2);
        var back = await SendAndReceiveAsync(network, from: 2, to: 1);

        Assert.Equal((0, DatagramCount), (towards.Count, back.Count));
    }

    [RootFact]
    public async Task Packet_loss_drops_about_the_requested_percentage()
    {
        using var network = new VirtualNetwork(nodes: 2, links: 1);
        network.AddPacketLoss(2, percent: 50);

        var arrived = await SendAndReceiveAsync(network);

        Assert.InRange(arrived.Count, DatagramCount / 4, DatagramCount * 3 / 4);
    }

    [RootFact]
    public async Task Corruption_changes_a_byte_and_duplication_sends_copies()
    {
        using var network = new VirtualNetwork(nodes: 2, links: 1);
        network.AddCorruption(2, percent: 50);
        network.AddDuplication(1, link: 0, percent: 50);

        var arrived = await SendAndReceiveAsync(network);

        Assert.InRange(arrived.Count, DatagramCount * 5 / 4, DatagramCount * 2);
        Assert.InRange(arrived.Count(payload => payload.Any(b => b != 0)), arrived.Count / 4, arrived.Count * 3 / 4);
    }

    [RootFact]
    public async Task Healing_the_network_removes_all_fault_rules()
    {
        using var network = new VirtualNetwork(nodes: 2, links: 1);
        network.AddPacketLoss(2, percent: 50);
        network.BlockTraffic(1, 2);
        network.AddDuplication(1, link: 0, percent: 50);
        network.Heal();

        var arrived = await SendAndReceiveAsync(network);

        Assert.Equal(DatagramCount, arrived.Count);
    }

    [RootFact]
    public async Task External_host_can_spoof_the_source_address_of_a_node()
    {
        using var network = new VirtualNetwork(nodes: 2, links: 1, externalHosts: 1);
        using var receiver = Listen(network, 2);
        using var injector = new PacketInjector(network, VirtualNetwork.FirstExternalHost);

        injector.Send(new IPEndPoint(VirtualNetwork.Address(1), 4711), new IPEndPoint(VirtualNetwork.Address(2), Port), [1, 2, 3]);

        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(5));
        var seen = await receiver.ReceiveFromAsync(new byte[16], new IPEndPoint(IPAddress.Any, 0), limit.Token);
        Assert.Equal(new IPEndPoint(VirtualNetwork.Address(1), 4711), seen.RemoteEndPoint);
        Assert.Equal(3, seen.ReceivedBytes);
    }

    [RootFact("tcpdump")]
    public async Task Packet_capture_contains_the_datagrams_that_crossed_the_bridge()
    {
        using var network = new VirtualNetwork(nodes: 2, links: 1);
        var path = Path.GetTempFileName();
        try
        {
            await using var capture = await PacketCapture.StartAsync(network, link: 0, path);
            using var injector = new PacketInjector(network, 1);
            var to = new IPEndPoint(VirtualNetwork.Address(2), Port);
            injector.Send(new IPEndPoint(VirtualNetwork.Address(1), 4711), to, "marker"u8);
            await Eventually.HoldsAsync("the datagram in the file", TimeSpan.FromSeconds(5),
                () => PacketCapture.ParseDatagrams(File.ReadAllBytes(path)).Any(datagram => datagram.To.Equals(to)));

            var seen = PacketCapture.ParseDatagrams(await capture.StopAsync());

            Assert.Contains(seen, datagram => datagram.To.Equals(to) && datagram.Payload.AsSpan().SequenceEqual("marker"u8));
        }
        finally
        {
            File.Delete(path);
        }
    }

    private static Socket Listen(VirtualNetwork network, int host)
    {
        var socket = network.OpenSocket(host, SocketType.Dgram, ProtocolType.Udp);
        socket.Bind(new IPEndPoint(VirtualNetwork.Address(host), Port));
        return socket;
    }

    /// <summary>
    /// Sends <see cref="DatagramCount"/> datagrams of 64 zero bytes, and returns those that arrive until the receiver has been idle for
    /// <see cref="IdleTimeout"/>.
    /// </summary>
    private static async Task<IReadOnlyList<byte[]>> SendAndReceiveAsync(VirtualNetwork network, int from = 1, int to = 2)
    {
        using var receiver = Listen(network, to);
        using var injector = new PacketInjector(network, from);
        for (var i = 0; i < DatagramCount; i++)
            injector.Send(
                new IPEndPoint(VirtualNetwork.Address(from), 4711), new IPEndPoint(VirtualNetwork.Address(to), Port), new byte[64]);
        var arrived = new List<byte[]>();
        var buffer = new byte[2048];
        while (true)
        {
            using var quiet = new CancellationTokenSource(IdleTimeout);
            try
            {
                var length = await receiver.ReceiveAsync(buffer, quiet.Token);
                arrived.Add(buffer[..length]);
            }
            catch (OperationCanceledException)
            {
                return arrived;
            }
        }
    }
}
