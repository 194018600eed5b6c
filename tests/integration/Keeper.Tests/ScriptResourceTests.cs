using Membership.Keeper.Processes;
using Membership.Keeper.Scripts;
using Membership.Keeper.Services;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>
/// Tests the resource type <c>script</c>: services that an init script or a heartbeat resource script starts in the background.
/// </summary>
public class ScriptResourceTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    /// <summary>
    /// An init-style script that stores its service's process id in a file next to itself. The argument before the action is that file's
    /// extension.
    /// </summary>
    private const string ServiceInitScript = """
        #!/bin/sh
        file="$0.$1"
        alive() { [ -s "$file" ] && kill -0 "$(cat "$file")" 2>/dev/null; }
        case "$2" in
            start) echo "starts for $WHO, systemd ${SYSTEMCTL_SKIP_REDIRECT:+is not asked}"; (setsid sleep 1000 & echo $! >"$file") ;;
            stop) [ ! -e "$0.stuck" ] || { echo "the disk is busy"; exit 1; }; alive && kill "$(cat "$file")"; rm -f "$file" ;;
            status) if alive; then echo "service is running"; else echo "service is not running"; exit 3; fi ;;
        esac
        """;

    [Theory]
    [Trait("Depth", "daemons")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Script_service_survives_a_keeper_crash_and_the_restarted_keeper_stops_it(bool statusIsText)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var script = await keeper.WriteExecutableAsync("service", ServiceInitScript);
        await using (var daemon = await keeper.ConnectDaemonAsync())
        {
            await StartAsync(daemon, script, $$""","environment":{"WHO":"web"},"status_is_text":{{(statusIsText ? "true" : "false")}}""");
            await daemon.WaitForRunningAsync(1);
        }

        Assert.Contains(
            "starts for web, systemd is not asked", await File.ReadAllTextAsync(Path.Combine(keeper.Directory, "log", "web.log")),
            StringComparison.Ordinal);
        var service = await ReadServiceProcessIdAsync(script);
        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        Assert.Equal([service], keeper.ListResourceProcesses());

        await using var nextDaemon = await keeper.ConnectDaemonAsync();
        await nextDaemon.StopResourceAsync("web", 1);
        Assert.False((await nextDaemon.WaitForStoppedAsync(1)).Failed);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Nonstandard_status_exit_code_counts_as_not_running()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        // Mountpoint exits with this code.
        var script = await keeper.WriteExecutableAsync("service", ServiceInitScript.Replace("exit 3", "exit 32", StringComparison.Ordinal));

        await StartAsync(daemon, script, "");
        await daemon.WaitForRunningAsync(1);
        await daemon.StopResourceAsync("web", 1);

        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Script_resource_fails_when_its_status_reports_not_running()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await keeper.WriteExecutableAsync("service", ServiceInitScript);
        await StartAsync(daemon, script, ""","check_interval_ms":20""");
        await daemon.WaitForRunningAsync(1);

        _ = ProcessCalls.Kill(await ReadServiceProcessIdAsync(script), ProcessCalls.SignalKill);
        var stopped = await daemon.WaitForStoppedAsync(1);

        Assert.True(stopped.Failed);
        Assert.Contains(
            "the status action exited with code 3 and printed: service is not running", stopped.Reason, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Failing_stop_action_ends_with_the_processes_being_killed()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await keeper.WriteExecutableAsync("service", ServiceInitScript);
        await File.WriteAllTextAsync($"{script}.stuck", "");
        await StartAsync(daemon, script, "", stopTimeoutMs: 300);
        await daemon.WaitForRunningAsync(1);

        await daemon.StopResourceAsync("web", 1);
        await daemon.WaitForStoppedAsync(1);

        Assert.Empty(keeper.ListResourceProcesses());
        Assert.Contains(
            "the disk is busy", await File.ReadAllTextAsync(Path.Combine(keeper.Directory, "log", "web.log")), StringComparison.Ordinal);
    }

    /// <summary>
    /// A resource without processes, such as a mounted disk, cannot be killed. No other node may start it until its script has released it.
    /// </summary>
    [Theory]
    [Trait("Depth", "daemons")]
    [InlineData("exit 0")]
    [InlineData("exit 4")]            // "status unknown" in the Linux Standard Base
    [InlineData("exit 127")]          // a command that the script needs is not installed
    [InlineData("kill -KILL $$")]     // simulates the kernel's OOM killer
    public async Task Resource_without_processes_is_not_reported_stopped_until_its_status_confirms_it(string stuckStatusCommand)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await keeper.WriteExecutableAsync("service", $$"""
            #!/bin/sh
            case "$2" in
                start) touch "$0.mounted" ;;
                stop) echo stop >>"$0.stops"; [ -e "$0.stuck" ] || rm "$0.mounted" ;;
                status) [ ! -e "$0.stuck" ] || {{stuckStatusCommand}}; test -e "$0.mounted" ;;
            esac
            """);
        await StartAsync(daemon, script, "", stopTimeoutMs: 100);
        await daemon.WaitForRunningAsync(1);
        await File.WriteAllTextAsync($"{script}.stuck", "");

        await daemon.StopResourceAsync("web", 1);
        await Eventually.HoldsAsync(
            "a second stop attempt", WaitTimeout,
            () => daemon.Events.OfType<KeeperEvent.Stopped>().Any()
                || (File.Exists($"{script}.stops") && File.ReadAllLines($"{script}.stops").Length == 2));
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Stopped>());
        var stuck = await daemon.WaitForEventAsync<KeeperEvent.Troubled>(static each => each.Trouble == Trouble.Stuck);
        Assert.Equal(stuckStatusCommand != "exit 0", stuck.SurvivesFencing);

        File.Delete($"{script}.stuck");
        await daemon.WaitForStoppedAsync(1);
        Assert.False(File.Exists($"{script}.mounted"));
    }

    /// <summary>Simulates a mount that hangs in the kernel and completes long after the script that started it was killed.</summary>
    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Mount_that_completes_after_its_start_timed_out_is_still_stopped()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await keeper.WriteExecutableAsync("service", """
            #!/bin/sh
            case "$2" in
                start) setsid sh -c 'trap "" TERM; sleep 1; touch "$0.mounted"' "$0" & exec sleep 1000 ;;
                stop) rm -f "$0.mounted" ;;
                status) [ -e "$0.mounted" ] || exit 3 ;;
            esac
            """);

        await StartAsync(daemon, script, ""","start_timeout_ms":300""");

        Assert.True((await daemon.WaitForStoppedAsync(1)).Failed);
        Assert.False(File.Exists($"{script}.mounted"));
    }

    /// <summary>
    /// Simulates a container without cgroups, where only the environment marker identifies the processes that a script started.
    /// </summary>
    [NetworkFact]
    [Trait("Depth", "daemons")]
    public async Task Lease_expiry_stops_a_script_resource_with_a_hanging_status_and_no_cgroups()
    {
        await using var keeper = await KeeperHarness.StartAsync(
            wrapperCommand: ["unshare", "--mount", "sh", "-c", "mount -t tmpfs tmpfs /sys/fs/cgroup && exec \"$@\"", "sh"]);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await keeper.WriteExecutableAsync("service", """
            #!/bin/sh
            case "$2" in
                start) setsid sleep 1000 & echo $! >"$0.$1" ;;
                stop) rm -f "$0.hangs" ;;
                status) [ ! -e "$0.hangs" ] || { echo >"$0.asked"; sleep 1000; }; kill -0 "$(cat "$0.$1")" 2>/dev/null || exit 3 ;;
            esac
            """);
        await StartAsync(daemon, script, ""","check_interval_ms":20,"check_timeout_ms":1000000""");
        await daemon.WaitForRunningAsync(1);
        await File.WriteAllTextAsync($"{script}.hangs", "");
        await Eventually.HoldsAsync("a status query hang", WaitTimeout, () => File.Exists($"{script}.asked"));

        keeper.Lease.WriteDeadline(0);

        Assert.True((await daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Lease_expiry_stops_a_script_resource()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await StartAsync(daemon, await keeper.WriteExecutableAsync("service", ServiceInitScript), "");
        await daemon.WaitForRunningAsync(1);

        keeper.Lease.WriteDeadline(0);
        var stopped = await daemon.WaitForStoppedAsync(1);

        Assert.True(stopped.LeaseEnded);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [CgroupFact]
    [Trait("Depth", "daemons")]
    public async Task Lease_expiry_kills_the_script_processes_without_waiting_for_the_stop_action()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await keeper.WriteExecutableAsync("service", """
            #!/bin/sh
            case "$2" in
                start) env -i setsid -f /bin/sh -c "echo \$\$ >$0.$1; exec sleep 1000"; while [ ! -s "$0.$1" ]; do sleep 0.01; done ;;
                stop) while [ ! -e "$0.go" ]; do sleep 0.01; done ;;
                status) kill -0 "$(cat "$0.$1")" || exit 3 ;;
            esac
            """);
        await StartAsync(daemon, script, "");
        await daemon.WaitForRunningAsync(1);
        var service = await ReadServiceProcessIdAsync(script);

        keeper.Lease.WriteDeadline(0);
        await Eventually.HoldsAsync("the service process exit", WaitTimeout, () => ProcessEntry.Read(service) is not { IsZombie: false });

        await File.WriteAllTextAsync($"{script}.go", "");
        Assert.True((await daemon.WaitForStoppedAsync(1)).LeaseEnded);
    }

    /// <summary>The status text is matched with the same patterns as in heartbeat's ResourceManager.</summary>
    [Theory]
    [InlineData("httpd (pid 12) is running", true)]
    [InlineData("OK", true)]
    [InlineData("httpd is not running", false)]
    [InlineData("httpd is not currently running", false)]
    [InlineData("httpd is NOT yet\nrunning", false)]
    [InlineData("httpd is stopped", false)]
    [InlineData("ok", false)]
    [InlineData("", false)]
    public void Status_text_is_interpreted_as_heartbeat_interprets_it(string statusText, bool isRunning)
    {
        var service = new ScriptService(new ScriptSettings("/etc/init.d/httpd", StatusIsText: true));

        Assert.Equal(isRunning ? ServiceState.Running : ServiceState.Stopped, service.ParseStatus(new ExitStatus(0), statusText).State);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Warning_on_stderr_does_not_affect_the_status_text()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await keeper.WriteExecutableAsync("service", """
            #!/bin/sh
            case "$2" in
                start) touch "$0.up" ;;
                stop) rm -f "$0.up" ;;
                status) echo "warning: the old name is not used by any running service" >&2; [ -e "$0.up" ] && echo running || echo stopped ;;
            esac
            """);

        await StartAsync(daemon, script, ""","status_is_text":true,"check_interval_ms":20""");
        await daemon.WaitForRunningAsync(1);
        await daemon.StopResourceAsync("web", 1);

        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Output_of_a_timed_out_status_query_does_not_leak_into_the_next_query()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await keeper.WriteExecutableAsync("service", """
            #!/bin/sh
            case "$2" in
                start) touch "$0.up" ;;
                stop) echo stop >>"$0.stops"; rm -f "$0.up" "$0.hangs" ;;
                status) [ -e "$0.up" ] && echo running || echo gone; [ ! -e "$0.hangs" ] || sleep 1000 ;;
            esac
            """);
        await StartAsync(daemon, script, ""","status_is_text":true,"check_interval_ms":20,"check_timeout_ms":1000""", stopTimeoutMs: 2000);
        await daemon.WaitForRunningAsync(1);

        await File.WriteAllTextAsync($"{script}.hangs", "");

        Assert.Contains(
            "did not respond to a status query within 1000 ms", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.Single((await File.ReadAllTextAsync($"{script}.stops")).Trim().Split('\n'));
    }

    [Theory]
    [Trait("Depth", "daemons")]
    [InlineData(
        """{"script":"no-such-script"}""",
        "script no-such-script not found in /etc/membership/resource.d, /etc/ha.d/resource.d, /etc/init.d")]
    [InlineData("""{"script":"etc/init.d/x"}""", "script must be an absolute path or a name without a slash")]
    [InlineData("""{"script":"/bin/false"}""", "script /bin/false failed to start: the start command exited with code 1")]
    public async Task Script_start_failure_is_reported_with_its_reason(string settings, string reason)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartResourceAsync("web", 1, settings, type: "script");
        var stopped = await daemon.WaitForStoppedAsync(1);

        Assert.True(stopped.Failed);
        Assert.Contains(reason, stopped.Reason, StringComparison.Ordinal);
    }

    private static Task StartAsync(FakeDaemonConnection daemon, string script, string extraSettings, int stopTimeoutMs = 10_000) =>
        daemon.StartResourceAsync("web", 1, $$"""{"script":"{{script}}","arguments":["pid"]{{extraSettings}}}""", stopTimeoutMs, "script");

    private static async Task<int> ReadServiceProcessIdAsync(string script) =>
        int.Parse(await File.ReadAllTextAsync($"{script}.pid"), System.Globalization.CultureInfo.InvariantCulture);
}
