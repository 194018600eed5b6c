using Membership.Keeper.Addresses;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the nftables guard, which blocks virtual IPs at lease expiry, on a host where other programs also use nftables.</summary>
public class GuardTests
{
    private const string Old = TwoHosts.Old;
    private const string Second = "10.98.0.101/24";

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    [NetworkFact]
    public async Task Many_addresses_have_one_guard()
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();
        ulong[] holds = [.. Enumerable.Range(100, 50).Select(static number => (ulong)number)];

        foreach (var hold in holds) await daemon.StartAsync($"ip{hold}", hold, $$"""{"address":"10.98.0.{{hold}}/24"}""", type: "ip");
        foreach (var hold in holds) await daemon.RunsAsync(hold);
        var (tables, rules) = (Tables(network), network.Run("nft", "list", "ruleset"));
        foreach (var hold in holds) await daemon.StopAsync($"ip{hold}", hold);
        foreach (var hold in holds) await daemon.StoppedAsync(hold);

        Assert.Equal(["arp", "ip"], tables.Select(static table => table.Split(' ')[1]).Order());
        Assert.All(holds, hold => Assert.Contains($"10.98.0.{hold}", rules, StringComparison.Ordinal));
        Assert.Empty(Tables(network));
    }

    [NetworkFact]
    public async Task Rules_that_somebody_loads_from_a_file_take_no_address_out_of_the_guard_and_silence_none()
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartAddressAsync(1, Old);
        await daemon.RunsAsync(1);
        var file = Path.Combine(keeper.Directory, "saved.nft");
        await File.WriteAllTextAsync(file, $"flush ruleset\n{network.Run("nft", "list", "ruleset")}\n{OfFirstRelease("0a620065")}");   // 10.98.0.101
        await daemon.StartAsync("second", 2, $$"""{"address":"{{Second}}"}""", type: "ip");
        await daemon.RunsAsync(2);

        network.Run("nft", "-f", file);

        await Eventually.HoldsAsync("one guard for both addresses", Deadline, () => network.Run("nft", "list", "ruleset").Contains("10.98.0.100, 10.98.0.101", StringComparison.Ordinal));
        await Eventually.HoldsAsync("both addresses respond", Deadline, () => network.Answers(Old) && network.Answers(Second));
        Assert.Equal(2, Tables(network).Count);
    }

    [NetworkFact]
    public async Task The_next_keeper_goes_on_with_addresses_that_had_guards_of_the_first_release()
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using (var daemon = await keeper.GreetAsync())
        {
            await daemon.StartAddressAsync(1, Old);
            await daemon.RunsAsync(1);
        }

        await keeper.KillKeeperAsync();
        network.Run("nft", $"flush ruleset; {OfFirstRelease("0a620064")}");
        Assert.False(network.Answers(Old));
        await keeper.StartKeeperAsync();

        Assert.True(network.Answers(Old));
        Assert.Equal(2, Tables(network).Count);
    }

    [NetworkFact]
    public async Task Keepers_of_two_directories_leave_each_others_guards_alone()
    {
        using var network = new TwoHosts();
        await using var first = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await first.GreetAsync();
        await daemon.StartAddressAsync(1, Old);
        await daemon.RunsAsync(1);

        await using (var second = await KeeperRun.StartAsync(network.Keeper))
        {
            await using var other = await second.GreetAsync();
            await other.StartAddressAsync(1, Second);
            await other.RunsAsync(1);
            Assert.Equal(4, Tables(network).Count);
            await other.StopAsync("web-ip", 1);
            await other.StoppedAsync(1);
        }

        Assert.Equal(2, Tables(network).Count);
        Assert.DoesNotContain("had been removed", first.Log, StringComparison.Ordinal);
    }

    [NetworkFact]
    public async Task An_address_that_the_kernel_does_not_guard_is_not_taken()
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();
        using var owner = network.OwnTable(new GuardNames(FileCalls.GetDirectoryId(keeper.Directory)).GetName(keeper.Lease.ExpiryCount));

        await daemon.StartAddressAsync(1, Old);

        Assert.Contains("nftables rejected the lease guard", (await daemon.StoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.False(network.Has(Old));
    }

    private static List<string> Tables(TwoHosts network) => [.. network.Run("nft", "list", "tables").Split('\n').Where(static line => line.Contains("membership_", StringComparison.Ordinal))];

    /// <summary>Returns the nftables table that the first release created for an address, in its state after lease expiry.</summary>
    private static string OfFirstRelease(string address) => $$"""
        table ip membership_{{address}} {
            set lease { type ether_type; flags timeout; }
            chain in { type filter hook prerouting priority -300; ip daddr 0x{{address}} meta protocol != @lease drop; }
            chain out { type filter hook output priority -300; ip saddr 0x{{address}} meta protocol != @lease drop; }
        }
        """;
}
