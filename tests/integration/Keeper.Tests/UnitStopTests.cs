using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests units whose workload runs outside their cgroup. Such a unit counts as stopped only after its stop commands have succeeded.</summary>
/// <remarks>A file represents the workload, so no signal can stop it. <c>DIR/docker</c> simulates the client of a container engine.</remarks>
public class UnitStopTests
{
    private const string Oneshot = "Type=oneshot\nRemainAfterExit=yes\nExecStart=DIR/workload start\n";
    private const string Attached = "ExecStart=DIR/docker run\n";
    private const string Daemon = "ExecStart=DIR/workload run\n";
    private const string Stop = "ExecStop=DIR/workload stop\n";

    /// <summary>A container client that forwards SIGTERM. With the default KillMode, systemd could send SIGTERM to its <c>rm</c> as well.</summary>
    private const string Forwarding = "ExecStart=/bin/sh -c 'trap \"rm DIR/running\" TERM; DIR/docker run & wait'\nKillMode=mixed\n";

    /// <summary>The script that simulates the workload. Its stop action blocks while the file <c>slow</c> exists.</summary>
    private const string Workload = """
        #!/bin/sh
        cd "$(dirname "$0")" || exit
        case "$1" in
            start) touch running ;;
            run) touch running; exec sleep 1000 ;;
            fork) touch running; sleep 1000 & echo $! >pid ;;
            signal) sleep 0.3; kill "$(cat pid)" && rm running ;;
            crash) until [ -e crashes ]; do sleep 0.05; done; exit 1 ;;
            stop) touch stopping; sleep 0.3 || exit; while [ -e slow ]; do sleep 0.05 || exit; done; rm -f running ;;
        esac
        """;

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    [SystemdTheory]
    [InlineData(Oneshot + Stop)]
    [InlineData(Attached + Stop)]
    [InlineData(Daemon + Stop)]   // nothing in this unit indicates an external workload
    [InlineData(Daemon + Stop + "KillMode=none")]
    [InlineData(Daemon + "ExecStop=/bin/true\n" + Stop + "KillMode=process")]
    [InlineData(Attached + "ExecStopPost=DIR/workload stop")]
    [InlineData(Forwarding)]
    [InlineData(Forwarding + "ExecStopPost=/bin/true")]
    [InlineData("Type=oneshot\nRemainAfterExit=yes\nExecStart=DIR/workload fork\nExecStop=DIR/workload signal")]
    public async Task Stop_commands_run_to_their_end_when_the_lease_expires(string unit)
    {
        await using var node = await Node.StartAsync(unit);
        await node.AwaitFileAsync("running");

        node.Keeper.Lease.Write(0);

        Assert.True((await node.Daemon.StoppedAsync(1)).LeaseEnded);
        Assert.False(node.Has("running"));
    }

    [SystemdTheory]
    [InlineData(Oneshot + "ExecStop=/bin/sh -c 'exit 32'", "ExecStop failed with exit code 32", false)]
    [InlineData(Oneshot + "ExecStop=/bin/sh -c 'exit 32'", "ExecStop failed with exit code 32", true)]
    [InlineData(Oneshot + "ExecStopPost=/bin/false", "ExecStopPost failed with exit code 1", true)]
    [InlineData(Oneshot + "ExecStop=/bin/sleep 1000\nTimeoutStopSec=500ms", "stop timed out", true)]
    [InlineData(Attached + "ExecStop=/bin/false", "ExecStop failed with exit code 1", false)]
    [InlineData(Attached + "ExecStop=/bin/false", "ExecStop failed with exit code 1", true)]
    [InlineData(Daemon + "ExecStop=/bin/false\nEnvironment=MEMBERSHIP_WORKLOAD=external", "ExecStop failed with exit code 1", true)]
    public async Task A_failed_stop_keeps_the_hold_until_the_operator_resets_the_unit(string unit, string reason, bool leaseExpires)
    {
        await using var node = await Node.StartAsync(unit);

        if (leaseExpires) node.Keeper.Lease.Write(0);
        else await node.Daemon.StopAsync("app", 1, stopTimeoutMs: 100);

        await node.IsStuckAsync(reason);
        await node.ResetAsync();
    }

    [Trait("Depth", "system")]
    [SystemdFact]
    public async Task An_unproven_stop_starves_the_watchdog_and_outlasts_a_keeper_restart_and_a_reload_of_systemd()
    {
        await using var node = await Node.StartAsync(Oneshot + "ExecStop=/bin/false");
        var watchdog = new WatchdogFile(node.Keeper);
        await node.Daemon.GuardAsync(watchdog.Path);
        await node.Daemon.StopAsync("app", 1, stopTimeoutMs: 100);
        await node.IsStuckAsync("ExecStop failed");

        await node.Keeper.KillKeeperAsync();
        Assert.Equal(0, node.Systemd.Say("daemon-reload").Code);
        await node.RestartKeeperAsync();
        await node.Daemon.GuardAsync(watchdog.Path);
        await watchdog.IsFedAsync();
        node.Keeper.Lease.Write(0);

        await node.IsStuckAsync("may still be running");
        await watchdog.StarvesAsync();
        await node.ResetAsync();
        await watchdog.IsFedAsync();
    }

