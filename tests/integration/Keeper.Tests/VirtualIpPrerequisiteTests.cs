using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

/// <summary>Tests virtual IPs on a node that lacks the network interface or a required Linux capability.</summary>
[Trait("Depth", "daemons")]
public class VirtualIpPrerequisiteTests
{
    [NetworkTheory]
    [InlineData("eth9", "network interface eth9 not found")]
    [InlineData("../l0", "network interface ../l0 not found")]
    public async Task Start_failure_names_the_missing_interface(string interfaceName, string reason)
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartVirtualIpAsync(1, TwoHostNetwork.VirtualIPv4, interfaceName);

        Assert.Contains(reason, (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
    }

    [NetworkTheory]
    [InlineData("net_admin", "CAP_NET_ADMIN")]
    [InlineData("net_raw", "CAP_NET_RAW")]
    public async Task Start_failure_names_the_missing_network_capability(string capability, string reason)
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(
            network.KeeperNamespace, ["setpriv", $"--bounding-set=-{capability}", $"--inh-caps=-{capability}"]);
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartVirtualIpAsync(1, TwoHostNetwork.VirtualIPv4);

        Assert.Contains(reason, (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.False(network.HasAddress(TwoHostNetwork.VirtualIPv4));
        await AssertProcessResourcesStillWorkAsync(daemon);
    }

    private static async Task AssertProcessResourcesStillWorkAsync(FakeDaemonConnection daemon)
    {
        await daemon.StartShellProcessAsync("web", 2, "exec sleep 1000");
        await daemon.WaitForRunningAsync(2);
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Rejected>());
    }
}
