using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the source address and the interface of a virtual IP while the host's own addresses come and go.</summary>
[Trait("Depth", "daemons")]
public sealed class HostAddressTests : IDisposable
{
    private const string VirtualIp = TwoHostNetwork.VirtualIPv4;
    private const string WaitingVirtualIp = "10.98.0.100/32";
    private const string RemoveOwn = "address delete 10.98.0.1/24 dev l0";
    private const string AddOwn = "address add 10.98.0.1/24 dev l0";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    private readonly TwoHostNetwork _network = new();

    public void Dispose() => _network.Dispose();

    [NetworkTheory]
    [InlineData(RemoveOwn, "")]
    [InlineData("-4 address flush dev l0", "")]
    [InlineData(RemoveOwn, """, "mac":"02:00:00:00:00:77", "mac_device":"vm.web" """)]
    public async Task Virtual_ip_is_no_source_while_the_hosts_address_is_absent_or_afterwards(string removal, string settings)
    {
        await using var keeper = await KeeperHarness.StartAsync(_network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartResourceAsync("web-ip", 1, $$"""{"address":"{{VirtualIp}}"{{settings}}}""", type: "ip");
        await daemon.WaitForRunningAsync(1);

        Ip(removal);
        await WaitAsync("no route through the virtual IP", () => _network.HasAddress(WaitingVirtualIp) && Ip("route").Length == 0);
        Ip(AddOwn);

        await WaitForOwnSourceAsync(VirtualIp);
        Assert.True(_network.IsReachable(VirtualIp));
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Stopped>());
    }

    [NetworkFact]
    public async Task Interface_that_is_cleared_without_a_carrier_stays_empty_until_the_hosts_address_is_back()
    {
        await using var keeper = await KeeperHarness.StartAsync(_network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartVirtualIpAsync(1, VirtualIp);
        await daemon.WaitForRunningAsync(1);
        var policy = new LeaseExpiryPolicy(LeaseExpiryAction.Silence, 8000, Guarded: false, []) { CarrierGraceMs = 600_000 };
        Assert.True(await daemon.Connection.SendAsync(new KeeperCommand.SetExpiryPolicy("web-ip", 1, policy), CancellationToken.None));
        await daemon.WaitForEventAsync<KeeperEvent.ExpiryPolicySet>();

        _network.UnplugKeeperHost();
        await WaitAsync("the loss of the carrier", () => keeper.Log.Contains("lost its carrier", StringComparison.Ordinal));
        Ip(RemoveOwn);
        await WaitAsync("an interface without addresses", () => Ip("-4 address show l0").Length == 0);
        _network.PlugKeeperHost();
        Ip(AddOwn);

        await WaitForOwnSourceAsync(VirtualIp);
        Assert.True(_network.IsReachable(VirtualIp));
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Stopped>());
    }