    [Trait("Depth", "system")]
    [SystemdFact]
    public async Task A_running_stop_command_survives_the_end_of_the_lease_and_a_keeper_restart()
    {
        await using var node = await Node.StartAsync(Attached + Stop);
        await node.Keeper.WriteAsync("slow", "");
        await node.Daemon.StopAsync("app", 1);
        await node.AwaitFileAsync("stopping");

        await node.Keeper.KillKeeperAsync();
        await node.RestartKeeperAsync();
        node.Keeper.Lease.Write(0);
        await Eventually.HoldsAsync("the main process be killed", Deadline, () => node.Show("MainPID") == "0");
        Assert.Empty(node.Daemon.Told.OfType<KeeperEvent.Stopped>());
        File.Delete(Path.Combine(node.Keeper.Directory, "slow"));

        await node.Daemon.StoppedAsync(1);
        Assert.False(node.Has("running"));
    }

    [Trait("Depth", "system")]
    [SystemdFact]
    public async Task A_keeper_that_starts_after_the_lease_reports_a_failed_stop_to_the_daemon()
    {
        await using var node = await Node.StartAsync(Oneshot + "ExecStop=/bin/false");
        await node.Keeper.KillKeeperAsync();
        node.Keeper.Lease.Write(0);

        await node.RestartKeeperAsync();

        await node.IsStuckAsync("ExecStop failed");
        await node.ResetAsync();
    }

    [SystemdFact]
    public async Task A_killed_client_does_not_prove_that_its_workload_has_ended()
    {
        await using var node = await Node.StartAsync(Attached + Stop);

        node.Systemd.Say("kill", "--signal=SIGKILL", "app");

        await node.IsStuckAsync("ExecStop has not run");
        await node.ResetAsync();
    }

    [Trait("Depth", "system")]
    [SystemdFact]
    public async Task A_client_that_exits_with_an_error_has_reported_the_end_of_its_workload()
    {
        await using var node = await Node.StartAsync("ExecStart=DIR/docker crash\n" + Stop);

        await node.Keeper.WriteAsync("crashes", "");

        Assert.True((await node.Daemon.StoppedAsync(1)).Failed);
    }

    [Trait("Depth", "system")]
    [SystemdFact]
    public async Task A_start_that_fails_by_itself_is_not_a_failed_stop()
    {
        await using var node = await Node.StartAsync("Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/false\n" + Stop, runs: false);

        Assert.True((await node.Daemon.StoppedAsync(1)).Failed);
    }

    [Trait("Depth", "system")]
    [SystemdFact]
    public async Task A_start_that_the_end_of_the_lease_interrupts_keeps_the_hold()
    {
        await using var node = await Node.StartAsync("Type=oneshot\nRemainAfterExit=yes\n" + Daemon + Stop, runs: false);
        await node.AwaitFileAsync("running");

        node.Keeper.Lease.Write(0);

        await node.IsStuckAsync("ExecStop has not run");
        await node.ResetAsync();
    }

    [Trait("Depth", "system")]
    [SystemdTheory]
    [InlineData("stop")]
    [InlineData("lease")]
    [InlineData("crash")]
    public async Task An_ordinary_daemon_has_stopped_when_its_processes_have_even_if_ExecStop_fails(string cause)
    {
        await using var node = await Node.StartAsync(Daemon + "ExecStop=/bin/false");

        if (cause == "stop") await node.Daemon.StopAsync("app", 1, stopTimeoutMs: 10_000);
        else if (cause == "lease") node.Keeper.Lease.Write(0);
        else node.Systemd.Say("kill", "--signal=SIGKILL", "app");

        await node.Daemon.StoppedAsync(1);
        Assert.DoesNotContain(node.Daemon.Told, static told => told is KeeperEvent.Troubled { Trouble: HeldResourceProblem.Stuck });
        Assert.Equal("0", node.Show("MainPID"));
    }

    [SystemdTheory]
    [InlineData("ExecStart=DIR/supervisord run\nExecStop=DIR/supervisorctl missing")]
    [InlineData("ExecStart=/bin/sh -c 'systemctl is-active other; exec DIR/workload run'")]
    public async Task A_unit_that_only_resembles_a_client_is_an_ordinary_daemon(string unit)
    {
        await using var node = await Node.StartAsync(unit);

        node.Systemd.Say("kill", "--signal=SIGKILL", "app");

        Assert.True((await node.Daemon.StoppedAsync(1)).Failed);
    }

