using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests services whose status query hangs or reports a wrong state.</summary>
[Trait("Depth", "daemons")]
public class UnreliableStatusTests
{
    private const string Unit = "web.service";
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Status_query_that_hangs_once_is_reported_and_one_that_keeps_hanging_fails_the_resource()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await keeper.WriteExecutableAsync("service", """
            #!/bin/sh
            case "$1" in
                start) touch "$0.up" ;;
                stop) rm "$0.up" ;;
                status) [ ! -e "$0.hangs" ] || sleep 1000; test -e "$0.up" ;;
            esac
            """);
        await daemon.StartResourceAsync(
            "web", 1, $$"""{"script":"{{script}}","check_interval_ms":20,"check_timeout_ms":1000}""", type: "script");
        await daemon.WaitForRunningAsync(1);

        await File.WriteAllTextAsync($"{script}.hangs", "");
        var problem = await daemon.WaitForEventAsync<KeeperEvent.Troubled>();
        Assert.Equal(
            (Trouble.Unknown, $"script {script} did not respond to a status query within 1000 ms"),
            (problem.Trouble, problem.Reason));
        File.Delete($"{script}.hangs");
        await Eventually.HoldsAsync(
            "the resource be reported as running again", WaitTimeout, () => daemon.Events.OfType<KeeperEvent.Running>().Count() == 2);

        // The stop cannot complete either while it is unknown whether any part of the service still runs.
        await File.WriteAllTextAsync($"{script}.hangs", "");
        await daemon.WaitForEventAsync<KeeperEvent.Troubled>(static keeperEvent => keeperEvent.Trouble == Trouble.Stopping);
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Stopped>());
        File.Delete($"{script}.hangs");
        Assert.True((await daemon.WaitForStoppedAsync(1)).Failed);
    }

    [SystemdFact]
    public async Task Systemd_reexec_and_a_slow_manual_unit_restart_do_not_fail_the_resource()
    {
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nExecStart=/bin/sleep 1000\nExecStop=/bin/sleep 2\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartResourceAsync("web", 1, $$"""{"unit":"{{Unit}}","check_interval_ms":20}""", type: "systemd");
        await daemon.WaitForRunningAsync(1);
        var mainPid = systemd.Systemctl("show", "--property=MainPID", Unit).Output;

        for (var i = 0; i < 3; i++) systemd.Systemctl("daemon-reexec");
        Assert.Equal(mainPid, systemd.Systemctl("show", "--property=MainPID", Unit).Output);

        Assert.Equal(0, systemd.Systemctl("restart", Unit).Code);
        await daemon.WaitForEventAsync<KeeperEvent.Troubled>(static keeperEvent => keeperEvent.Trouble == Trouble.Starting);
        await Eventually.HoldsAsync(
            "the resource be reported as running again", WaitTimeout, () => daemon.Events[^1] is KeeperEvent.Running);
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Stopped>());
    }

    [SystemdFact]
    public async Task Unit_that_systemd_auto_restarts_is_reported_as_failed_before_the_next_health_check()
    {
        using var systemd = await PrivateSystemd.StartAsync(
            Unit, "[Service]\nExecStart=/bin/sh -c 'test ! -e /run/broken && exec sleep 1000'\nRestart=always\nRestartSec=5\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartResourceAsync("web", 1, $$"""{"unit":"{{Unit}}","check_interval_ms":1000000}""", type: "systemd");
        await daemon.WaitForRunningAsync(1);

        systemd.Systemctl("kill", "--signal=SIGKILL", Unit);

        Assert.True((await daemon.WaitForStoppedAsync(1)).Failed);
        Assert.NotEqual(0, systemd.Systemctl("is-active", Unit).Code);
    }

    [SystemdFact]
    public async Task Init_script_with_a_masked_unit_counts_as_not_running_whatever_its_status_reports()
    {
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nExecStart=/bin/sleep 1000\n");
        systemd.WriteInitScript("old", "#!/bin/sh\n. /lib/lsb/init-functions\nexit 0\n");
        Assert.Equal(0, systemd.Systemctl("mask", "--runtime", "old").Code);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartResourceAsync("old", 1, """{"script":"old"}""", type: "script");

        Assert.Contains(
            "its unit old.service is masked on this node, so its init.d script does nothing. Run: systemctl unmask old.service",
            (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.Empty(await daemon.ScanUnmanagedResourcesAsync(1, new KeeperCommand.AddScanTarget("old", "script", """{"script":"old"}""")));
    }

    [SystemdFact]
    public async Task Init_script_masked_while_running_counts_as_stopped_once_its_processes_exit()
    {
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nExecStart=/bin/sleep 1000\n");
        systemd.WriteInitScript("old", """
            #!/bin/sh
            . /lib/lsb/init-functions
            case "$1" in
                start) setsid sleep 1000 & ;;
                status) [ -e /run/up ] || exit 3 ;;
            esac
            [ "$1" != start ] || touch /run/up
            """);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartResourceAsync("old", 1, """{"script":"old"}""", stopTimeoutMs: 1000, type: "script");
        await daemon.WaitForRunningAsync(1);

        Assert.Equal(0, systemd.Systemctl("mask", "--runtime", "old").Code);
        await daemon.StopResourceAsync("old", 1);

        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    // If the keeper reported the disk as stopped, another node would mount it too.
    [SystemdFact]
    public async Task Mounted_disk_with_a_masked_script_is_not_reported_stopped_until_it_is_unmasked()
    {
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nExecStart=/bin/sleep 1000\n");
        systemd.WriteInitScript("disk", """
            #!/bin/sh
            . /lib/lsb/init-functions
            case "$1" in
                start) touch /run/mounted ;;
                stop) rm /run/mounted ;;
                status) [ -e /run/mounted ] || exit 3 ;;
            esac
            """);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartResourceAsync("disk", 1, """{"script":"disk"}""", stopTimeoutMs: 100, type: "script");
        await daemon.WaitForRunningAsync(1);

        Assert.Equal(0, systemd.Systemctl("mask", "--runtime", "disk").Code);
        await daemon.StopResourceAsync("disk", 1);
        await daemon.WaitForEventAsync<KeeperEvent.Troubled>(
            static keeperEvent => keeperEvent.Reason.Contains("Run: systemctl unmask disk.service", StringComparison.Ordinal));
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Stopped>());

        Assert.Equal(0, systemd.Systemctl("unmask", "--runtime", "disk").Code);
        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
    }
}
