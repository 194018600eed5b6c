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
}
