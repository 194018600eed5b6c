using System.Net;
using System.Net.Sockets;
using Membership.Keeper.Addresses;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Checks that a virtual IP's nftables lease is renewed by packets, so that a renewal does not modify the rule set.</summary>
public class PacketRenewalTests
{
    private const long OneMinuteMs = 60_000;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [NetworkTheory]
    [InlineData(TwoHostNetwork.VirtualIPv4)]
    [InlineData(TwoHostNetwork.VirtualIPv6)]
    public async Task Guard_is_renewed_without_nftables_transactions_and_the_saved_ruleset_can_be_reloaded(string address)
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var lease = TimeSpan.FromSeconds(2);
        using var renewing = keeper.KeepRenewingLease(lease);
        await daemon.StartVirtualIpAsync(1, address);
        await daemon.WaitForRunningAsync(1);

        var (generation, since) = (GetRulesetGeneration(network), TimeProvider.System.GetTimestamp());
        await Eventually.HoldsAsync("a whole lease pass without a transaction", WaitTimeout, () =>
        {
            if (GetRulesetGeneration(network) is var now && now != generation)
                (generation, since) = (now, TimeProvider.System.GetTimestamp());
            return TimeProvider.System.GetElapsedTime(since) > lease;
        }, () => keeper.Log);

        await Eventually.HoldsAsync("the virtual IP respond", WaitTimeout, () => network.IsReachable(address));
        Assert.DoesNotContain("was blocked briefly", keeper.Log, StringComparison.Ordinal);
        network.RunProgramOnKeeperHost(
            "nft", "-f",
            await keeper.WriteExecutableAsync("saved.nft", $"flush ruleset\n{network.RunProgramOnKeeperHost("nft", "list", "ruleset")}"));
    }

    [NetworkFact]
    public async Task Without_the_loopback_interface_the_lease_is_renewed_by_transactions()
    {
        using var network = new TwoHostNetwork();
        network.RunIpCommand(1, "link", "set", "lo", "down");
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        using var renewing = keeper.KeepRenewingLease(TimeSpan.FromSeconds(2));
        await daemon.StartVirtualIpAsync(1, TwoHostNetwork.VirtualIPv4);
        await daemon.WaitForRunningAsync(1);

        await Eventually.HoldsAsync("a warning", WaitTimeout,
            () => keeper.Log.Contains("uses nftables transactions for renewal", StringComparison.Ordinal));

        await Eventually.HoldsAsync("the virtual IP respond", WaitTimeout, () => network.IsReachable(TwoHostNetwork.VirtualIPv4));
        Assert.DoesNotContain("was blocked briefly", keeper.Log, StringComparison.Ordinal);
    }

    [NetworkFact]
    public void Renewed_guard_expires_no_later_than_the_lease() => WithEachTable(static (filter, table, renewal) =>
    {
        Assert.True(SpinWait.SpinUntil(() => renewal.TryRenew(static () => 30_000, OneMinuteMs), WaitTimeout));

        Assert.InRange(filter.QueryElementRemainingMs(table.BuildLeaseQuery()) ?? 0, 1, 30_000 - GuardRenewalFrames.TicketLifetimeMs);
    });

    [NetworkFact]
    public void A_renewal_that_is_delayed_after_its_computation_has_no_effect() => WithEachTable(static (filter, table, renewal) =>
    {
        int? ticket = null;
        Assert.True(SpinWait.SpinUntil(() => (ticket = renewal.TryIssueTicket()) is not null, WaitTimeout));
        var expiredTicket = ticket.GetValueOrDefault();
        Assert.True(SpinWait.SpinUntil(() => filter.QueryElementRemainingMs(table.BuildTicketQuery(expiredTicket)) is null, WaitTimeout));
        // Issuing a later ticket must not revive the expired one.
        Assert.True(SpinWait.SpinUntil(() => renewal.TryIssueTicket() is not null, WaitTimeout));

        Assert.False(renewal.TryRedeemTicket(expiredTicket, GuardRenewalFrames.SelectableTimeoutsMs.Count));

        Assert.InRange(filter.QueryElementRemainingMs(table.BuildLeaseQuery()) ?? 0, 1, OneMinuteMs);
    });

    [NetworkFact]
    public void Renewal_packet_does_not_revive_an_expired_lease() => WithEachTable(static (filter, table, renewal) =>
    {
        Assert.Equal(0, filter.Commit(GuardTable.BuildTransaction([table.BuildDeleteLease()])));

        Assert.False(renewal.TryRenew(static () => OneMinuteMs, OneMinuteMs));

        Assert.Null(filter.QueryElementRemainingMs(table.BuildLeaseQuery()));
    });

    [NetworkFact]
    public void Renewal_frames_without_the_packet_mark_are_ignored() => WithEachTable(static (filter, table, _) =>
    {
        using var socket = new Socket(AddressFamily.Packet, SocketType.Raw, 0);
        socket.Bind(new PacketSocketEndPoint(protocol: 0, GuardTable.LoopbackInterfaceIndex));

        socket.Send(GuardRenewalFrames.BuildFrame(table.EtherType, ticket: 1, GuardRenewalFrames.IssueTicketStep));
        socket.Send(GuardRenewalFrames.BuildFrame(table.EtherType, ticket: 1, GuardRenewalFrames.SelectableTimeoutsMs.Count));

        Assert.InRange(filter.QueryElementRemainingMs(table.BuildLeaseQuery()) ?? 0, 1, OneMinuteMs);
    });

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
    private static void WithEachTable(Action<NftablesConnection, GuardTable, LoopbackGuardRenewal> test)
    {
        using var network = new TwoHostNetwork();
        network.RunOnKeeperHost(() =>
        {
            using var filter = new NftablesConnection();
            foreach (var table in new[] { IPAddress.Any, IPAddress.IPv6Any }
                .SelectMany(static any => GuardTable.ForFamily(any.AddressFamily, "test")))
            {
                Assert.Equal(0, filter.Commit(GuardTable.BuildTransaction([.. table.BuildCreate(), table.BuildAddLease(OneMinuteMs)])));
                using var renewal = LoopbackGuardRenewal.Install(filter, table);
                test(filter, table, renewal);
            }
        });
    }
}
