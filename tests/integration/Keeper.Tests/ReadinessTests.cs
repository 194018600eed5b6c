using Membership.KeeperContract;
using Target = Membership.KeeperContract.KeeperCommand.AddReadinessTarget;

namespace Membership.Keeper.Tests;

/// <summary>Tests the keeper's reports of the resources that could not start on its node.</summary>
[Trait("Depth", "daemons")]
public class ReadinessTests
{
    [Fact]
    public async Task Missing_program_script_and_interface_are_reported_until_they_appear()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var (program, text) = (Path.Combine(keeper.Directory, "web"), Path.Combine(keeper.Directory, "text"));
        await File.WriteAllTextAsync(text, "");

        await daemon.WatchReadinessAsync(
            new("web", "process", $$"""{"command":["{{program}}"]}"""),
            new("installed", "process", """{"command":["/bin/true"]}"""),
            new("on-shared-disk", "process", """{"command":["/mnt/shared/bin/db"]}""", StartsAfterOthers: true),
            new("in-system", "process", """{"command":["/usr/sbin/no-such-program"]}""", StartsAfterOthers: true),
            new("named", "script", """{"script":"no-such-script"}"""),
            new("not-executable", "script", $$"""{"script":"{{text}}"}"""),
            new("checked", "process", """{"command":["/bin/true"],"health":{"command":["/usr/bin/no-such-check"]}}"""),
            new("invalid", "script", "{}"),
            new("ip", "ip", """{"address":"192.0.2.7/24","interface":"no-such-nic"}"""),
            new("ip-on-new-vlan", "ip", """{"address":"192.0.2.7/24","interface":"no-such-nic"}""", StartsAfterOthers: true));

        NotReadyResource[] others =
        [
            new("in-system", NotReadyCause.ProgramMissing), new("named", NotReadyCause.ScriptMissing),
            new("not-executable", NotReadyCause.ScriptMissing), new("checked", NotReadyCause.ProgramMissing),
            new("ip", NotReadyCause.InterfaceMissing),
        ];
        await daemon.WaitForReadinessAsync([new("web", NotReadyCause.ProgramMissing), .. others]);
        await keeper.WriteExecutableAsync("web", "#!/bin/sh\n");
        await daemon.WaitForReadinessAsync(others);
        await daemon.WatchReadinessAsync();
        await daemon.WaitForReadinessAsync([]);
    }

    [SystemdFact]
    public async Task Unit_that_is_missing_or_masked_is_reported_after_a_scan()
    {
        using var systemd = await PrivateSystemd.StartAsync("db.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        Assert.Equal(0, systemd.Systemctl("mask", "--runtime", "masked.service").Code);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        string[] names = ["db", "missing", "masked"];
        Target[] targets = [.. names.Select(name => new Target(name, "systemd", $$"""{"unit":"{{name}}.service"}"""))];

        await daemon.ScanAsync(1, [.. targets.Select(each => new KeeperCommand.AddScanTarget(each.Name, each.Type, each.Settings))]);
        await daemon.WatchReadinessAsync(targets);

        await daemon.WaitForReadinessAsync([new("missing", NotReadyCause.UnitMissing), new("masked", NotReadyCause.UnitMasked)]);
    }

    [Fact]
    public async Task Ping_is_answered()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        Assert.True(await daemon.Connection.SendAsync(new KeeperCommand.Ping(), CancellationToken.None));

        await daemon.WaitForEventAsync<KeeperEvent.Pong>();
    }
}
