using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the resource type <c>route</c> beside the host's own routes.</summary>
[Trait("Depth", "daemons")]
public class RouteTests
{
    [NetworkFact]
    public async Task Default_route_goes_in_front_of_the_hosts_own_and_leaves_it_behind()
    {
        using var network = new TwoHostNetwork();
        network.RunIpCommand(1, "route", "add", "default", "via", "10.98.0.2");
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartResourceAsync("uplink", 1, """{"to":"0.0.0.0/0","via":"10.98.0.9"}""", type: "route");
        await daemon.WaitForRunningAsync(1);
        Assert.Contains("via 10.98.0.9 ", network.RunIpCommand(1, "route", "get", "192.0.2.1"), StringComparison.Ordinal);
        await daemon.StopResourceAsync("uplink", 1);
        await daemon.WaitForStoppedAsync(1);

        Assert.Contains("via 10.98.0.2 ", network.RunIpCommand(1, "route", "get", "192.0.2.1"), StringComparison.Ordinal);
    }

    [NetworkFact]
    public async Task Ipv6_route_gets_its_source_back_with_the_address()
    {
        using var network = new TwoHostNetwork();
        network.RunIpCommand(1, "address", "add", "fd98::7/64", "dev", "l0", "nodad");
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartResourceAsync("far", 1, """{"to":"fd99::/64","via":"fd98::2","source":"fd98::7"}""", type: "route");
        await daemon.WaitForRunningAsync(1);

        // A check between the two commands would fail the route, and so hide the loss.
        LinuxSystemCalls.Signal(keeper.ProcessId, LinuxSystemCalls.SignalStop);
        network.RunIpCommand(1, "address", "delete", "fd98::7/64", "dev", "l0");
        network.RunIpCommand(1, "address", "add", "fd98::7/64", "dev", "l0", "nodad");
        LinuxSystemCalls.Signal(keeper.ProcessId, LinuxSystemCalls.SignalContinue);

        await keeper.WaitForLogAsync("restored the source");
        Assert.Contains("src fd98::7 ", network.RunIpCommand(1, "-6", "route", "show", "fd99::/64"), StringComparison.Ordinal);
    }
}
