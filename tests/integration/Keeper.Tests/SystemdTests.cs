using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the resource type <c>systemd</c> against a real systemd.</summary>
public class SystemdTests
{
    private const string Unit = "web.service";

    [SystemdFact]
    public async Task A_unit_lives_on_without_the_keeper_and_the_next_one_stops_it()
    {
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nExecStart=/bin/sleep 1000\n[Install]\nWantedBy=default.target\n");
        Assert.Equal(0, systemd.Say("enable", Unit).Code);
        await using var keeper = await KeeperRun.StartAsync(through: systemd.Through);
        await using (var daemon = await keeper.GreetAsync())
        {
            await StartAsync(daemon);
            await daemon.RunsAsync(1);
            await daemon.LookAsync(1);
        }

        Assert.Contains("web: unit web.service is enabled to start at boot, but only the cluster may start it. Run: systemctl disable web.service", keeper.Log, StringComparison.Ordinal);
        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        Assert.Equal(0, systemd.Say("is-active", Unit).Code);

        await using var next = await keeper.GreetAsync();
        await next.StopAsync("web", 1);
        Assert.False((await next.StoppedAsync(1)).Failed);
        Assert.NotEqual(0, systemd.Say("is-active", Unit).Code);
    }

    [SystemdFact]
    public async Task The_systemd_of_a_test_moves_no_process_but_its_own()
    {
        var before = await File.ReadAllTextAsync("/proc/self/cgroup");
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nExecStart=/bin/sleep 1000\n");

        Assert.Contains("/systemd-of-a-test-", systemd.Say("show", "--property=ControlGroup", "init.scope").Output, StringComparison.Ordinal);
        Assert.Equal(before, await File.ReadAllTextAsync("/proc/self/cgroup"));
    }

    [SystemdFact]
    public async Task A_unit_that_fails_is_told_with_what_systemd_says()
    {
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nExecStart=/bin/sleep 1000\n");
        await using var keeper = await KeeperRun.StartAsync(through: systemd.Through);
        await using var daemon = await keeper.GreetAsync();
        await StartAsync(daemon);
        await daemon.RunsAsync(1);

        systemd.Say("kill", "--signal=SIGKILL", Unit);

        Assert.Contains("unit web.service is failed (signal)", (await daemon.StoppedAsync(1)).Reason, StringComparison.Ordinal);
        await daemon.StartAsync("other", 2, """{"unit":"other.service"}""", type: "systemd");
        Assert.Contains("other.service not found", (await daemon.StoppedAsync(2)).Reason, StringComparison.Ordinal);
    }

    [SystemdFact]
    public async Task A_unit_that_does_not_want_to_end_is_killed_with_the_lease()
    {
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nExecStart=/bin/sh -c \"trap '' TERM; while :; do sleep 1; done\"\nRestart=always\nRestartSec=10ms\n");
        await using var keeper = await KeeperRun.StartAsync(through: systemd.Through);
        await using var daemon = await keeper.GreetAsync();
        await StartAsync(daemon);
        await daemon.RunsAsync(1);

        keeper.Lease.Write(0);

        Assert.True((await daemon.StoppedAsync(1)).LeaseEnded);
        Assert.NotEqual(0, systemd.Say("is-active", Unit).Code);
    }

    [SystemdFact]
    public async Task What_a_script_has_handed_over_to_systemd_is_killed_with_the_lease_and_does_not_wait_for_its_stop()
    {
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nExecStart=/bin/sleep 1000\nExecStop=/usr/bin/tail --pid=$MAINPID --sleep-interval=0.1 -f /dev/null\nTimeoutStopSec=60\n");
        systemd.Write("web", """
            #!/bin/sh
            case "$1" in
                status) systemctl --quiet is-active web || exit 3 ;;
                *) systemctl "$1" web ;;
            esac
            """);
        await using var keeper = await KeeperRun.StartAsync(through: systemd.Through);
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartAsync("web", 1, """{"script":"web"}""", stopTimeoutMs: 1_000_000, type: "script");
        await daemon.RunsAsync(1);

        keeper.Lease.Write(0);

        Assert.True((await daemon.StoppedAsync(1)).LeaseEnded);
        Assert.NotEqual(0, systemd.Say("is-active", Unit).Code);
    }

    // Debian packages its databases this way: postgresql.service runs nothing, and each database cluster has a unit that is PartOf it.
    [SystemdFact]
    public async Task A_unit_that_only_stands_for_others_ends_with_them_and_has_stopped_when_they_have()
    {
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Unit]\nWants=main.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n");
        systemd.Describe("main.service", $"[Unit]\nPartOf={Unit}\nBefore={Unit}\n[Service]\nExecStart=/bin/sleep 1000\nExecStop=/bin/sleep 1\n");
        await using var keeper = await KeeperRun.StartAsync(through: systemd.Through);
        await using var daemon = await keeper.GreetAsync();
        await StartAsync(daemon);
        await daemon.RunsAsync(1);

        await daemon.StopAsync("web", 1);
        Assert.False((await daemon.StoppedAsync(1)).Failed);
        Assert.Equal("inactive", systemd.Say("is-active", "main.service").Output.Trim());

        await daemon.StartAsync("web", 2, $$"""{"unit":"{{Unit}}","check_interval_ms":100}""", type: "systemd");
        await daemon.RunsAsync(2);
        systemd.Say("kill", "--signal=SIGKILL", "main.service");
        Assert.Contains("its member unit main.service is failed (signal)", (await daemon.StoppedAsync(2)).Reason, StringComparison.Ordinal);
    }

    [SystemdFact]
    public async Task What_systemd_leaves_behind_when_a_unit_has_stopped_ends_first()
    {
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nKillMode=process\nExecStart=/bin/sh -c \"/bin/sleep 98765 & exec /bin/sleep 1000\"\n");
        await using var keeper = await KeeperRun.StartAsync(through: systemd.Through);
        await using var daemon = await keeper.GreetAsync();
        await StartAsync(daemon);
        await daemon.RunsAsync(1);

        await daemon.StopAsync("web", 1);

        Assert.False((await daemon.StoppedAsync(1)).Failed);
        Assert.NotEqual(0, Command.Execute("pgrep", "-f", "^/bin/sleep 98765$").Code);
    }

    private static Task StartAsync(TestDaemon daemon) => daemon.StartAsync("web", 1, $$"""{"unit":"{{Unit}}","check_interval_ms":100}""", type: "systemd");
}

/// <summary>Marks a test that starts a private systemd. Where that is not possible, the test is skipped with the reason.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class SystemdFactAttribute : FactAttribute
{
    public SystemdFactAttribute() => Skip = Requirements.Missing("unshare", "nsenter", "systemctl") ?? new GroupFactAttribute().Skip;
}
