using System.Net;
using System.Security.Cryptography;
using Membership.Namespaces;
using Membership.V1;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests an attacker on the network who lacks the cluster key and sends arbitrary packets with any source address.</summary>
public class HostilePacketTests(ITestOutputHelper output) : ClusterTest(output)
{
    private const int PacketsPerSecond = 20_000;
    private const int LogLinesPerSecondMax = 10;
    private const int Seed = 11;
    private static readonly TimeSpan AttackDuration = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan RecordingLength = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RestartTimeout = TimeSpan.FromSeconds(8);

    /// <summary>
    /// The minimum share of hostile packets that the daemons must count. The kernel may drop some before a daemon reads them.
    /// </summary>
    private const double MinCountedPacketShare = 0.5;

    [RootFact]
    public async Task Random_packets_of_any_length_are_counted_and_do_not_disturb_the_cluster()
    {
        await StartAsync(new NamespaceClusterOptions { ExternalHostCount = 1 });
        var random = new Random(Seed);
        var buffer = new byte[PacketInjector.PayloadBytesMax];

        await AttackAsync((injector, packetNumber) =>
        {
            var payload = buffer.AsSpan(0, random.Next(buffer.Length));
            random.NextBytes(payload);
            injector.Send(packetNumber % 2 == 0 ? EndpointOf(VirtualNetwork.FirstExternalHost) : EndpointOf(2), EndpointOf(1), payload);
        });
    }

    [Trait("Depth", "system")]
    [RootFact("tcpdump")]
    public async Task Replayed_truncated_or_corrupted_packets_are_counted_and_do_not_disturb_the_cluster()
    {
        await StartAsync(new NamespaceClusterOptions { ExternalHostCount = 1 });
        var recording = await RecordTrafficAsync();
        var random = new Random(Seed);

        await AttackAsync((injector, packetNumber) =>
        {
            var datagram = recording[(int)(packetNumber % recording.Count)];
            var payload = datagram.Payload;
            if (packetNumber % 3 == 1) payload = payload[..random.Next(payload.Length)];
            if (packetNumber % 3 == 2)
            {
                payload = [.. payload];
                payload[random.Next(payload.Length)] ^= (byte)random.Next(1, 256);
            }

            injector.Send(packetNumber % 2 == 0 ? datagram.From : EndpointOf(VirtualNetwork.FirstExternalHost), datagram.To, payload);
        }, "replay", "bad_tag");
    }

    [Trait("Depth", "system")]
    [RootFact("tcpdump")]
    public async Task Packets_captured_before_a_full_cluster_restart_are_rejected_as_stale()
    {
        await StartAsync(new NamespaceClusterOptions { ExternalHostCount = 1 });
        var recording = await RecordTrafficAsync();
        foreach (var node in Cluster.Nodes) node.Daemon.Kill();
        foreach (var node in Cluster.Nodes) await node.Daemon.WaitForExitAsync(RestartTimeout);
        foreach (var node in Cluster.Nodes) node.Start();
        await Cluster.WaitForViewAsync(RestartTimeout);

        await AttackAsync((injector, packetNumber) =>
        {
            var datagram = recording[(int)(packetNumber % recording.Count)];
            injector.Send(datagram.From, datagram.To, datagram.Payload);
        }, "stale_session");
    }

    [RootFact]
    public async Task Daemon_with_a_different_key_cannot_join_and_causes_no_view_change()
    {
        Prepare();
        foreach (var node in NodesOf(1, 2)) node.Start();
        await Cluster.WaitForViewAsync(NamespaceCluster.FormationTimeout, NodesOf(1, 2));
        var recorders = await Cluster.StartRecordingAsync(NodesOf(1, 2));

        Cluster.WriteKey(RandomNumberGenerator.GetBytes(32));
        Node(3).Start();
        await Cluster.WaitForViewAsync(RestartTimeout, Node(3));
        await Eventually.HoldsAsync("node 1 rejects the packets of node 3", RestartTimeout, async () =>
            (await Node(1).Api.GetStatusAsync()).Dropped.GetValueOrDefault("bad_tag") > 10);

        HistoryAssert.NoViewChange(recorders);
    }

    /// <summary>Sends hostile packets while the ring is under load, then asserts that they were counted and did no harm.</summary>
    private async Task AttackAsync(Action<PacketInjector, long> sendPacket, params string[] reasons)
    {
        var recorders = await Cluster.StartRecordingAsync([.. Cluster.Nodes]);
        var before = await Task.WhenAll(Cluster.Nodes.Select(node => node.Api.GetStatusAsync()));
        var linesBefore = Cluster.Nodes.Select(node => node.Daemon.LogLines.Count).ToArray();
        await using var load = new RingLoadGenerator(Node(2), perSecond: 300, sizeBytes: 300);
        using var injector = new PacketInjector(Cluster.Network, VirtualNetwork.FirstExternalHost);

        var achievedRate = await PacketInjector.RunAtRateAsync(PacketsPerSecond, AttackDuration, number => sendPacket(injector, number));
        await load.StopAsync();
        var after = await Task.WhenAll(Cluster.Nodes.Select(node => node.Api.GetStatusAsync()));

        Output.WriteLine($"{achievedRate:0} packets/s; node 1 dropped {string.Join(", ", after[0].Dropped)}");
        HistoryAssert.NoViewChange(recorders);
        Assert.Equal((load.SentCount, 0, null), (load.DeliveredCount, load.RejectedCount, load.Error));
        HistoryAssert.InvariantsHold(recorders);
        Assert.True(
            TotalDropped(after) - TotalDropped(before) >= injector.SentDatagramCount * MinCountedPacketShare,
            $"{TotalDropped(after) - TotalDropped(before)} of {injector.SentDatagramCount} counted");
        Assert.All(
            reasons,
            reason => Assert.True(
                after.Sum(status => status.Dropped.GetValueOrDefault(reason))
                > before.Sum(status => status.Dropped.GetValueOrDefault(reason)), reason));
        for (var i = 0; i < Cluster.Nodes.Count; i++)
            Assert.InRange(
                Cluster.Nodes[i].Daemon.LogLines.Count - linesBefore[i], 0, (int)(LogLinesPerSecondMax * AttackDuration.TotalSeconds));
    }

    /// <summary>Captures the packets that the daemons exchange under load.</summary>
    private async Task<IReadOnlyList<CapturedDatagram>> RecordTrafficAsync()
    {
        await using var capture = await PacketCapture.StartAsync(Cluster.Network, link: 0, Path.Combine(Cluster.Folder, "capture"));
        await using (var load = new RingLoadGenerator(Node(1), perSecond: 300, sizeBytes: 300)) await Task.Delay(RecordingLength);
        var recording = PacketCapture.ParseDatagrams(await capture.StopAsync())
            .Where(datagram =>
                datagram.To.Port == Cluster.Options.Port && datagram.Payload.Length is > 0 and <= PacketInjector.PayloadBytesMax).ToArray();
        Assert.True(recording.Length > 500, $"only {recording.Length} datagrams recorded");
        return recording;
    }

    private static long TotalDropped(IEnumerable<GetStatusResponse> statuses) => statuses.Sum(status => status.Dropped.Values.Sum());

    private IPEndPoint EndpointOf(int host) => new(VirtualNetwork.Address(host), Cluster.Options.Port);
}
