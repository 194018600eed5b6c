using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

/// <summary>Tests the scan for unmanaged resources: those that run on this node although the cluster did not start them.</summary>
public class LookTests
{
    private static readonly string[] Units = ["db", "idle", "missing"];

    [Fact]
    public async Task An_address_and_a_service_that_are_there_already_are_seen()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();

        var seen = await daemon.LookAsync(1,
            new KeeperCommand.AddScanTarget("own-ip", "ip", """{"address":"127.0.0.1/8"}"""),
            new KeeperCommand.AddScanTarget("other-ip", "ip", """{"address":"192.0.2.7/24"}"""),
            new KeeperCommand.AddScanTarget("up", "script", """{"script":"/bin/true"}"""),
            new KeeperCommand.AddScanTarget("down", "script", """{"script":"/bin/false"}"""),
            new KeeperCommand.AddScanTarget("none", "script", """{"script":"no-such-script"}"""),
            new KeeperCommand.AddScanTarget("web", "process", """{"command":["/bin/true"]}"""));

        Assert.Equal(["own-ip", "up"], seen.Order());
    }

    [SystemdFact]
    public async Task A_unit_that_somebody_else_has_started_is_seen_until_the_cluster_has_it()
    {
        using var systemd = await PrivateSystemd.StartAsync("db.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        systemd.Describe("idle.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        Assert.Equal(0, systemd.Say("start", "db").Code);
        await using var keeper = await KeeperRun.StartAsync(through: systemd.Through);
        await using var daemon = await keeper.GreetAsync();
        KeeperCommand.AddScanTarget[] sought = [.. Units.Select(static unit => new KeeperCommand.AddScanTarget(unit, "systemd", $$"""{"unit":"{{unit}}.service"}"""))];

        Assert.Equal(["db"], await daemon.LookAsync(1, sought));

        await daemon.StartAsync("db", 1, """{"unit":"db.service"}""", type: "systemd");
        await daemon.RunsAsync(1);
        Assert.Empty(await daemon.LookAsync(2, sought));
    }
}
