using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests virtual IPs (resource type <c>ip</c>) as seen from another host on the same link.</summary>
public class AddressTests
{
    private const string Old = TwoHosts.Old;
    private const string New = TwoHosts.New;

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    [NetworkTheory]
    [InlineData(Old)]
    [InlineData(New)]
    public async Task An_address_answers_from_its_start_to_its_stop(string address)
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();

        await daemon.StartAddressAsync(1, address);
        await daemon.RunsAsync(1);
        await Eventually.HoldsAsync("the virtual IP respond", Deadline, () => network.Answers(address));
        await daemon.StopAsync("web-ip", 1);
        await daemon.StoppedAsync(1);

        Assert.False(network.Answers(address));
        Assert.DoesNotContain("membership_", network.Run("nft", "list", "ruleset"), StringComparison.Ordinal);
    }

    [NetworkTheory]
    [InlineData(Old)]
    [InlineData(New)]
    public async Task An_address_falls_silent_with_the_lease_although_the_keeper_is_frozen(string address)
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartAddressAsync(1, address);
        await daemon.RunsAsync(1);
        await Eventually.HoldsAsync("the virtual IP respond", Deadline, () => network.Answers(address));

        // Freeze the keeper only after it has passed the shorter lease to the kernel.
        keeper.Grant(TimeSpan.FromSeconds(3));
        await Eventually.HoldsAsync("the nftables guard be renewed", Deadline, () => !network.Run("nft", "list", "ruleset").Contains("expires 5", StringComparison.Ordinal));
        Native.Signal(keeper.Id, Native.SignalStop);
        try
        {
            await Eventually.HoldsAsync("the lease expire", Deadline, () => LeasePage.Now > keeper.Lease.Read());
            await Eventually.HoldsAsync("the virtual IP stop responding", TimeSpan.FromSeconds(1), () => !network.Answers(address));
            Assert.Contains(address, network.Ip(1, "address"), StringComparison.Ordinal);
        }
        finally
        {
            Native.Signal(keeper.Id, Native.SignalContinue);
        }

        Assert.True((await daemon.StoppedAsync(1)).LeaseEnded);
        Assert.DoesNotContain(address, network.Ip(1, "address"), StringComparison.Ordinal);
    }

    [NetworkTheory]
    [InlineData(Old)]
    public async Task An_address_is_given_back_when_the_cable_is_pulled(string address)
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartAddressAsync(1, address);
        await daemon.RunsAsync(1);

        network.PullCable();
        var stopped = await daemon.StoppedAsync(1);
        await daemon.StartAddressAsync(2, address);
        var refused = await daemon.StoppedAsync(2);

        Assert.True(stopped.Failed);
        Assert.Contains("lost its carrier", stopped.Reason, StringComparison.Ordinal);
        Assert.Contains("no carrier", refused.Reason, StringComparison.Ordinal);
        Assert.DoesNotContain(address, network.Ip(1, "address"), StringComparison.Ordinal);
    }

    [NetworkTheory]
    [InlineData(Old)]
    [InlineData(New)]
    public async Task Neighbours_that_knew_another_owner_learn_of_the_new_one(string address)
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();
        var plain = address.Split('/')[0];
        var hardware = network.Hardware(1);
        network.Ip(2, "neighbour", "replace", plain, "lladdr", "02:00:00:00:00:99", "dev", "l0", "nud", "stale");

        await daemon.StartAddressAsync(1, address);

        string Known() => network.Ip(2, "neighbour", "show", plain);
        await Eventually.HoldsAsync("the neighbour learn the new MAC address", Deadline, () => Known().Contains(hardware, StringComparison.Ordinal), Known);
    }

    [NetworkTheory]
    [InlineData(Old)]
    [InlineData(New)]
    public async Task A_guard_that_somebody_flushed_is_back_before_the_lease_can_end(string address)
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartAddressAsync(1, address);
        await daemon.RunsAsync(1);

        network.Run("nft", "flush", "ruleset");
        await Eventually.HoldsAsync("the nftables guard be restored", Deadline, () => network.Run("nft", "list", "ruleset").Contains("expires", StringComparison.Ordinal));
        await Eventually.HoldsAsync("the virtual IP respond", Deadline, () => network.Answers(address));

        Assert.Empty(daemon.Told.OfType<KeeperEvent.Stopped>());
        Assert.Contains("flush ruleset", keeper.Log, StringComparison.Ordinal);
    }

    [NetworkTheory]
    [InlineData(Old)]
    public async Task An_address_falls_silent_with_the_lease_although_the_keeper_is_dead(string address)
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();
        keeper.Grant(TimeSpan.FromSeconds(3));
        await daemon.StartAddressAsync(1, address);
        await daemon.RunsAsync(1);
        Assert.True(network.Answers(address));

        await keeper.KillKeeperAsync();

        await Eventually.HoldsAsync("the lease expire", Deadline, () => LeasePage.Now > keeper.Lease.Read());
        Assert.True(network.Has(address));
        Assert.False(network.Answers(address));
        await keeper.StartKeeperAsync();
        Assert.False(network.Has(address));
    }

    [NetworkTheory]
    [InlineData(Old)]
    [InlineData(New)]
    public async Task An_address_that_somebody_removed_is_put_back_and_has_not_failed(string address)
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartAddressAsync(1, address);
        await daemon.RunsAsync(1);

        network.Ip(1, "address", "delete", address, "dev", "l0");

        await Eventually.HoldsAsync("the virtual IP respond again", Deadline, () => network.Answers(address));
        await Eventually.HoldsAsync("the keeper log the cause", Deadline, () => keeper.Log.Contains("after another program removed it from l0", StringComparison.Ordinal));
        Assert.Empty(daemon.Told.OfType<KeeperEvent.Stopped>());
        await daemon.StopAsync("web-ip", 1);
        await daemon.StoppedAsync(1);
        Assert.False(network.Has(address));
    }

    [NetworkFact]
    public async Task An_address_that_goes_takes_no_other_of_its_network_with_it()
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();
        string[] addresses = ["192.0.2.10/24", "192.0.2.11/24"];   // the host has no address of its own in this subnet
        foreach (var (address, hold) in addresses.Zip(new ulong[] { 1, 2 }))
        {
            await daemon.StartAsync($"ip{hold}", hold, $$"""{"address":"{{address}}","interface":"l0"}""", type: "ip");
            await daemon.RunsAsync(hold);
        }

        await daemon.StopAsync("ip1", 1);
        await daemon.StoppedAsync(1);

        Assert.True(network.Has(addresses[1]));
        Assert.DoesNotContain("another program removed it", keeper.Log, StringComparison.Ordinal);
    }

    [NetworkFact]
    public async Task What_the_machine_sends_does_not_come_from_an_address_that_may_move()
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using (var daemon = await keeper.GreetAsync())
        {
            await daemon.StartAddressAsync(1, New);
            await daemon.RunsAsync(1);
        }

        string Route() => network.Ip(1, "-6", "route", "get", "fd98::2");
        Assert.Contains("src fd98::1 ", Route(), StringComparison.Ordinal);
        await keeper.KillKeeperAsync();
        network.Ip(1, "address", "change", New, "dev", "l0", "preferred_lft", "forever", "valid_lft", "forever");   // an earlier version added the address with these lifetimes
        Assert.Contains("src fd98::100 ", Route(), StringComparison.Ordinal);
        await keeper.StartKeeperAsync();
        await Eventually.HoldsAsync("the route use the host's own source address", Deadline, () => Route().Contains("src fd98::1 ", StringComparison.Ordinal), Route);
    }

    [NetworkFact]
    public async Task An_interface_that_comes_late_or_again_is_used()
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();
        const string Address = "192.0.2.10/24";
        void MakeCard() => network.Ip(1, "link", "add", "link", "l0", "name", "l0.5", "up", "type", "macvlan");

        await daemon.StartAddressAsync(1, Address, "l0.5");
        Assert.Contains("network interface l0.5 not found", (await daemon.StoppedAsync(1)).Reason, StringComparison.Ordinal);
        MakeCard();
        await daemon.SeeAsync<KeeperEvent.PrerequisitesRestored>(static told => told.Hold == 1);
        await daemon.StartAddressAsync(2, Address, "l0.5");
        await daemon.RunsAsync(2);
        network.Ip(1, "link", "delete", "l0.5");
        Assert.True((await daemon.StoppedAsync(2)).Failed);
        MakeCard();
        await daemon.SeeAsync<KeeperEvent.PrerequisitesRestored>(static told => told.Hold == 2);
        await daemon.StartAddressAsync(3, Address, "l0.5");
        await daemon.RunsAsync(3);

        Assert.True(network.Has(Address));
    }

    [NetworkTheory]
    [InlineData(Old)]
    public async Task The_next_keeper_goes_on_with_an_address(string address)
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using (var daemon = await keeper.GreetAsync())
        {
            await daemon.StartAddressAsync(1, address);
            await daemon.RunsAsync(1);
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var later = await keeper.GreetAsync();

        Assert.Equal(HeldState.Running, Assert.Single((await later.SeeAsync<KeeperEvent.Inventory>()).Resources).State);
        Assert.True(network.Answers(address));
        await later.StopAsync("web-ip", 1);
        await later.StoppedAsync(1);
        Assert.False(network.Answers(address));
    }

    [NetworkTheory]
    [InlineData("10.98.0.1/24", "already")]
    [InlineData("10.98.0.100/33", "is not a valid IP address")]
    [InlineData("192.0.2.1/24", "no route")]
    [InlineData("192.0.2.1", "no route")]
    public async Task An_address_that_cannot_be_served_is_refused(string address, string reason)
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();

        await daemon.StartAddressAsync(1, address);

        Assert.Contains(reason, (await daemon.StoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.Contains("10.98.0.1/24", network.Ip(1, "address"), StringComparison.Ordinal);
    }
}
