using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

/// <summary>Tests the scan for unmanaged resources: those that run on this node although the cluster did not start them.</summary>
public class UnmanagedResourceScanTests
{
    private static readonly string[] Units = ["db", "idle", "missing"];

    [Fact]
    public async Task Scan_finds_an_address_and_a_service_that_the_cluster_did_not_start()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        var found = await daemon.ScanUnmanagedResourcesAsync(1,
            new KeeperCommand.AddScanTarget("own-ip", "ip", """{"address":"127.0.0.1/8"}"""),
            new KeeperCommand.AddScanTarget("other-ip", "ip", """{"address":"192.0.2.7/24"}"""),
            new KeeperCommand.AddScanTarget("up", "script", """{"script":"/bin/true"}"""),
            new KeeperCommand.AddScanTarget("down", "script", """{"script":"/bin/false"}"""),
            new KeeperCommand.AddScanTarget("none", "script", """{"script":"no-such-script"}"""),
            new KeeperCommand.AddScanTarget("web", "process", """{"command":["/bin/true"]}"""));

        Assert.Equal(["own-ip", "up"], found.Order());
    }

    [SystemdFact]
    public async Task Scan_reports_an_externally_started_unit_until_the_cluster_manages_it()
    {
        using var systemd = await PrivateSystemd.StartAsync("db.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        systemd.AddUnit("idle.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        Assert.Equal(0, systemd.Systemctl("start", "db").Code);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        KeeperCommand.AddScanTarget[] targets =
            [.. Units.Select(static unit => new KeeperCommand.AddScanTarget(unit, "systemd", $$"""{"unit":"{{unit}}.service"}"""))];

        Assert.Equal(["db"], await daemon.ScanUnmanagedResourcesAsync(1, targets));

        await daemon.StartResourceAsync("db", 1, """{"unit":"db.service"}""", type: "systemd");
        await daemon.WaitForRunningAsync(1);
        Assert.Empty(await daemon.ScanUnmanagedResourcesAsync(2, targets));
    }
}
