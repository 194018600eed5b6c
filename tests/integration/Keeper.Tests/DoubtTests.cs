using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests services whose status query hangs or reports a wrong state.</summary>
public class DoubtTests
{
    private const string Unit = "web.service";
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task A_status_that_hangs_for_a_moment_is_told_and_is_no_failure_and_one_that_hangs_on_is()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        var script = await keeper.WriteAsync("service", """
            #!/bin/sh
            case "$1" in
                start) touch "$0.up" ;;
                stop) rm "$0.up" ;;
                status) [ ! -e "$0.hangs" ] || sleep 1000; test -e "$0.up" ;;
            esac
            """);
        await daemon.StartAsync("web", 1, $$"""{"script":"{{script}}","check_interval_ms":20,"check_timeout_ms":1000}""", type: "script");
        await daemon.RunsAsync(1);

        await File.WriteAllTextAsync($"{script}.hangs", "");
        var trouble = await daemon.SeeAsync<KeeperEvent.Troubled>();
        Assert.Equal((HeldResourceProblem.Unknown, $"script {script} did not respond to a status query within 1000 ms"), (trouble.Trouble, trouble.Reason));
        File.Delete($"{script}.hangs");
        await Eventually.HoldsAsync("the resource be reported as running again", Deadline, () => daemon.Told.OfType<KeeperEvent.Running>().Count() == 2);

