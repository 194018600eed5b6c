using System.Net;
using System.Net.Sockets;
using Membership.Corosync.Cluster;
using Membership.Corosync.Ipc;
using Membership.Linux;
using Membership.V1;

namespace Membership.Corosync.Cfg;

/// <summary>Builds libcfg's responses about the addresses and links of nodes.</summary>
internal sealed class LinkReports(ClusterMonitor cluster)
{
    public const int RingStatusResponse = 0, AddressesResponse = 11, NodeStatusResponse = 16;

    private const int AddressBytes = 16, LinksMax = 8, HostBytes = 256;
    private const int InterfacesMax = 16, InterfaceNameBytes = 128, InterfaceStatusBytes = 512;
    private const uint NodeStatusVersion = 1;

    private IReadOnlyList<string> OwnAddresses => FindAddresses(cluster.Settings.Node);

    /// <summary>Returns only the first address. dlm passes all to the kernel, which refuses TCP if it gets more than one.</summary>
    public async Task<IpcMessage> GetAddressesAsync(uint node)
    {
        await cluster.RefreshAsync();   // A node with a host name may have just joined from a new address.
        if ((node == 0 ? OwnAddresses : FindAddresses(node)) is not [var first, ..] || !IPAddress.TryParse(first, out var address))
            return new IpcMessage(AddressesResponse, CsError.NotExist).Zeros(8);
        return new IpcMessage(AddressesResponse).Packed(address.AddressFamily == AddressFamily.InterNetwork ? Libc.AfInet : Libc.AfInet6)
            .Packed(1).Bytes(address.GetAddressBytes(), AddressBytes);
    }

    public async Task<IpcMessage> GetNodeStatusAsync(uint node, uint version)
    {
        if ((await ReadNodesAsync()).FirstOrDefault(each => each.Node == node) is not { } status)
            return new IpcMessage(NodeStatusResponse, CsError.FailedOperation);
        if (version != NodeStatusVersion) return new IpcMessage(NodeStatusResponse, CsError.NotSupported);
        var addresses = FindAddresses(node);
        var response = new IpcMessage(NodeStatusResponse).Packed(version).Packed(node)
            .Packed(status.State != NodeState.Unreachable).Align();
        for (var index = 0; index < LinksMax; index++)
        {
            var (link, isEnabled) = (status.Links.ElementAtOrDefault(index), index < addresses.Count);
            var isConnected = isEnabled && (node == cluster.Settings.Node || link?.State == LinkState.Up);
            response.Packed(isEnabled).Packed(isConnected).Zeros(2).Packed(link?.DatagramBytes ?? 0)
                .Text(OwnAddresses.ElementAtOrDefault(index) ?? "", HostBytes).Text(isEnabled ? addresses[index] : "", HostBytes);
        }

        return response;
    }

    /// <summary>The status of a link has one character for each node: n for this node, 3 if connected, and 1 otherwise.</summary>
    public async Task<IpcMessage> GetRingStatusAsync()
    {
        var nodes = await ReadNodesAsync();
        var response = new IpcMessage(RingStatusResponse).Field(OwnAddresses.Count).Align();
        foreach (var (link, address) in OwnAddresses.Index()) response.Text($"{link} {address}", InterfaceNameBytes);
        response.Zeros((InterfacesMax - OwnAddresses.Count) * InterfaceNameBytes);
        for (var link = 0; link < OwnAddresses.Count; link++)
            response.Text(string.Concat(nodes.Select(node => Describe(node, link))), InterfaceStatusBytes);
        return response;

        char Describe(NodeStatus node, int link) =>
            node.Node == cluster.Settings.Node ? 'n' : node.Links.ElementAtOrDefault(link)?.State == LinkState.Up ? '3' : '1';
    }

    private async Task<IReadOnlyList<NodeStatus>> ReadNodesAsync() =>
        [.. (await cluster.Daemon.Status.GetStatusAsync(new GetStatusRequest())).Nodes.OrderBy(static node => node.Node)];

    private IReadOnlyList<string> FindAddresses(uint node) =>
        [.. cluster.Settings.Nodes.Where(each => each.Node == node).SelectMany(static each => each.Addresses)];
}
