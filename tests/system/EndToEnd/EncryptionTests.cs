using System.Net;
using System.Text;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests that cluster traffic reveals no names, payloads or keys to an observer without the cluster key.</summary>
public class EncryptionTests(ITestOutputHelper output) : ClusterTest(output)
{
    private const string ClusterMarker = "planted-cluster-name";
    private const string NodeMarker = "planted-node-name-";
    private const string PayloadMarker = "planted-payload";
    private const string ControlMarker = "planted-control";

    [RootFact("tcpdump")]
    public async Task Captured_traffic_from_handshake_to_shutdown_reveals_no_name_payload_or_key()
    {
        var plan = NamespaceClusterOptions.Wan with { ClusterName = ClusterMarker, NodeNamePrefix = NodeMarker, ExternalHostCount = 1 };
        Prepare(plan);
        await using var capture = await PacketCapture.StartAsync(Cluster.Network, link: 0, Path.Combine(Cluster.Folder, "capture"));
        foreach (var node in Cluster.Nodes) node.Start();
        await Cluster.WaitForViewAsync(NamespaceCluster.FormationTimeout);
        await Node(1).Api.SendAsync([.. Enumerable.Range(0, 500).Select(number => Encoding.ASCII.GetBytes($"{PayloadMarker} {number}"))]);
        Node(3).Daemon.Terminate();
        await Cluster.WaitForViewAsync(NamespaceCluster.FormationTimeout, NodesOf(1, 2));
        using var injector = new PacketInjector(Cluster.Network, VirtualNetwork.FirstExternalHost);
        injector.Send(
            new IPEndPoint(VirtualNetwork.Address(VirtualNetwork.FirstExternalHost), 1), new IPEndPoint(VirtualNetwork.Address(1), 1),
            Encoding.ASCII.GetBytes(ControlMarker));

        await Eventually.HoldsAsync("the control marker in the capture", TimeSpan.FromSeconds(5),
            () => Contains(File.ReadAllBytes(Path.Combine(Cluster.Folder, "capture")), Encoding.ASCII.GetBytes(ControlMarker)));
        var wire = await capture.StopAsync();

        Assert.True(PacketCapture.ParseDatagrams(wire).Count > 100);
        Assert.False(Contains(wire, Encoding.ASCII.GetBytes(ClusterMarker)), "the capture contains the cluster name");
        Assert.False(Contains(wire, Encoding.ASCII.GetBytes(NodeMarker)), "the capture contains a node name");
        Assert.False(Contains(wire, Encoding.ASCII.GetBytes(PayloadMarker)), "the capture contains a payload");
        Assert.False(Contains(wire, plan.ClusterKeyBytes), "the capture contains the key");
        Assert.False(
            Contains(wire, Encoding.ASCII.GetBytes(Convert.ToBase64String(plan.ClusterKeyBytes)[..40])),
            "the capture contains the key in base64");
        Assert.False(Contains(wire, plan.ClusterKeyBytes.AsSpan(0, 16)), "the capture contains half of the key");
    }

    private static bool Contains(ReadOnlySpan<byte> wire, ReadOnlySpan<byte> marker) => wire.IndexOf(marker) >= 0;
}
