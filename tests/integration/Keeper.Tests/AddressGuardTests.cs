using Membership.Keeper.Addresses;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the nftables guard, which blocks virtual IPs at lease expiry, on a host where other programs also use nftables.</summary>
[Trait("Depth", "daemons")]
public class AddressGuardTests
{
    private const string FirstAddress = TwoHostNetwork.VirtualIPv4;
    private const string SecondAddress = "10.98.0.101/24";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [NetworkFact]
    public async Task Many_virtual_ips_share_one_nftables_guard()
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        ulong[] holds = [.. Enumerable.Range(100, 50).Select(static number => (ulong)number)];

        foreach (var hold in holds)
            await daemon.StartResourceAsync($"ip{hold}", hold, $$"""{"address":"10.98.0.{{hold}}/24"}""", type: "ip");
        foreach (var hold in holds) await daemon.WaitForRunningAsync(hold);
        var (tables, rules) = (ListGuardTables(network), network.RunProgramOnKeeperHost("nft", "list", "ruleset"));
        foreach (var hold in holds) await daemon.StopResourceAsync($"ip{hold}", hold);
        foreach (var hold in holds) await daemon.WaitForStoppedAsync(hold);

        Assert.Equal(["arp", "ip"], tables.Select(static table => table.Split(' ')[1]).Order());
        Assert.All(holds, hold => Assert.Contains($"10.98.0.{hold}", rules, StringComparison.Ordinal));
        Assert.Empty(ListGuardTables(network));
    }

    [NetworkFact]
    public async Task After_loading_a_stale_ruleset_all_virtual_ips_are_guarded_and_reachable()
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartVirtualIpAsync(1, FirstAddress);
        await daemon.WaitForRunningAsync(1);
        var file = Path.Combine(keeper.Directory, "saved.nft");
        // 10.98.0.101.
        await File.WriteAllTextAsync(
            file, $"flush ruleset\n{network.RunProgramOnKeeperHost("nft", "list", "ruleset")}\n{FormatFirstReleaseTable("0a620065")}");
        await daemon.StartResourceAsync("second", 2, $$"""{"address":"{{SecondAddress}}"}""", type: "ip");
        await daemon.WaitForRunningAsync(2);

        network.RunProgramOnKeeperHost("nft", "-f", file);

        await Eventually.HoldsAsync("one guard for both addresses", WaitTimeout, () =>
            network.RunProgramOnKeeperHost("nft", "list", "ruleset").Contains("10.98.0.100, 10.98.0.101", StringComparison.Ordinal));
        await Eventually.HoldsAsync(
            "both addresses respond", WaitTimeout, () => network.IsReachable(FirstAddress) && network.IsReachable(SecondAddress));
        Assert.Equal(2, ListGuardTables(network).Count);
    }

    [NetworkFact]
    public async Task Restarted_keeper_adopts_virtual_ips_and_replaces_their_first_release_guards()
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using (var daemon = await keeper.ConnectDaemonAsync())
        {
            await daemon.StartVirtualIpAsync(1, FirstAddress);
            await daemon.WaitForRunningAsync(1);
        }

        await keeper.KillKeeperAsync();
        network.RunProgramOnKeeperHost("nft", $"flush ruleset; {FormatFirstReleaseTable("0a620064")}");
        Assert.False(network.IsReachable(FirstAddress));
        await keeper.StartKeeperAsync();

        Assert.True(network.IsReachable(FirstAddress));
        Assert.Equal(2, ListGuardTables(network).Count);
    }

    [NetworkFact]
    public async Task Two_keepers_on_one_host_do_not_touch_each_others_nftables_guards()
    {
        using var network = new TwoHostNetwork();
        await using var first = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await first.ConnectDaemonAsync();
        await daemon.StartVirtualIpAsync(1, FirstAddress);
        await daemon.WaitForRunningAsync(1);

        await using (var second = await KeeperHarness.StartAsync(network.KeeperNamespace))
        {
            await using var other = await second.ConnectDaemonAsync();
            await other.StartVirtualIpAsync(1, SecondAddress);
            await other.WaitForRunningAsync(1);
            Assert.Equal(4, ListGuardTables(network).Count);
            await other.StopResourceAsync("web-ip", 1);
            await other.WaitForStoppedAsync(1);
        }

        Assert.Equal(2, ListGuardTables(network).Count);
        Assert.DoesNotContain("had been removed", first.Log, StringComparison.Ordinal);
    }

    [NetworkFact]
    public async Task Virtual_ip_is_not_added_if_nftables_rejects_its_guard()
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        using var owner = network.CreateOwnedNftablesTable(
            new GuardTableNames(FileCalls.GetDirectoryId(keeper.Directory)).GetName(keeper.Lease.ExpiryCount));

        await daemon.StartVirtualIpAsync(1, FirstAddress);

        Assert.Contains("nftables rejected the lease guard", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.False(network.HasAddress(FirstAddress));
    }

    private static List<string> ListGuardTables(TwoHostNetwork network) =>
    [
        .. network.RunProgramOnKeeperHost("nft", "list", "tables")
            .Split('\n')
            .Where(static line => line.Contains("membership_", StringComparison.Ordinal)),
    ];

    /// <summary>Returns the nftables table that the first release created for an address, in its state after lease expiry.</summary>
    private static string FormatFirstReleaseTable(string address) => $$"""
        table ip membership_{{address}} {
            set lease { type ether_type; flags timeout; }
            chain in { type filter hook prerouting priority -300; ip daddr 0x{{address}} meta protocol != @lease drop; }
            chain out { type filter hook output priority -300; ip saddr 0x{{address}} meta protocol != @lease drop; }
        }
        """;
}
