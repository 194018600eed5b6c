using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the resource type <c>systemd</c> against a real systemd.</summary>
[Trait("Depth", "daemons")]
public class SystemdTests
{
    private const string Unit = "web.service";

    [SystemdFact]
    public async Task Unit_survives_a_keeper_crash_and_the_restarted_keeper_stops_it()
    {
        using var systemd = await PrivateSystemd.StartAsync(
            Unit, "[Service]\nExecStart=/bin/sleep 1000\n[Install]\nWantedBy=default.target\n");
        Assert.Equal(0, systemd.Systemctl("enable", Unit).Code);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using (var daemon = await keeper.ConnectDaemonAsync())
        {
            await StartAsync(daemon);
            await daemon.WaitForRunningAsync(1);
            await daemon.ScanUnmanagedResourcesAsync(1);
        }

        await keeper.WaitForLogAsync(
            "web: unit web.service is enabled to start at boot, but only the cluster may start it. Run: systemctl disable web.service");
        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        Assert.Equal(0, systemd.Systemctl("is-active", Unit).Code);

        await using var nextDaemon = await keeper.ConnectDaemonAsync();
        await nextDaemon.StopResourceAsync("web", 1);
        Assert.False((await nextDaemon.WaitForStoppedAsync(1)).Failed);
        Assert.NotEqual(0, systemd.Systemctl("is-active", Unit).Code);
    }

    [SystemdFact]
    public async Task Private_systemd_does_not_move_the_test_process_to_another_cgroup()
    {
        var before = await File.ReadAllTextAsync("/proc/self/cgroup");
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nExecStart=/bin/sleep 1000\n");

        Assert.Contains(
            "/systemd-of-a-test-", systemd.Systemctl("show", "--property=ControlGroup", "init.scope").Output, StringComparison.Ordinal);
        Assert.Equal(before, await File.ReadAllTextAsync("/proc/self/cgroup"));
    }

    [SystemdFact]
    public async Task Unit_failure_is_reported_with_the_reason_from_systemd()
    {
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nExecStart=/bin/sleep 1000\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await StartAsync(daemon);
        await daemon.WaitForRunningAsync(1);

        systemd.Systemctl("kill", "--signal=SIGKILL", Unit);

        Assert.Contains("unit web.service is failed (signal)", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        await daemon.StartResourceAsync("other", 2, """{"unit":"other.service"}""", type: "systemd");
        Assert.Contains("other.service not found", (await daemon.WaitForStoppedAsync(2)).Reason, StringComparison.Ordinal);
    }

    [SystemdFact]
    public async Task Lease_expiry_kills_a_unit_that_ignores_sigterm()
    {
        using var systemd = await PrivateSystemd.StartAsync(
            Unit, "[Service]\nExecStart=/bin/sh -c \"trap '' TERM; while :; do sleep 1; done\"\nRestart=always\nRestartSec=10ms\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await StartAsync(daemon);
        await daemon.WaitForRunningAsync(1);

        keeper.Lease.WriteDeadline(0);

        Assert.True((await daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.NotEqual(0, systemd.Systemctl("is-active", Unit).Code);
    }

    [SystemdFact]
    public async Task Lease_expiry_kills_a_unit_started_by_an_init_script_without_waiting_for_its_stop()
    {
        using var systemd = await PrivateSystemd.StartAsync(
            Unit,
            "[Service]\nExecStart=/bin/sleep 1000\nExecStop=/usr/bin/tail --pid=$MAINPID --sleep-interval=0.1 -f /dev/null\n"
            + "TimeoutStopSec=60\n");
        systemd.WriteInitScript("web", """
            #!/bin/sh
            case "$1" in
                status) systemctl --quiet is-active web || exit 3 ;;
                *) systemctl "$1" web ;;
            esac
            """);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartResourceAsync("web", 1, """{"script":"web"}""", stopTimeoutMs: 1_000_000, type: "script");
        await daemon.WaitForRunningAsync(1);

        keeper.Lease.WriteDeadline(0);

        Assert.True((await daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.NotEqual(0, systemd.Systemctl("is-active", Unit).Code);
    }

    // Debian packages its databases this way: postgresql.service runs nothing, and each database cluster has a unit that is PartOf it.
    [SystemdFact]
    public async Task Umbrella_unit_fails_with_its_member_units_and_is_stopped_only_when_they_are()
    {
        using var systemd = await PrivateSystemd.StartAsync(
            Unit, "[Unit]\nWants=main.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n");
        systemd.AddUnit(
            "main.service", $"[Unit]\nPartOf={Unit}\nBefore={Unit}\n[Service]\nExecStart=/bin/sleep 1000\nExecStop=/bin/sleep 1\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await StartAsync(daemon);
        await daemon.WaitForRunningAsync(1);

        await daemon.StopResourceAsync("web", 1);
        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
        Assert.Equal("inactive", systemd.Systemctl("is-active", "main.service").Output.Trim());

        await daemon.StartResourceAsync("web", 2, $$"""{"unit":"{{Unit}}","check_interval_ms":100}""", type: "systemd");
        await daemon.WaitForRunningAsync(2);
        systemd.Systemctl("kill", "--signal=SIGKILL", "main.service");
        Assert.Contains(
            "its member unit main.service is failed (signal)", (await daemon.WaitForStoppedAsync(2)).Reason, StringComparison.Ordinal);
    }

    [SystemdFact]
    public async Task Processes_that_systemd_leaves_behind_are_killed_before_the_stop_is_reported()
    {
        using var systemd = await PrivateSystemd.StartAsync(
            Unit, "[Service]\nKillMode=process\nExecStart=/bin/sh -c \"/bin/sleep 98765 & exec /bin/sleep 1000\"\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await StartAsync(daemon);
        await daemon.WaitForRunningAsync(1);

        await daemon.StopResourceAsync("web", 1);

        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
        Assert.NotEqual(0, ExternalCommand.Execute("pgrep", "-f", "^/bin/sleep 98765$").Code);
    }

    private static Task StartAsync(FakeDaemonConnection daemon) =>
        daemon.StartResourceAsync("web", 1, $$"""{"unit":"{{Unit}}","check_interval_ms":100}""", type: "systemd");
}

/// <summary>Marks a test that starts a private systemd. Where that is not possible, the test is skipped with the reason.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class SystemdFactAttribute : FactAttribute
{
    public SystemdFactAttribute() =>
        Skip = NamespaceTestRequirements.DescribeMissing("unshare", "nsenter", "systemctl") ?? new CgroupFactAttribute().Skip;
}
