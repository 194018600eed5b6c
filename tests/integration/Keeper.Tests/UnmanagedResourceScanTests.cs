using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the scan for unmanaged resources: those that run on this node although the cluster did not start them.</summary>
[Trait("Depth", "daemons")]
public class UnmanagedResourceScanTests
{
    private static readonly string[] Units = ["db", "idle", "missing"];

    [Fact]
    public async Task Scan_finds_an_address_and_a_service_that_the_cluster_did_not_start()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        var found = await daemon.ScanAsync(1,
            new KeeperCommand.AddScanTarget("own-ip", "ip", """{"address":"127.0.0.1/8"}"""),
            new KeeperCommand.AddScanTarget("other-ip", "ip", """{"address":"192.0.2.7/24"}"""),
            new KeeperCommand.AddScanTarget("up", "script", """{"script":"/bin/true"}"""),
            new KeeperCommand.AddScanTarget("down", "script", """{"script":"/bin/false"}"""),
            new KeeperCommand.AddScanTarget("none", "script", """{"script":"no-such-script"}"""),
            new KeeperCommand.AddScanTarget("web", "process", """{"command":["/bin/true"]}"""));

        Assert.Equal(["own-ip", "up"], found.Names.Order());
        Assert.Equal(["down", "none", "other-ip"], found.Inactive!.Order());
    }

    [Theory]
    [InlineData("exit 3", "", true)]
    [InlineData("exit 4", "", false)]
    [InlineData("exit 127", "", false)]
    [InlineData("kill -9 $$", "", false)]
    [InlineData("sleep 1000", ",\"check_timeout_ms\":100", false)]
    [InlineData("exit 0", ",\"monitor\":false", true)]
    [InlineData("rm $0; exit 127", ",\"status_is_text\":true", true)]
    public async Task Script_is_inactive_only_on_a_definite_answer(string status, string settings, bool isInactive)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        var result = await daemon.ScanAsync(1, await CreateScriptAsync(keeper, "db", status, settings));

        Assert.Empty(result.Names);
        Assert.Equal(isInactive ? ["db"] : [], result.Inactive!);
    }

    [Fact]
    public async Task Scripts_run_concurrently_and_a_second_scan_waits_for_the_first()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var (slow, quick) = (await CreateBlockedScriptAsync(keeper), await CreateScriptAsync(keeper, "quick", "touch $0.ran; exit 3"));

        await daemon.RequestScanAsync(1, slow, quick);
        await daemon.RequestScanAsync(2, quick);
        await WaitForScriptAsync(keeper, "quick");
        await UnblockAsync(keeper);

        Assert.Equal(["slow", "quick"], (await daemon.WaitForScanAsync(1)).Inactive!);
        Assert.Equal(["quick"], (await daemon.WaitForScanAsync(2)).Inactive!);
    }

    [Fact]
    public async Task Resource_that_is_started_and_stopped_during_the_scan_is_not_covered()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.RequestScanAsync(1, await CreateBlockedScriptAsync(keeper));
        await WaitForScriptAsync(keeper, "slow");

        await daemon.StartShellProcessAsync("slow", 1, "exit 0");
        await daemon.WaitForStoppedAsync(1);
        await UnblockAsync(keeper);

        Assert.True(await daemon.WaitForScanAsync(1) is { Names: [], Inactive: [] });
    }

    [Fact]
    public async Task Result_is_not_sent_to_a_later_connection()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.RequestScanAsync(1, await CreateBlockedScriptAsync(keeper));
        await WaitForScriptAsync(keeper, "slow");

        await using var next = await keeper.ConnectDaemonAsync();
        await UnblockAsync(keeper);

        Assert.Empty((await next.ScanAsync(1)).Inactive!);
    }

    [SystemdFact]
    public async Task Only_stopped_and_missing_units_are_inactive_and_warnings_outlast_a_partial_scan()
    {
        const string Service = "[Service]\nExecStart=/bin/sleep 1000\n";
        using var systemd = await PrivateSystemd.StartAsync("idle.service", $"{Service}[Install]\nWantedBy=default.target\n");
        systemd.AddUnit("starting.service", $"{Service}Type=oneshot\n");
        systemd.AddUnit("stopping.service", $"{Service}ExecStop=/bin/sh -c 'while test ! -e /run/done; do sleep 0.1; done'\n");
        Assert.Equal(0, systemd.Systemctl("enable", "idle").Code);
        Assert.Equal(0, systemd.Systemctl("start", "stopping").Code);
        Assert.Equal(0, systemd.Systemctl("stop", "--no-block", "stopping").Code);
        Assert.Equal(0, systemd.Systemctl("start", "--no-block", "starting").Code);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        string[] units = ["idle", "template@", "starting", "stopping", "missing"];

        var result = await daemon.ScanAsync(
            1, [.. units.Select(static unit => new KeeperCommand.AddScanTarget(unit, "systemd", $$"""{"unit":"{{unit}}.service"}"""))]);
        ExternalCommand.Run(systemd.WrapperCommand[0], [.. systemd.WrapperCommand[1..], "touch", "/run/done"]);

        Assert.Equal(["idle", "missing"], result.Inactive!);
        Assert.Equal([Assert.Single(result.Remarks!)], (await daemon.ScanAsync(2)).Remarks!);
        Assert.Empty((await daemon.ScanAsync(3)).Remarks!);
    }

    [SystemdTheory]
    [InlineData("true", true)]
    [InlineData("mkdir -p /run/systemd/system", false)]
    public async Task Unit_is_inactive_on_a_host_without_systemd_but_not_if_systemd_is_unreachable(string setup, bool isInactive)
    {
        await using var keeper = await KeeperHarness.StartAsync(
            wrapperCommand: ["unshare", "--mount", "sh", "-c", $"mount -t tmpfs tmpfs /run && {setup} && exec \"$@\"", "sh"]);
        await using var daemon = await keeper.ConnectDaemonAsync();

        var result = await daemon.ScanAsync(1, new KeeperCommand.AddScanTarget("db", "systemd", """{"unit":"db.service"}"""));

        Assert.Equal(isInactive ? ["db"] : [], result.Inactive!);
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

    private static async Task<KeeperCommand.AddScanTarget> CreateScriptAsync(
        KeeperHarness keeper, string name, string status, string settings = "") =>
        new(name, "script", $$"""{"script":"{{await keeper.WriteExecutableAsync(name, $"#!/bin/sh\n{status}\n")}}"{{settings}}}""");

    private static Task<KeeperCommand.AddScanTarget> CreateBlockedScriptAsync(KeeperHarness keeper) =>
        CreateScriptAsync(keeper, "slow", "touch $0.ran; while [ ! -e $0.go ]; do sleep 0.05; done; exit 3");

    private static Task UnblockAsync(KeeperHarness keeper) => File.WriteAllTextAsync(Path.Combine(keeper.Directory, "slow.go"), "");

    private static Task WaitForScriptAsync(KeeperHarness keeper, string name) =>
        Eventually.HoldsAsync("the script run", TimeSpan.FromSeconds(20), () => File.Exists(Path.Combine(keeper.Directory, $"{name}.ran")));
}
