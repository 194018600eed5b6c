using Membership.Keeper.Systemd;
using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests that neither systemd nor the cluster cuts short a timeout that the other was given.</summary>
public class UnitTimeoutTests
{
    [Theory]
    [InlineData("5min 30s", "1min 30s", 330)]
    [InlineData("1h", "1min 30s", 900)]
    [InlineData("infinity", "1min 30s", 60)]
    [InlineData("1.500000s", "1min 30s", 60)]
    [InlineData("1min 30s", "1min 30s", 60)]
    [InlineData("3min", "3min", 60)]
    public void Unit_sets_the_default_only_with_a_longer_finite_timeout_of_its_own(string unit, string systemd, int seconds) =>
        Assert.Equal(
            TimeSpan.FromSeconds(seconds), UnitTimeouts.ChooseDefault(TimeSpan.FromSeconds(60), [Parse(unit).Start], Parse(systemd).Start));

    [Theory]
    [InlineData("1min 30s", "TimeoutStartSec=300000ms\nTimeoutStopSec=300000ms\n")]
    [InlineData("5s", "TimeoutStartSec=300000ms\n")]
    [InlineData("15min", "")]
    [InlineData("infinity", "")]
    public void Configured_timeouts_raise_those_of_the_unit_and_never_lower_them(string unit, string lines) =>
        Assert.Equal(lines, Parse("5min").FormatOverrides(Parse(unit), Parse("1min 30s"), ""));

    [Fact]
    public void Lowered_timeout_replaces_its_earlier_override() =>
        Assert.Equal("TimeoutStopSec=300000ms\n", Parse("5min").FormatOverrides(Parse("10min"), default, "TimeoutStopSec=600000ms\n"));

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Start_that_systemd_cuts_short_names_the_key_and_succeeds_once_that_is_raised()
    {
        const string Raised = """{"unit":"db.service","start_timeout_ms":120000}""";
        using var systemd = await PrivateSystemd.StartAsync(
            "db.service", "[Service]\nExecStartPre=/bin/sleep 1\nExecStart=/bin/sleep 1000\nTimeoutStartSec=100ms\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartResourceAsync("db", 1, """{"unit":"db.service"}""", type: "systemd");
        Assert.Contains("after 0.1 s; set a start_timeout", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);

        await daemon.WatchReadinessAsync(new KeeperCommand.AddReadinessTarget("db", "systemd", Raised) { StopTimeoutMs = 300_000 });
        await daemon.WaitForReadinessAsync([]);
        await daemon.ScanUnmanagedResourcesAsync(1, new KeeperCommand.AddScanTarget("db", "systemd", Raised));
        await Eventually.HoldsAsync("systemd load the drop-in", TimeSpan.FromSeconds(20), () =>
            systemd.Systemctl("show", "--property=TimeoutStopUSec", "--value", "db").Output.Trim() == "5min");

        await daemon.StartResourceAsync("db", 2, Raised, type: "systemd");
        await daemon.WaitForRunningAsync(2);
    }

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Stop_timeout_that_is_configured_during_a_stop_replaces_the_limit_of_the_unit()
    {
        const string Settings = """{"unit":"db.service"}""";
        using var systemd = await PrivateSystemd.StartAsync(
            "db.service", "[Service]\nExecStart=/bin/sleep 1000\nKillSignal=SIGCONT\nTimeoutStopSec=15min\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartResourceAsync("db", 1, Settings, ResourceDefaults.StopTimeoutMs, "systemd");
        await daemon.WaitForRunningAsync(1);
        await daemon.StopResourceAsync("db", 1);
        await Eventually.HoldsAsync(
            "the stop begin", TimeSpan.FromSeconds(20), () => systemd.Systemctl("is-active", "db").Output.Trim() == "deactivating");

        await daemon.WatchReadinessAsync(new KeeperCommand.AddReadinessTarget("db", "systemd", Settings) { StopTimeoutMs = 100 });

        var stopped = await daemon.WaitForStoppedAsync(1);
        Assert.False(stopped.Failed);
        Assert.EndsWith("it had not stopped within 0.1 s, and was stopped by force", stopped.Reason, StringComparison.Ordinal);
    }

    [SystemdTheory]
    [Trait("Depth", "daemons")]
    [InlineData(false, "ExecStartPre=/bin/sleep 1000\nTimeoutStartSec=10min", 600)]
    [InlineData(true, "KillSignal=SIGCONT\nTimeoutStopSec=15min", 900)]
    public async Task Longer_limit_of_a_unit_is_reported(bool isStop, string lines, int seconds)
    {
        using var systemd = await PrivateSystemd.StartAsync("db.service", $"[Service]\nExecStart=/bin/sleep 1000\n{lines}\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartResourceAsync("db", 1, """{"unit":"db.service"}""", ResourceDefaults.StopTimeoutMs, "systemd");
        if (isStop)
        {
            await daemon.WaitForRunningAsync(1);
            await daemon.StopResourceAsync("db", 1);
        }

        var report = await daemon.WaitForEventAsync<KeeperEvent.TimeLeft>();
        systemd.Systemctl("kill", "--signal=SIGKILL", "db");

        Assert.Equal(isStop, report.IsStop);
        Assert.InRange(report.LeftMs / 1000.0, seconds - 30, seconds);
    }

    private static UnitTimeouts Parse(string both) =>
        UnitTimeouts.ParseDefaults($"DefaultTimeoutStartUSec={both}\nDefaultTimeoutStopUSec={both}");
}
