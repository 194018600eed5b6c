using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

/// <summary>Tests virtual IPs on a node that lacks the network interface or a required Linux capability.</summary>
public class MissingMeansTests
{
    [NetworkTheory]
    [InlineData("eth9", "network interface eth9 not found")]
    [InlineData("../l0", "network interface ../l0 not found")]
    public async Task An_interface_that_does_not_exist_is_named(string card, string reason)
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();

        await daemon.StartAddressAsync(1, TwoHosts.Old, card);

        Assert.Contains(reason, (await daemon.StoppedAsync(1)).Reason, StringComparison.Ordinal);
    }

    [NetworkTheory]
    [InlineData("net_admin", "CAP_NET_ADMIN")]
    [InlineData("net_raw", "CAP_NET_RAW")]
    public async Task A_keeper_that_may_not_change_the_network_says_so(string right, string reason)
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper, ["setpriv", $"--bounding-set=-{right}", $"--inh-caps=-{right}"]);
        await using var daemon = await keeper.GreetAsync();

        await daemon.StartAddressAsync(1, TwoHosts.Old);

        Assert.Contains(reason, (await daemon.StoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.False(network.Has(TwoHosts.Old));
        await OtherTypesWorkAsync(daemon);
    }

    private static async Task OtherTypesWorkAsync(TestDaemon daemon)
    {
        await daemon.StartScriptAsync("web", 2, "exec sleep 1000");
        await daemon.RunsAsync(2);
        Assert.Empty(daemon.Told.OfType<KeeperEvent.Rejected>());
    }
}
