using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

/// <summary>Tests virtual IPs that start together.</summary>
[Trait("Depth", "daemons")]
public class AddressBatchTests
{
    [NetworkFact]
    public async Task Addresses_that_fail_leave_the_batch_and_the_others_run()
    {
        using var network = new TwoHostNetwork();
        network.AddAddressToNeighbour("10.98.0.10/24");
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        network.RunIpCommand(1, "link", "add", "l4", "type", "veth", "peer", "name", "l5");
        foreach (var name in (string[])["l4", "l5"]) network.RunIpCommand(1, "link", "set", name, "up");
        network.RunProgramOnKeeperHost("sh", "-c", "echo 1 > /proc/sys/net/ipv6/conf/l4/disable_ipv6");
        ulong[] sound = [.. Enumerable.Range(11, 150).Select(static number => (ulong)number)];
        List<KeeperCommand> starts = [Start(10, "10.98.0.10/24"), .. sound.Select(static each => Start(each, $"10.98.0.{each}/24"))];
        starts.Insert(30, Start(200, "10.98.0.200/24", "missing"));
        starts.Insert(100, Start(201, "fd98::201/64", "l4"));

        await daemon.Connection.SendAllAsync(starts, CancellationToken.None);
        foreach (var each in sound) await daemon.WaitForRunningAsync(each);

        var addresses = network.RunIpCommand(1, "address");
        Assert.All(sound, each => Assert.Contains($" 10.98.0.{each}/24 ", addresses, StringComparison.Ordinal));
        Assert.True(network.IsReachable($"10.98.0.{sound[^1]}/24"));
        Assert.Equal(RunFailureKind.AddressInUse, (await daemon.WaitForStoppedAsync(10)).Failure);
        Assert.Equal(RunFailureKind.StartFailed, (await daemon.WaitForStoppedAsync(200)).Failure);
        Assert.StartsWith("cannot add fd98::201", (await daemon.WaitForStoppedAsync(201)).Reason, StringComparison.Ordinal);
        Assert.DoesNotContain(" 10.98.0.10/24 ", addresses, StringComparison.Ordinal);
    }

    [NetworkFact]
    public async Task Stops_that_follow_the_starts_at_once_leave_nothing_behind()
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var starts = Enumerable.Range(100, 50).Select(static each => Start((ulong)each, $"10.98.0.{each}/24")).ToList();

        await daemon.Connection.SendAllAsync(
            [.. starts, .. starts.Select(static each => new KeeperCommand.Stop(each.Name, each.StartNumber))], CancellationToken.None);
        foreach (var each in starts) Assert.False((await daemon.WaitForStoppedAsync(each.StartNumber)).Failed);

        Assert.DoesNotMatch(@"10\.98\.0\.1\d\d/", network.RunIpCommand(1, "address"));
        Assert.DoesNotContain("membership_", network.RunProgramOnKeeperHost("nft", "list", "ruleset"), StringComparison.Ordinal);
    }

    private static KeeperCommand.Start Start(ulong number, string address, string nic = "l0") =>
        new($"ip{number}", number, "ip", $$"""{"address":"{{address}}","interface":"{{nic}}"}""", 10_000);
}
