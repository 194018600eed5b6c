using System.Net;
using System.Net.Sockets;
using Membership.Keeper.Addresses;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Checks that a virtual IP's nftables lease is renewed by packets, so that a renewal does not modify the rule set.</summary>
[Collection(nameof(RealTimeWindows))]
[Trait("Depth", "daemons")]
public sealed class PacketRenewalTests : IDisposable
{
    private const long OneMinuteMs = 60_000;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    private readonly TwoHostNetwork _network = new();

    [NetworkTheory]
    [InlineData(TwoHostNetwork.VirtualIPv4)]
    [InlineData(TwoHostNetwork.VirtualIPv6)]
    public async Task Guard_is_renewed_without_nftables_transactions_and_the_saved_ruleset_can_be_reloaded(string address)
    {
        await using var keeper = await KeeperHarness.StartAsync(_network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var lease = TimeSpan.FromSeconds(2);
        await using var renewing = keeper.KeepRenewingLease(lease);
        await daemon.StartVirtualIpAsync(1, address);
        await daemon.WaitForRunningAsync(1);

        var (generation, since) = (GetRulesetGeneration(_network), TimeProvider.System.GetTimestamp());
        await Eventually.HoldsAsync("a whole lease pass without a transaction", WaitTimeout, () =>
        {
            if (GetRulesetGeneration(_network) is var now && now != generation)
                (generation, since) = (now, TimeProvider.System.GetTimestamp());
            return TimeProvider.System.GetElapsedTime(since) > lease;
        }, () => keeper.Log);

        await Eventually.HoldsAsync("the virtual IP respond", WaitTimeout, () => _network.IsReachable(address));
        Assert.DoesNotContain("was blocked briefly", keeper.Log, StringComparison.Ordinal);
        _network.RunProgramOnKeeperHost(
            "nft", "-f",
            await keeper.WriteExecutableAsync("saved.nft", $"flush ruleset\n{_network.RunProgramOnKeeperHost("nft", "list", "ruleset")}"));
    }

    [NetworkFact]
    public async Task Without_the_loopback_interface_the_lease_is_renewed_by_transactions()
    {
        _network.RunIpCommand(1, "link", "set", "lo", "down");
        await using var keeper = await KeeperHarness.StartAsync(_network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await using var renewing = keeper.KeepRenewingLease(TimeSpan.FromSeconds(2));
        await daemon.StartVirtualIpAsync(1, TwoHostNetwork.VirtualIPv4);
        await daemon.WaitForRunningAsync(1);

        await keeper.WaitForLogAsync("uses nftables transactions for renewal");

        await Eventually.HoldsAsync("the virtual IP respond", WaitTimeout, () => _network.IsReachable(TwoHostNetwork.VirtualIPv4));
        Assert.DoesNotContain("was blocked briefly", keeper.Log, StringComparison.Ordinal);
    }

    [NetworkFact]
    public Task Renewed_guard_expires_no_later_than_the_lease() => WithEachTableAsync(static async (filter, table, renewal) =>
    {
        await Eventually.HoldsAsync("a renewal", WaitTimeout, () => renewal.TryRenew(static () => 30_000, OneMinuteMs));

        Assert.InRange(filter.QueryElementRemainingMs(table.BuildLeaseQuery()) ?? 0, 1, 30_000 - GuardRenewalFrames.TicketLifetimeMs);
    });

    [NetworkFact]
    public Task A_renewal_that_is_delayed_after_its_computation_has_no_effect() =>
        WithEachTableAsync(static async (filter, table, renewal) =>
        {
            int? ticket = null;
            await Eventually.HoldsAsync("a ticket", WaitTimeout, () => (ticket = renewal.TryIssueTicket()) is not null);
            var expiredTicket = ticket.GetValueOrDefault();
            await Eventually.HoldsAsync(
                "the ticket expire", WaitTimeout, () => filter.QueryElementRemainingMs(table.BuildTicketQuery(expiredTicket)) is null);
            // Issuing a later ticket must not revive the expired one.
            await Eventually.HoldsAsync("a later ticket", WaitTimeout, () => renewal.TryIssueTicket() is not null);

            Assert.False(renewal.TryRedeemTicket(expiredTicket, GuardRenewalFrames.SelectableTimeoutsMs.Count));

            Assert.InRange(filter.QueryElementRemainingMs(table.BuildLeaseQuery()) ?? 0, 1, OneMinuteMs);
        });

    [NetworkFact]
    public Task Renewal_packet_does_not_revive_an_expired_lease() => WithEachTableAsync(static (filter, table, renewal) =>
    {
        Assert.Equal(0, filter.Commit(GuardTable.BuildTransaction([table.BuildDeleteLease()])));

        Assert.False(renewal.TryRenew(static () => OneMinuteMs, OneMinuteMs));

        Assert.Null(filter.QueryElementRemainingMs(table.BuildLeaseQuery()));
        return Task.CompletedTask;
    });

    [NetworkFact]
    public Task Renewal_frames_without_the_packet_mark_are_ignored() => WithEachTableAsync((filter, table, _) =>
    {
        using var socket = _network.CreateOnKeeperHost(static () => new Socket(AddressFamily.Packet, SocketType.Raw, 0));
        socket.Bind(new PacketSocketEndPoint(protocol: 0, GuardTable.LoopbackInterfaceIndex));

        socket.Send(GuardRenewalFrames.BuildFrame(table.EtherType, ticket: 1, GuardRenewalFrames.IssueTicketStep));
        socket.Send(GuardRenewalFrames.BuildFrame(table.EtherType, ticket: 1, GuardRenewalFrames.SelectableTimeoutsMs.Count));

        Assert.InRange(filter.QueryElementRemainingMs(table.BuildLeaseQuery()) ?? 0, 1, OneMinuteMs);
        return Task.CompletedTask;
    });

    public void Dispose() => _network.Dispose();

    private static uint GetRulesetGeneration(TwoHostNetwork network)
    {
        uint generation = 0;
        network.RunOnKeeperHost(() =>
        {
            using var kernel = new Netlink(Netlink.NetfilterProtocol);
            Assert.Equal(
                0,
                kernel.SendAndReceive(
                    (_, response) => generation = GuardTable.ReadGeneration(response), GuardTable.BuildGenerationQuery()));
        });
        return generation;
    }

    /// <summary>Runs a test on each guard table (IPv4, ARP and IPv6), with a one-minute lease.</summary>
    private async Task WithEachTableAsync(Func<NftablesConnection, GuardTable, LoopbackGuardRenewal, Task> test)
    {
        using var filter = _network.CreateOnKeeperHost(static () => new NftablesConnection());
        foreach (var table in new[] { IPAddress.Any, IPAddress.IPv6Any }
            .SelectMany(static any => GuardTable.ForFamily(any.AddressFamily, "test")))
        {
            using var renewal = _network.CreateOnKeeperHost(() =>
            {
                Assert.Equal(0, filter.Commit(GuardTable.BuildTransaction([.. table.BuildCreate(), table.BuildAddLease(OneMinuteMs)])));
                return LoopbackGuardRenewal.Install(filter, table);
            });
            await test(filter, table, renewal);
        }
    }
}
