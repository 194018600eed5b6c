using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests virtual IPs where real time decides: at the end of a short lease, and in the first second after a start.</summary>
[Collection(nameof(RealTimeWindows))]
[Trait("Depth", "daemons")]
public class VirtualIpTimingTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [NetworkTheory]
    [InlineData(TwoHostNetwork.VirtualIPv4)]
    [InlineData(TwoHostNetwork.VirtualIPv6)]
    public async Task Virtual_ip_stops_responding_at_lease_expiry_even_if_the_keeper_is_frozen(string address)
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartVirtualIpAsync(1, address);
        await daemon.WaitForRunningAsync(1);
        await Eventually.HoldsAsync("the virtual IP respond", WaitTimeout, () => network.IsReachable(address));

        // Freeze the keeper only after it has passed the shorter lease to the kernel.
        keeper.GrantLease(TimeSpan.FromSeconds(3));
        await Eventually.HoldsAsync("the nftables guard be renewed", WaitTimeout, () =>
            !network.RunProgramOnKeeperHost("nft", "list", "ruleset").Contains("expires 5", StringComparison.Ordinal));
        LinuxSystemCalls.Signal(keeper.ProcessId, LinuxSystemCalls.SignalStop);
        try
        {
            await KeeperHarness.WaitForDeadlineAsync(keeper.Lease.ReadDeadline());
            await Eventually.HoldsAsync("the virtual IP stop responding", TimeSpan.FromSeconds(1), () => !network.IsReachable(address));
            Assert.Contains(address, network.RunIpCommand(1, "address"), StringComparison.Ordinal);
        }
        finally
        {
            LinuxSystemCalls.Signal(keeper.ProcessId, LinuxSystemCalls.SignalContinue);
        }

        Assert.True((await daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.DoesNotContain(address, network.RunIpCommand(1, "address"), StringComparison.Ordinal);
    }

    [NetworkTheory]
    [InlineData(TwoHostNetwork.VirtualIPv4)]
    public async Task Virtual_ip_stops_responding_at_lease_expiry_even_if_the_keeper_is_dead(string address)
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        keeper.GrantLease(TimeSpan.FromSeconds(3));
        await daemon.StartVirtualIpAsync(1, address);
        await daemon.WaitForRunningAsync(1);
        Assert.True(network.IsReachable(address));

        await keeper.KillKeeperAsync();

        await KeeperHarness.WaitForDeadlineAsync(keeper.Lease.ReadDeadline());
        Assert.True(network.HasAddress(address));
        Assert.False(network.IsReachable(address));
        await keeper.StartKeeperAsync();
        Assert.False(network.HasAddress(address));
    }

    [NetworkTheory]
    [InlineData(TwoHostNetwork.VirtualIPv4)]
    [InlineData(TwoHostNetwork.VirtualIPv6)]
    public async Task Virtual_ip_is_released_when_another_host_claims_it_just_after_the_start(string address)
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartVirtualIpAsync(1, address);
        await daemon.WaitForRunningAsync(1);
        network.AddAddressToNeighbour(address);
        network.AnnounceFromNeighbour(address);
        var stopped = await daemon.WaitForStoppedAsync(1);

        Assert.Contains($"by host {network.GetMacAddress(2)}", stopped.Reason, StringComparison.Ordinal);
        Assert.False(network.HasAddress(address));
    }

    [NetworkTheory]
    [InlineData(300)]
    [InlineData(650)]
    public async Task Address_of_a_host_that_replies_late_is_released_and_not_announced_by_a_retry(int delayMs)
    {
        const string Address = TwoHostNetwork.VirtualIPv4;
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        async Task FailToStartAsync(ulong hold)
        {
            await using var host = network.StartSlowNeighbour(Address, TimeSpan.FromMilliseconds(delayMs));
            await daemon.StartVirtualIpAsync(hold, Address);
            Assert.Contains(network.GetMacAddress(2), (await daemon.WaitForStoppedAsync(hold)).Reason, StringComparison.Ordinal);
        }

        await FailToStartAsync(1);
        network.StartCountingAnnouncements(Address);
        await FailToStartAsync(2);

        Assert.Equal(0, network.GetAnnouncementCount());
        await daemon.StartVirtualIpAsync(3, Address);
        await daemon.WaitForRunningAsync(3);
    }

    /// <summary>A keeper that freezes between its check of the lease and an announcement sends that announcement when it thaws.</summary>
    [NetworkTheory]
    [InlineData(TwoHostNetwork.VirtualIPv4)]
    [InlineData(TwoHostNetwork.VirtualIPv6)]
    public async Task Delayed_announcement_of_the_previous_owner_does_not_fail_the_virtual_ip(string address)
    {
        using var network = new TwoHostNetwork();
        network.StartCountingAnnouncements(address);
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartVirtualIpAsync(1, address);
        await daemon.WaitForRunningAsync(1);

        network.AnnounceFromNeighbour(address);

        await keeper.WaitForLogAsync(network.GetMacAddress(2));
        var before = network.GetAnnouncementCount();
        await daemon.Connection.SendAsync(new KeeperCommand.Announce(), CancellationToken.None);
        await Eventually.HoldsAsync("announcements continue", WaitTimeout, () => network.GetAnnouncementCount() > before, () => keeper.Log);
        await daemon.StopResourceAsync("web-ip", 1);
        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
    }
}