    [NetworkTheory]
    [InlineData(VirtualIp, "10.98.0.101/24")]
    [InlineData("192.0.2.10/32", "192.0.2.11/32")]
    [InlineData("192.0.2.10/24", "192.0.2.11/24")]
    public async Task Virtual_ips_step_behind_a_late_host_address_and_keep_their_routes(string first, string second)
    {
        Ip(RemoveOwn);
        await using var keeper = await KeeperHarness.StartAsync(_network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        foreach (var (address, hold) in new[] { (first, 1ul), (second, 2ul) })
        {
            await daemon.StartResourceAsync($"ip{hold}", hold, $$"""{"address":"{{address}}","interface":"l0"}""", type: "ip");
            await daemon.WaitForRunningAsync(hold);
        }

        Ip($"route add 198.51.100.0/24 dev l0 src {first.Split('/')[0]}");
        Ip(AddOwn);

        await WaitForOwnSourceAsync(first, second);
        Assert.NotEmpty(Ip("route show 198.51.100.0/24"));
    }

    [NetworkFact]
    public async Task Next_keeper_puts_an_inherited_primary_address_behind_the_hosts()
    {
        await using var keeper = await KeeperHarness.StartAsync(_network.KeeperNamespace);
        await using (var daemon = await keeper.ConnectDaemonAsync())
        {
            await daemon.StartVirtualIpAsync(1, VirtualIp);
            await daemon.WaitForRunningAsync(1);
        }

        await keeper.KillKeeperAsync();
        Ip(RemoveOwn);
        Ip(AddOwn);
        await keeper.StartKeeperAsync();

        await WaitForOwnSourceAsync(VirtualIp);
    }

    [NetworkFact]
    public async Task Virtual_ip_and_its_route_serve_alone_if_the_hosts_address_stays_away()
    {
        await using var keeper = await KeeperHarness.StartAsync(_network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartVirtualIpAsync(1, VirtualIp);
        await daemon.WaitForRunningAsync(1);
        await daemon.StartResourceAsync("route", 2, """{"to":"198.51.100.0/24","via":"10.98.0.2","table":254}""", type: "route");
        await daemon.WaitForRunningAsync(2);

        Ip("-4 address flush dev l0");

        await WaitAsync("the restored route", () => Ip("route show 198.51.100.0/24").Length > 0);
        Assert.True(_network.IsReachable(VirtualIp));
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Stopped>());
    }

    [NetworkTheory]
    [InlineData(VirtualIp, RemoveOwn, "on l0 any more")]
    [InlineData(VirtualIp, "link set l0 down", "l0 has no carrier")]
    [InlineData(TwoHostNetwork.VirtualIPv6, "link set l0 down", "l0 has no carrier")]
    [InlineData("192.0.2.10/32", RemoveOwn, "on l0 any more")]
    public async Task Virtual_ip_does_not_follow_the_default_route_to_another_network(string address, string loss, string reason)
    {
        AddManagementNetwork();
        Ip("route add 192.0.2.0/24 via 10.98.0.2");
        await using var keeper = await KeeperHarness.StartAsync(_network.KeeperNamespace);
        await using (var first = await keeper.ConnectDaemonAsync()) await RunOnceAsync(first, address);
        await WaitAsync("the recorded interface", () => File.Exists(Path.Join(keeper.Directory, "interfaces")));

        await keeper.KillKeeperAsync();
        Ip(loss);
        await keeper.StartKeeperAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartVirtualIpAsync(2, address);

        Assert.Contains(reason, (await daemon.WaitForStoppedAsync(2)).Reason, StringComparison.Ordinal);
    }

    [NetworkFact]
    public async Task Virtual_ip_follows_its_subnet_to_another_interface()
    {
        AddManagementNetwork();
        await using var keeper = await KeeperHarness.StartAsync(_network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await RunOnceAsync(daemon, VirtualIp);

        Ip(RemoveOwn);
        Ip("address add 10.98.0.7/24 dev m0");
        await daemon.StartVirtualIpAsync(2, VirtualIp);
        await daemon.WaitForRunningAsync(2);

        Assert.Contains(VirtualIp, Ip("address show m0"), StringComparison.Ordinal);
    }

    [NetworkTheory]
    [InlineData("l0:1", "l0:1")]
    [InlineData("a-very-long-one", "l0:a-very-long-")]
    public async Task Virtual_ip_keeps_its_label_while_the_hosts_address_goes_and_returns(string label, string expected)
    {
        await using var keeper = await KeeperHarness.StartAsync(_network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartResourceAsync("web-ip", 1, $$"""{"address":"{{VirtualIp}}","label":"{{label}}"}""", type: "ip");
        await daemon.WaitForRunningAsync(1);
        Assert.Contains(VirtualIp, Ip($"address show label {expected}"), StringComparison.Ordinal);

        Ip(RemoveOwn);
        await WaitAsync("the virtual IP to wait", () => _network.HasAddress(WaitingVirtualIp));
        Ip(AddOwn);
        await WaitForOwnSourceAsync(VirtualIp);

        Assert.Contains(VirtualIp, Ip($"address show label {expected}"), StringComparison.Ordinal);
        await daemon.StopResourceAsync("web-ip", 1);
        await daemon.WaitForStoppedAsync(1);
        Assert.False(_network.HasAddress(VirtualIp));
    }

    private static async Task RunOnceAsync(FakeDaemonConnection daemon, string address)
    {
        await daemon.StartVirtualIpAsync(1, address);
        await daemon.WaitForRunningAsync(1);
        await daemon.StopResourceAsync("web-ip", 1);
        await daemon.WaitForStoppedAsync(1);
    }

    private void AddManagementNetwork()
    {
        _network.AddInterface("m0");
        Ip("address add 10.99.0.1/24 dev m0");
        Ip("address add fd99::1/64 dev m0 nodad");
        Ip("route add default via 10.99.0.254");
        Ip("route add default via fd99::fe");
    }

    /// <summary>Multicast, such as VRRP, takes the first address of the interface, whatever its subnet.</summary>
    private Task WaitForOwnSourceAsync(params string[] virtualIps) => WaitAsync("the host's own source address", () =>
        virtualIps.All(_network.HasAddress) && !_network.HasAddress(WaitingVirtualIp)
        && Ip("route get 10.98.0.2").Contains("src 10.98.0.1 ", StringComparison.Ordinal)
        && Ip("route get 224.0.0.18 oif l0").Contains("src 10.98.0.1 ", StringComparison.Ordinal));

    private Task WaitAsync(string what, Func<bool> condition) =>
        Eventually.HoldsAsync(what, WaitTimeout, condition, () => Ip("address") + Ip("route"));

    private string Ip(string command) => _network.RunIpCommand(1, command.Split(' ')).Trim();
}