    [Trait("Depth", "system")]
    [SystemdFact]
    public async Task The_failed_stop_of_a_part_keeps_the_hold()
    {
        await using var node = await Node.StartAsync(
            "Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n[Unit]\nWants=part.service",
            part: Oneshot + "ExecStop=/bin/false\n[Unit]\nPartOf=app.service\nBefore=app.service");

        node.Keeper.Lease.Write(0);

        await node.IsStuckAsync("systemctl reset-failed part.service");
        await node.ResetAsync();
    }

    [Fact]
    public async Task The_stop_action_of_a_script_is_repeated_if_the_end_of_the_lease_has_killed_it()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        var script = await keeper.WriteAsync("service", """
            #!/bin/sh
            case "$1" in
                start) touch "$0.pid" "$0.mounted" ;;
                stop) if [ -e "$0.pid" ]; then rm "$0.pid"; exec sleep 1000; fi; rm "$0.mounted" ;;
                status) [ -e "$0.pid" ] || exit 3 ;;
            esac
            """);
        await daemon.StartAsync("app", 1, $$"""{"script":"{{script}}"}""", stopTimeoutMs: 60_000, type: "script");
        await daemon.RunsAsync(1);
        await daemon.StopAsync("app", 1);
        await Eventually.HoldsAsync("the stop action begin", Deadline, () => !File.Exists($"{script}.pid"));

        keeper.Lease.Write(0);

        await daemon.StoppedAsync(1);
        Assert.False(File.Exists($"{script}.mounted"));
    }

    /// <summary>A private systemd with the unit app.service, and a keeper that runs this unit as a resource.</summary>
    private sealed class Node(PrivateSystemd systemd, KeeperRun keeper, TestDaemon daemon) : IAsyncDisposable
    {
        public PrivateSystemd Systemd => systemd;

        public KeeperRun Keeper => keeper;

        public TestDaemon Daemon { get; private set; } = daemon;

        public static async Task<Node> StartAsync(string unit, bool runs = true, string? part = null)
        {
            var systemd = await PrivateSystemd.StartAsync("other.service", "[Service]\nExecStart=/bin/true\n");
            var keeper = await KeeperRun.StartAsync(through: systemd.Through, isWatched: true);
            var node = new Node(systemd, keeper, await keeper.GreetAsync());
            try
            {
                foreach (var name in new[] { "workload", "docker", "supervisord", "supervisorctl" }) await keeper.WriteAsync(name, Workload);
                string Text(string lines) => $"[Service]\n{lines.Replace("DIR", keeper.Directory, StringComparison.Ordinal)}\n";
                if (part is not null) systemd.Describe("part.service", Text(part));
                systemd.Describe("app.service", Text(unit));
                await node.Daemon.StartAsync("app", 1, """{"unit":"app.service","check_interval_ms":200}""",
                    stopTimeoutMs: 100, type: "systemd");
                if (runs) await node.Daemon.RunsAsync(1);
                return node;
            }
            catch
            {
                await node.DisposeAsync();
                throw;
            }
        }

        public bool Has(string file) => File.Exists(Path.Combine(keeper.Directory, file));

        public Task AwaitFileAsync(string file) =>
            Eventually.HoldsAsync($"the file {file} appear", Deadline, () => Has(file), () => keeper.Log);

        public string Show(string property) => systemd.Say("show", $"--property={property}", "--value", "app").Output.Trim();

        public async Task RestartKeeperAsync()
        {
            await Daemon.DisposeAsync();
            await keeper.StartKeeperAsync();
            Daemon = await keeper.GreetAsync();
        }

        public async Task IsStuckAsync(string reason)
        {
            await Daemon.SeeAsync<KeeperEvent.Troubled>(told =>
                told.Trouble is HeldResourceProblem.Stuck && told.Reason.Contains(reason, StringComparison.Ordinal));
            Assert.Empty(Daemon.Told.OfType<KeeperEvent.Stopped>());
        }

        public async Task ResetAsync()
        {
            Assert.Equal(0, systemd.Say("reset-failed").Code);
            await Daemon.StoppedAsync(1);
        }

        public async ValueTask DisposeAsync()
        {
            using (systemd)
            {
                systemd.Say("reset-failed");
                await Daemon.DisposeAsync();
                await keeper.DisposeAsync();
            }
        }
    }
}

/// <inheritdoc cref="SystemdFactAttribute"/>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class SystemdTheoryAttribute : TheoryAttribute
{
    public SystemdTheoryAttribute() => Skip = new SystemdFactAttribute().Skip;
}