        // The stop cannot complete either while it is unknown whether any part of the service still runs.
        await File.WriteAllTextAsync($"{script}.hangs", "");
        await daemon.SeeAsync<KeeperEvent.Troubled>(static told => told.Trouble == HeldResourceProblem.Stopping);
        Assert.Empty(daemon.Told.OfType<KeeperEvent.Stopped>());
        File.Delete($"{script}.hangs");
        Assert.True((await daemon.StoppedAsync(1)).Failed);
    }

    [Fact]
    public async Task A_daemon_of_the_first_release_is_told_no_word_that_it_does_not_know()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync(version: null);
        var script = await keeper.WriteAsync("service", "#!/bin/sh\n[ \"$1\" != status ] || [ ! -e \"$0.hangs\" ] || sleep 1000\n[ \"$1\" != stop ] || touch \"$0.gone\"\n[ \"$1\" != status ] || [ ! -e \"$0.gone\" ]\n");
        await daemon.StartAsync("web", 1, $$"""{"script":"{{script}}","check_interval_ms":20,"check_timeout_ms":1000}""", type: "script");
        await daemon.RunsAsync(1);
        await File.WriteAllTextAsync($"{script}.hangs", "");
        await Eventually.HoldsAsync("the keeper log the status timeout", Deadline, () => keeper.Log.Contains("did not respond to a status query within", StringComparison.Ordinal));
        File.Delete($"{script}.hangs");

        await daemon.StopAsync("web", 1);
        await daemon.StoppedAsync(1);

        Assert.Empty(daemon.Told.OfType<KeeperEvent.Troubled>());
    }

    [SystemdFact]
    public async Task Systemd_executes_itself_anew_again_and_again_and_a_restart_by_hand_takes_its_time_and_nothing_has_failed()
    {
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nExecStart=/bin/sleep 1000\nExecStop=/bin/sleep 2\n");
        await using var keeper = await KeeperRun.StartAsync(through: systemd.Through);
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartAsync("web", 1, $$"""{"unit":"{{Unit}}","check_interval_ms":20}""", type: "systemd");
        await daemon.RunsAsync(1);
        var process = systemd.Say("show", "--property=MainPID", Unit).Output;

        for (var i = 0; i < 3; i++) systemd.Say("daemon-reexec");
        Assert.Equal(process, systemd.Say("show", "--property=MainPID", Unit).Output);

        Assert.Equal(0, systemd.Say("restart", Unit).Code);
        await daemon.SeeAsync<KeeperEvent.Troubled>(static told => told.Trouble == HeldResourceProblem.Starting);
        await Eventually.HoldsAsync("the resource be reported as running again", Deadline, () => daemon.Told[^1] is KeeperEvent.Running);
        Assert.Empty(daemon.Told.OfType<KeeperEvent.Stopped>());
    }

    [SystemdFact]
    public async Task A_unit_that_systemd_starts_again_has_failed_and_is_noticed_before_its_next_check()
    {
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nExecStart=/bin/sh -c 'test ! -e /run/broken && exec sleep 1000'\nRestart=always\nRestartSec=5\n");
        await using var keeper = await KeeperRun.StartAsync(through: systemd.Through);
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartAsync("web", 1, $$"""{"unit":"{{Unit}}","check_interval_ms":1000000}""", type: "systemd");
        await daemon.RunsAsync(1);

        systemd.Say("kill", "--signal=SIGKILL", Unit);

        Assert.True((await daemon.StoppedAsync(1)).Failed);
        Assert.NotEqual(0, systemd.Say("is-active", Unit).Code);
    }

    [SystemdFact]
    public async Task An_init_script_whose_unit_is_masked_does_not_run_whatever_it_says()
    {
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nExecStart=/bin/sleep 1000\n");
        systemd.Write("old", "#!/bin/sh\n. /lib/lsb/init-functions\nexit 0\n");
        Assert.Equal(0, systemd.Say("mask", "--runtime", "old").Code);
        await using var keeper = await KeeperRun.StartAsync(through: systemd.Through);
        await using var daemon = await keeper.GreetAsync();

        await daemon.StartAsync("old", 1, """{"script":"old"}""", type: "script");

        Assert.Contains("its unit old.service is masked on this node, so its init.d script does nothing. Run: systemctl unmask old.service", (await daemon.StoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.Empty(await daemon.LookAsync(1, new KeeperCommand.AddScanTarget("old", "script", """{"script":"old"}""")));
    }

    [SystemdFact]
    public async Task An_init_script_whose_unit_is_masked_while_it_runs_has_stopped_when_its_processes_have()
    {
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nExecStart=/bin/sleep 1000\n");
        systemd.Write("old", """
            #!/bin/sh
            . /lib/lsb/init-functions
            case "$1" in
                start) setsid sleep 1000 & ;;
                status) [ -e /run/up ] || exit 3 ;;
            esac
            [ "$1" != start ] || touch /run/up
            """);
        await using var keeper = await KeeperRun.StartAsync(through: systemd.Through);
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartAsync("old", 1, """{"script":"old"}""", stopTimeoutMs: 1000, type: "script");
        await daemon.RunsAsync(1);

        Assert.Equal(0, systemd.Say("mask", "--runtime", "old").Code);
        await daemon.StopAsync("old", 1);

        Assert.False((await daemon.StoppedAsync(1)).Failed);
        Assert.Empty(keeper.Marked());
    }

    // If the keeper reported the disk as stopped, another node would mount it too.
    [SystemdFact]
    public async Task A_disk_whose_script_is_masked_while_it_is_mounted_is_held_until_the_script_can_stop_it()
    {
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nExecStart=/bin/sleep 1000\n");
        systemd.Write("disk", """
            #!/bin/sh
            . /lib/lsb/init-functions
            case "$1" in
                start) touch /run/mounted ;;
                stop) rm /run/mounted ;;
                status) [ -e /run/mounted ] || exit 3 ;;
            esac
            """);
        await using var keeper = await KeeperRun.StartAsync(through: systemd.Through);
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartAsync("disk", 1, """{"script":"disk"}""", stopTimeoutMs: 100, type: "script");
        await daemon.RunsAsync(1);

        Assert.Equal(0, systemd.Say("mask", "--runtime", "disk").Code);
        await daemon.StopAsync("disk", 1);
        await daemon.SeeAsync<KeeperEvent.Troubled>(static told => told.Reason.Contains("Run: systemctl unmask disk.service", StringComparison.Ordinal));
        Assert.Empty(daemon.Told.OfType<KeeperEvent.Stopped>());

        Assert.Equal(0, systemd.Say("unmask", "--runtime", "disk").Code);
        Assert.False((await daemon.StoppedAsync(1)).Failed);
    }
}
