using System.Net;
using System.Net.Sockets;
using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests virtual IPs (resource type <c>ip</c>) as seen from another host on the same link.</summary>
[Trait("Depth", "daemons")]
public class VirtualIpTests
{
    private const string IPv4 = TwoHostNetwork.VirtualIPv4;
    private const string IPv6 = TwoHostNetwork.VirtualIPv6;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [NetworkTheory]
    [InlineData(IPv4)]
    [InlineData(IPv6)]
    public async Task Virtual_ip_responds_after_start_and_no_longer_after_stop(string address)
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartVirtualIpAsync(1, address);
        await daemon.WaitForRunningAsync(1);
        await Eventually.HoldsAsync("the virtual IP respond", WaitTimeout, () => network.IsReachable(address));
        await daemon.StopResourceAsync("web-ip", 1);
        await daemon.WaitForStoppedAsync(1);

        Assert.False(network.IsReachable(address));
        Assert.DoesNotContain("membership_", network.RunProgramOnKeeperHost("nft", "list", "ruleset"), StringComparison.Ordinal);
    }

    [NetworkTheory]
    [InlineData(IPv4, false)]
    [InlineData(IPv4, true)]
    [InlineData(IPv6, true)]
    public async Task Stop_resets_the_connections_to_the_virtual_ip_and_no_others(string address, bool isDualStack)
    {
        const int Port = 5432;
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartVirtualIpAsync(1, address);
        await daemon.WaitForRunningAsync(1);
        using var server = network.CreateOnKeeperHost(() => isDualStack ? TcpListener.Create(Port) : new TcpListener(IPAddress.Any, Port));
        server.Start();
        using var client = network.ConnectFromNeighbour(IPAddress.Parse(address.Split('/')[0]), Port);
        using var accepted = await server.AcceptSocketAsync();
        using var other = network.ConnectFromNeighbour(IPAddress.Parse("10.98.0.1"), Port);
        using var otherAccepted = await server.AcceptSocketAsync();

        await daemon.StopResourceAsync("web-ip", 1);
        await daemon.WaitForStoppedAsync(1);

        var error = await Assert.ThrowsAsync<SocketException>(() => client.ReceiveAsync(new byte[1]).WaitAsync(WaitTimeout));
        Assert.Equal(SocketError.ConnectionReset, error.SocketErrorCode);
        await otherAccepted.SendAsync(new byte[1]);
        Assert.Equal(1, await other.ReceiveAsync(new byte[1]).WaitAsync(WaitTimeout));
        await Eventually.HoldsAsync(
            "no table is left", WaitTimeout,
            () => !network.RunProgramOnKeeperHost("nft", "list", "tables").Contains("membership_", StringComparison.Ordinal));
    }

    [NetworkTheory]
    [InlineData(IPv4)]
    public async Task Virtual_ip_is_released_when_its_interface_loses_carrier(string address)
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartVirtualIpAsync(1, address);
        await daemon.WaitForRunningAsync(1);

        network.UnplugKeeperHost();
        var stopped = await daemon.WaitForStoppedAsync(1);
        await daemon.StartVirtualIpAsync(2, address);
        var refused = await daemon.WaitForStoppedAsync(2);

        Assert.True(stopped.Failed);
        Assert.Contains("lost its carrier", stopped.Reason, StringComparison.Ordinal);
        Assert.Contains("no carrier", refused.Reason, StringComparison.Ordinal);
        Assert.DoesNotContain(address, network.RunIpCommand(1, "address"), StringComparison.Ordinal);
    }

    [NetworkTheory]
    [InlineData(IPv4)]
    [InlineData(IPv6)]
    public async Task Starting_a_virtual_ip_updates_stale_neighbour_cache_entries(string address)
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var bareAddress = address.Split('/')[0];
        var macAddress = network.GetMacAddress(1);
        network.RunIpCommand(2, "neighbour", "replace", bareAddress, "lladdr", "02:00:00:00:00:99", "dev", "l0", "nud", "stale");

        await daemon.StartVirtualIpAsync(1, address);

        string ShowNeighbourEntry() => network.RunIpCommand(2, "neighbour", "show", bareAddress);
        await Eventually.HoldsAsync(
            "the neighbour learn the new MAC address", WaitTimeout,
            () => ShowNeighbourEntry().Contains(macAddress, StringComparison.Ordinal), ShowNeighbourEntry);
    }

    [NetworkTheory]
    [InlineData(IPv4)]
    [InlineData(IPv6)]
    public async Task Flushed_nftables_guard_is_restored_without_stopping_the_virtual_ip(string address)
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartVirtualIpAsync(1, address);
        await daemon.WaitForRunningAsync(1);

        network.RunProgramOnKeeperHost("nft", "flush", "ruleset");
        await Eventually.HoldsAsync("the nftables guard be restored", WaitTimeout, () =>
            network.RunProgramOnKeeperHost("nft", "list", "ruleset").Contains("expires", StringComparison.Ordinal));
        await Eventually.HoldsAsync("the virtual IP respond", WaitTimeout, () => network.IsReachable(address));

        await keeper.WaitForLogAsync("flush ruleset");
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Stopped>());
    }

    [NetworkTheory]
    [InlineData(IPv4)]
    [InlineData(IPv6)]
    public async Task Externally_removed_virtual_ip_is_restored_without_a_failure(string address)
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartVirtualIpAsync(1, address);
        await daemon.WaitForRunningAsync(1);

        network.RunIpCommand(1, "address", "delete", address, "dev", "l0");

        await Eventually.HoldsAsync("the virtual IP respond again", WaitTimeout, () => network.IsReachable(address));
        await keeper.WaitForLogAsync("after another program removed it from l0");
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Stopped>());
        await daemon.StopResourceAsync("web-ip", 1);
        await daemon.WaitForStoppedAsync(1);
        Assert.False(network.HasAddress(address));
    }

    [NetworkFact]
    public async Task Stopping_a_virtual_ip_keeps_the_other_virtual_ips_in_its_subnet()
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        string[] addresses = ["192.0.2.10/24", "192.0.2.11/24"];   // the host has no address of its own in this subnet
        foreach (var (address, hold) in addresses.Zip(new ulong[] { 1, 2 }))
        {
            await daemon.StartResourceAsync($"ip{hold}", hold, $$"""{"address":"{{address}}","interface":"l0"}""", type: "ip");
            await daemon.WaitForRunningAsync(hold);
        }

        await daemon.StopResourceAsync("ip1", 1);
        await daemon.WaitForStoppedAsync(1);

        Assert.True(network.HasAddress(addresses[1]));
        Assert.DoesNotContain("another program removed it", keeper.Log, StringComparison.Ordinal);
    }

    [NetworkFact]
    public async Task Virtual_ipv6_address_is_not_chosen_as_the_source_of_outgoing_traffic()
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using (var daemon = await keeper.ConnectDaemonAsync())
        {
            await daemon.StartVirtualIpAsync(1, IPv6);
            await daemon.WaitForRunningAsync(1);
        }

        string Route() => network.RunIpCommand(1, "-6", "route", "get", "fd98::2");
        Assert.Contains("src fd98::1 ", Route(), StringComparison.Ordinal);
        await keeper.KillKeeperAsync();
        // An earlier version added the address with these lifetimes.
        network.RunIpCommand(1, "address", "change", IPv6, "dev", "l0", "preferred_lft", "forever", "valid_lft", "forever");
        Assert.Contains("src fd98::100 ", Route(), StringComparison.Ordinal);
        await keeper.StartKeeperAsync();
        await Eventually.HoldsAsync(
            "the route use the host's own source address", WaitTimeout, () => Route().Contains("src fd98::1 ", StringComparison.Ordinal),
            Route);
    }

    [NetworkFact]
    public async Task Virtual_ip_can_start_once_a_missing_interface_is_created_or_recreated()
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        const string Address = "192.0.2.10/24";
        void CreateInterface() => network.RunIpCommand(1, "link", "add", "link", "l0", "name", "l0.5", "up", "type", "macvlan");

        await daemon.StartVirtualIpAsync(1, Address, "l0.5");
        Assert.Contains("network interface l0.5 not found", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        CreateInterface();
        await daemon.WaitForEventAsync<KeeperEvent.PrerequisitesRestored>(static keeperEvent => keeperEvent.StartNumber == 1);
        await daemon.StartVirtualIpAsync(2, Address, "l0.5");
        await daemon.WaitForRunningAsync(2);
        network.RunIpCommand(1, "link", "delete", "l0.5");
        Assert.True((await daemon.WaitForStoppedAsync(2)).Failed);
        CreateInterface();
        await daemon.WaitForEventAsync<KeeperEvent.PrerequisitesRestored>(static keeperEvent => keeperEvent.StartNumber == 2);
        await daemon.StartVirtualIpAsync(3, Address, "l0.5");
        await daemon.WaitForRunningAsync(3);

        Assert.True(network.HasAddress(Address));
    }

    [NetworkTheory]
    [InlineData(IPv4)]
    public async Task Restarted_keeper_adopts_a_running_virtual_ip(string address)
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using (var daemon = await keeper.ConnectDaemonAsync())
        {
            await daemon.StartVirtualIpAsync(1, address);
            await daemon.WaitForRunningAsync(1);
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var nextDaemon = await keeper.ConnectDaemonAsync();

        Assert.Equal(RunState.Running, Assert.Single((await nextDaemon.WaitForEventAsync<KeeperEvent.Inventory>()).Resources).State);
        Assert.True(network.IsReachable(address));
        await nextDaemon.StopResourceAsync("web-ip", 1);
        await nextDaemon.WaitForStoppedAsync(1);
        Assert.False(network.IsReachable(address));
    }

    [NetworkTheory]
    [InlineData("10.98.0.1/24", "already")]
    [InlineData("10.98.0.100/33", "is not a valid IP address")]
    [InlineData("192.0.2.1/24", "no route")]
    [InlineData("192.0.2.1", "no route")]
    public async Task Duplicate_invalid_or_unroutable_virtual_ip_is_rejected(string address, string reason)
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartVirtualIpAsync(1, address);

        Assert.Contains(reason, (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.Contains("10.98.0.1/24", network.RunIpCommand(1, "address"), StringComparison.Ordinal);
    }
}
