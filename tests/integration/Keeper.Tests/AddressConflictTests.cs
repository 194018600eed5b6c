using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests address conflicts, in which another host on the network uses the same address as a virtual IP.</summary>
[Trait("Depth", "daemons")]
public class AddressConflictTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [NetworkTheory]
    [InlineData(TwoHostNetwork.VirtualIPv4)]
    [InlineData(TwoHostNetwork.VirtualIPv6)]
    public async Task Virtual_ip_in_use_by_another_host_is_not_added(string address)
    {
        using var network = new TwoHostNetwork();
        network.AddAddressToNeighbour(address);
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartVirtualIpAsync(1, address);
        var stopped = await daemon.WaitForStoppedAsync(1);

        Assert.True(stopped is { Failed: true, LeaseEnded: false, Failure: RunFailureKind.AddressInUse });
        Assert.Contains($"by host {network.GetMacAddress(2)}", stopped.Reason, StringComparison.Ordinal);
        Assert.Contains("conflict_check: false", stopped.Reason, StringComparison.Ordinal);
        Assert.False(network.HasAddress(address));
        Assert.DoesNotContain("membership_", network.RunProgramOnKeeperHost("nft", "list", "ruleset"), StringComparison.Ordinal);

        await daemon.StartResourceAsync("web-ip", 2, $$"""{"address":"{{address}}","skips_conflict_check":true}""", type: "ip");
        await daemon.WaitForRunningAsync(2);
        Assert.True(network.HasAddress(address));
    }

    [NetworkFact]
    public async Task Cached_answer_counts_only_if_its_host_is_alive()
    {
        const string Taken = "10.98.0.101/24", DeadHost = "02:00:00:00:00:99";
        using var network = new TwoHostNetwork();
        network.AddAddressToNeighbour(Taken);
        await using var stale = network.StartArpCache(TwoHostNetwork.VirtualIPv4, DeadHost);
        await using var staleBesideLiveHost = network.StartArpCache(Taken, DeadHost);
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartVirtualIpAsync(1, TwoHostNetwork.VirtualIPv4);
        await daemon.StartResourceAsync("taken", 2, $$"""{"address":"{{Taken}}"}""", type: "ip");

        Assert.Contains($"by host {network.GetMacAddress(2)}", (await daemon.WaitForStoppedAsync(2)).Reason, StringComparison.Ordinal);
        await daemon.WaitForRunningAsync(1);
        await keeper.WaitForLogAsync($"{DeadHost} claimed 10.98.0.100");
        Assert.True(network.HasAddress(TwoHostNetwork.VirtualIPv4));
    }

    [NetworkTheory]
    [InlineData(TwoHostNetwork.VirtualIPv4)]
    [InlineData(TwoHostNetwork.VirtualIPv6)]
    public async Task Start_waits_for_the_previous_owner_to_release_the_virtual_ip(string address)
    {
        using var network = new TwoHostNetwork();
        network.AddAddressToNeighbour(address);
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartVirtualIpAsync(1, address);
        await keeper.WaitForLogAsync(network.GetMacAddress(2));
        network.RemoveAddressFromNeighbour(address);
        await daemon.WaitForRunningAsync(1);

        Assert.True(network.IsReachable(address));
    }

    [NetworkTheory]
    [InlineData(TwoHostNetwork.VirtualIPv4)]
    public async Task Running_virtual_ip_is_announced_again_when_the_daemon_requests_it(string address)
    {
        using var network = new TwoHostNetwork();
        network.StartCountingAnnouncements(address);
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartVirtualIpAsync(1, address);
        await network.WaitForInitialAnnouncementsAsync();
        var before = network.GetAnnouncementCount();

        await daemon.Connection.SendAsync(new KeeperCommand.Announce(), CancellationToken.None);

        await Eventually.HoldsAsync("another announcement", TimeSpan.FromSeconds(3), () => network.GetAnnouncementCount() > before);
    }

    [NetworkTheory]
    [InlineData(TwoHostNetwork.VirtualIPv4)]
    [InlineData(TwoHostNetwork.VirtualIPv6)]
    public async Task Later_address_conflict_is_reported_and_the_virtual_ip_is_announced_again(string address)
    {
        using var network = new TwoHostNetwork();
        network.StartCountingAnnouncements(address);
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartVirtualIpAsync(1, address);
        await network.WaitForInitialAnnouncementsAsync();
        var before = network.GetAnnouncementCount();
        await daemon.ScanUnmanagedResourcesAsync(1);

        network.AddAddressToNeighbour(address);
        network.AnnounceFromNeighbour(address);

        await Eventually.HoldsAsync("one more announcement", TimeSpan.FromSeconds(3), () => network.GetAnnouncementCount() > before);
        await keeper.WaitForLogAsync($"{network.GetMacAddress(2)} also claims it");
        // Reported without another scan.
        var warning = Assert.Single(
            (await daemon.WaitForEventAsync<KeeperEvent.ScanResult>(static scanResult => scanResult.Remarks!.Count > 0)).Remarks!);
        Assert.Equal(
            ("claimed", $"address conflict: {network.GetMacAddress(2)} also claims {address.Split('/')[0]}"), (warning.Kind, warning.Text));
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Stopped>());
    }

    [NetworkTheory]
    [InlineData(TwoHostNetwork.VirtualIPv4)]
    [InlineData(TwoHostNetwork.VirtualIPv6)]
    public async Task Virtual_ip_is_announced_again_after_the_conflicting_host_releases_it(string address)
    {
        using var network = new TwoHostNetwork();
        network.StartCountingAnnouncements(address);
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartVirtualIpAsync(1, address);
        await network.WaitForInitialAnnouncementsAsync();
        network.AddAddressToNeighbour(address);
        network.AnnounceFromNeighbour(address);
        await keeper.WaitForLogAsync("also claims it");

        var before = network.GetAnnouncementCount();
        network.RemoveAddressFromNeighbour(address);

        // During the conflict the keeper announces once per second. Afterwards it sends six announcements, and then none for a minute.
        await Eventually.HoldsAsync("five more announcements", WaitTimeout, () => network.GetAnnouncementCount() >= before + 5);
    }

    [NetworkTheory]
    [InlineData(TwoHostNetwork.VirtualIPv4)]
    [InlineData(TwoHostNetwork.VirtualIPv6)]
    public async Task Virtual_ip_is_announced_repeatedly_if_the_conflicting_host_answers_no_probe(string address)
    {
        using var network = new TwoHostNetwork();
        network.StartCountingAnnouncements(address);
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartVirtualIpAsync(1, address);
        await network.WaitForInitialAnnouncementsAsync();
        var before = network.GetAnnouncementCount();

        // To the keeper, this looks like a host that has released the address before the first probe.
        network.AddAddressToNeighbour(address);
        network.IgnoreProbesOnNeighbour();
        network.AnnounceFromNeighbour(address);

        await Eventually.HoldsAsync("five more announcements", WaitTimeout, () => network.GetAnnouncementCount() >= before + 5);
    }

    [NetworkFact]
    public async Task Arp_request_from_another_local_interface_is_not_an_address_conflict()
    {
        using var network = new TwoHostNetwork();
        network.AddInterface("l1");
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        network.AddPermanentNeighbourEntry(TwoHostNetwork.VirtualIPv4, "l1");
        await daemon.StartVirtualIpAsync(1, TwoHostNetwork.VirtualIPv4, "l1");
        await daemon.WaitForRunningAsync(1);

        // The reply to a client leaves through the first interface, whose ARP request for the client has the virtual IP as its sender.
        var countArpRequests = network.StartCountingArpRequests(TwoHostNetwork.VirtualIPv4);
        Assert.True(network.IsReachable(TwoHostNetwork.VirtualIPv4));
        Assert.True(countArpRequests() > 0);
        await daemon.ScanUnmanagedResourcesAsync(1);
        await daemon.StopResourceAsync("web-ip", 1);

        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
        Assert.DoesNotContain("also claims it", keeper.Log, StringComparison.Ordinal);
    }

    [NetworkTheory]
    [InlineData(10)]
    [InlineData(500)]
    public void Claim_on_one_of_many_addresses_reaches_only_the_listener_for_that_address(int count)
    {
        using var network = new TwoHostNetwork();
        var listeners = network.ListenForAddressClaims(
            Enumerable.Range(0, count).Select(static number => $"10.98.{number / 100}.{100 + (number % 100)}"));

        network.AnnounceFromNeighbour(TwoHostNetwork.VirtualIPv4);

        Assert.Equal(network.GetMacAddress(2), listeners[0].TakeConflictingMac());
        Assert.All(listeners.Skip(1), static listener => Assert.Null(listener.TakeConflictingMac()));
        foreach (var listener in listeners) listener.Dispose();
    }

    [NetworkFact]
    public async Task Host_with_ipv6_forwarding_advertises_the_virtual_ip_with_the_router_flag()
    {
        using var network = new TwoHostNetwork();
        network.RunProgramOnKeeperHost("sysctl", "-qw", "net.ipv6.conf.all.forwarding=1");
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        network.RunIpCommand(2, "neighbour", "replace", "fd98::100", "lladdr", "02:00:00:00:00:99", "dev", "l0", "nud", "stale");

        await daemon.StartVirtualIpAsync(1, TwoHostNetwork.VirtualIPv6);

        await Eventually.HoldsAsync("the router flag in the neighbour cache", WaitTimeout, () =>
            network.RunIpCommand(2, "neighbour", "show", "fd98::100").Contains("router", StringComparison.Ordinal));
    }
}
