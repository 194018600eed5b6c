using Membership.Namespaces;
using Membership.V1;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Routers;

/// <summary>Runs docs/recipes/gateways.md with a client that never updates its ARP entry.</summary>
[Trait("Depth", "system")]
public sealed class GatewayTests(ITestOutputHelper output) : RouterTest(output)
{
    private const string Remote = "192.0.2.1", OwnRoutes = "ip route show table all proto 109";

    [RootFact]
    public async Task Gateway_moves_with_its_MAC_address_and_route_and_a_frozen_node_passes_no_frame()
    {
        var move = await StartGatewayAsync();
        using var forwarded = new Pinger(Cluster.Network, Client, Remote);
        using var linkLocal = new Pinger(Cluster.Network, Client, "fe80::1");
        await Task.WhenAll(forwarded.WaitForRepliesAsync(), linkLocal.WaitForRepliesAsync());

        RunMbr(move);
        await Task.WhenAll(forwarded.WaitForRepliesAsync(), linkLocal.WaitForRepliesAsync());
        Assert.Equal("0\n0",
            Run(1, $"ip link show type macvlan; {OwnRoutes}; cd /proc/sys/net/ipv4/conf/l0; cat arp_ignore arp_announce").Trim());

        SignalNode(2, LinuxSystemCalls.SignalStop);
        await WaitForStateAsync("uplink", ResourceState.Running, owner => owner == 1);
        var start = await forwarded.WaitForRepliesAsync();
        // A frame from the frozen node's device would move the MAC address back in the switch.
        Run(2, "ip route add 10.98.0.201 dev vm.gw src 10.98.0.2; ip neighbour replace 10.98.0.201 dev vm.gw lladdr ff:ff:ff:ff:ff:ff; "
            + "bash -c 'echo >/dev/udp/10.98.0.201/9' || true");
        await forwarded.WaitForRepliesAsync();
        // A switch that floods also delivers the client's packets to the frozen node.
        ExternalCommand.Run("ip", "netns", "exec", Cluster.Network.BridgeNamespace, "sh", "-ec",
            "for bridge in /sys/class/net/*/bridge; do echo 0 >$bridge/ageing_time; echo 1 >$bridge/flush; done");
        var end = await forwarded.WaitForRepliesAsync();
        Assert.Equal((0, 0), (forwarded.CountLost(start, end), forwarded.CountDuplicated(start, end)));

        SignalNode(2, LinuxSystemCalls.SignalContinue);
        await Eventually.HoldsAsync("a clean node", WaitTimeout, () => Run(2, $"ip link show type macvlan; {OwnRoutes}").Trim() == "");
    }

    [RootFact]
    public async Task Gateway_survives_a_keeper_restart_a_reloaded_rule_set_changed_sysctls_and_a_deleted_route()
    {
        await StartGatewayAsync();
        var before = await WaitForStateAsync("gw", ResourceState.Running);
        using var pinger = new Pinger(Cluster.Network, Client, Remote);

        LinuxSystemCalls.Signal(FindProcessId(1, "membership-keeper"), LinuxSystemCalls.SignalKill);
        Run(1, "ip route delete default");
        await pinger.WaitForRepliesAsync();
        Run(1, "{ echo flush ruleset; nft list ruleset; } | nft -f -");
        await pinger.WaitForRepliesAsync();
        Run(1, "cd /proc/sys/net/ipv4/conf; echo 1 >vm.gw/rp_filter; echo 0 >l0/arp_ignore");
        await Eventually.HoldsAsync(
            "restored sysctls", WaitTimeout, () =>
                Run(1, "cd /proc/sys/net/ipv4/conf; cat vm.gw/rp_filter l0/arp_ignore").Trim() == "2\n1");

        Assert.Equal(before.Hold, (await WaitForStateAsync("gw", ResourceState.Running)).Hold);
        Assert.DoesNotContain("uses nftables transactions", Cluster.FormatAllLogs(), StringComparison.Ordinal);
        await ActAsync(ResourceAction.Stop);
        await WaitForStateAsync("gw", ResourceState.Stopped);
        await pinger.WaitForSilenceAsync();
        Assert.Equal("0",
            Run(1, $"ip link show type macvlan; {OwnRoutes}; nft list tables netdev; sysctl -n net.ipv4.conf.l0.arp_ignore").Trim());
    }

    /// <summary>Returns the page's command for a move.</summary>
    private async Task<string> StartGatewayAsync()
    {
        var blocks = ReadCodeBlocks("recipes/gateways.md");
        PrepareNetwork(blocks[1], nodes: 2, quorum: "{ mode: two-node }");
        foreach (var node in Cluster.Nodes) Run(node.Id, $"{blocks[0]}; sysctl -w net.ipv4.conf.all.rp_filter=1");
        Run(Foreign, $"ip link set l0 down; ip address add {Remote} dev lo; ip route add default via 10.98.1.100");
        await StartNodesAsync();
        await WaitForStateAsync("uplink", ResourceState.Running, owner => owner == 1);
        var mac = Run(1, "cat /sys/class/net/vm.gw/address").Trim();
        Run(Client, $"ip link set l1 down; ip neighbour replace {Address} dev l0 lladdr {mac}; ip route add default via {Address}");
        return blocks[2];
    }
}
