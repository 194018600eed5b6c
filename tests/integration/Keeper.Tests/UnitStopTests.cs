using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>
/// Tests units whose workload runs outside their cgroup. Such a unit counts as stopped only after its stop commands have succeeded.
/// </summary>
/// <remarks>
/// A file represents the workload, so no signal can stop it. <c>DIR/docker</c> simulates the client of a container engine.
/// </remarks>
[Trait("Depth", "daemons")]
public class UnitStopTests
{
    private const string OneshotUnitLines = "Type=oneshot\nRemainAfterExit=yes\nExecStart=DIR/workload start\n";
    private const string AttachedContainerUnitLine = "ExecStart=DIR/docker run\n";
    private const string DaemonUnitLine = "ExecStart=DIR/workload run\n";
    private const string ExecStopLine = "ExecStop=DIR/workload stop\n";

    /// <summary>
    /// A container client that forwards SIGTERM. With the default KillMode, systemd could send SIGTERM to its <c>rm</c> as well.
    /// </summary>
    private const string SignalForwardingUnitLine =
        "ExecStart=/bin/sh -c 'trap \"rm DIR/running\" TERM; DIR/docker run & wait'\nKillMode=mixed\n";

    /// <summary>The script that simulates the workload. Its stop action blocks while the file <c>slow</c> exists.</summary>
    private const string WorkloadScript = """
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

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [SystemdTheory]
    [InlineData(OneshotUnitLines + ExecStopLine)]
    [InlineData(AttachedContainerUnitLine + ExecStopLine)]
    [InlineData(DaemonUnitLine + ExecStopLine)]   // nothing in this unit indicates an external workload
    [InlineData(DaemonUnitLine + ExecStopLine + "KillMode=none")]
    [InlineData(DaemonUnitLine + "ExecStop=/bin/true\n" + ExecStopLine + "KillMode=process")]
    [InlineData(AttachedContainerUnitLine + "ExecStopPost=DIR/workload stop")]
    [InlineData(SignalForwardingUnitLine)]
    [InlineData(SignalForwardingUnitLine + "ExecStopPost=/bin/true")]
    [InlineData("Type=oneshot\nRemainAfterExit=yes\nExecStart=DIR/workload fork\nExecStop=DIR/workload signal")]
    public async Task Unit_stop_commands_run_to_completion_when_the_lease_expires(string unit)
    {
        await using var node = await SystemdTestNode.StartAsync(unit);
        await node.AwaitFileAsync("running");

        node.Keeper.Lease.WriteDeadline(0);

        Assert.True((await node.Daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.False(node.HasFile("running"));
    }

    [SystemdTheory]
    [InlineData(OneshotUnitLines + ExecStopLine, true)]
    [InlineData(AttachedContainerUnitLine + ExecStopLine, true)]
    [InlineData(SignalForwardingUnitLine, true)]
    [InlineData(DaemonUnitLine + ExecStopLine + "Environment=MEMBERSHIP_WORKLOAD=external", true)]
    [InlineData(DaemonUnitLine + ExecStopLine, false)]
    [InlineData("Type=oneshot\nRemainAfterExit=yes\nExecStart=DIR/workload fork\nExecStop=DIR/workload signal", false)]
    public async Task Stop_limit_is_reported_only_for_a_workload_that_survives_a_kill_and_is_known_to_the_next_keeper(
        string unit, bool survivesKill)
    {
        await using var node = await SystemdTestNode.StartAsync(unit);
        uint[] expected = survivesKill ? [100] : [];
        Assert.Equal(expected, node.Daemon.Events.OfType<KeeperEvent.ExternalWorkload>().Select(static each => each.StopLimitMs));

        await node.Keeper.KillKeeperAsync();
        await node.RestartKeeperAsync();

        var inventory = await node.Daemon.WaitForEventAsync<KeeperEvent.Inventory>();
        Assert.Equal(expected.SingleOrDefault(), Assert.Single(inventory.Resources).ExternalStopLimitMs);
    }

    [SystemdFact]
    public async Task Superseded_external_workload_still_gets_its_stop_command()
    {
        await using var node = await SystemdTestNode.StartAsync(AttachedContainerUnitLine + ExecStopLine);
        await node.AwaitFileAsync("running");

        Assert.True(await node.Daemon.Connection.SendAsync(new KeeperCommand.Stop("app", 1, 0) { IsSuperseded = true }, default));

        Assert.False((await node.Daemon.WaitForStoppedAsync(1)).Failed);
        Assert.False(node.HasFile("running"));
    }

    [SystemdTheory]
    [InlineData(OneshotUnitLines + "ExecStop=/bin/sh -c 'exit 32'", "ExecStop failed with exit code 32", false)]
    [InlineData(OneshotUnitLines + "ExecStop=/bin/sh -c 'exit 32'", "ExecStop failed with exit code 32", true)]
    [InlineData(OneshotUnitLines + "ExecStopPost=/bin/false", "ExecStopPost failed with exit code 1", true)]
    [InlineData(OneshotUnitLines + "ExecStop=/bin/sleep 1000\nTimeoutStopSec=500ms", "stop timed out", true)]
    [InlineData(AttachedContainerUnitLine + "ExecStop=/bin/false", "ExecStop failed with exit code 1", false)]
    [InlineData(AttachedContainerUnitLine + "ExecStop=/bin/false", "ExecStop failed with exit code 1", true)]
    [InlineData(DaemonUnitLine + "ExecStop=/bin/false\nEnvironment=MEMBERSHIP_WORKLOAD=external", "ExecStop failed with exit code 1", true)]
    public async Task Unit_with_a_failed_stop_is_not_reported_stopped_until_the_operator_resets_it(
        string unit, string reason, bool leaseExpires)
    {
        await using var node = await SystemdTestNode.StartAsync(unit);

        if (leaseExpires) node.Keeper.Lease.WriteDeadline(0);
        else await node.Daemon.StopResourceAsync("app", 1, stopTimeoutMs: 100);

        await node.AssertStopIsStuckAsync(reason);
        await node.ResetFailedAndWaitForStopAsync();
    }

    [Trait("Depth", "system")]
    [SystemdFact]
    public async Task Unconfirmed_stop_survives_keeper_restart_and_systemd_reload_and_ends_watchdog_feeding()
    {
        await using var node = await SystemdTestNode.StartAsync(OneshotUnitLines + "ExecStop=/bin/false");
        var watchdog = new FakeWatchdogDevice(node.Keeper);
        await node.Daemon.ConfigureWatchdogAsync(watchdog.Path);
        await node.Daemon.StopResourceAsync("app", 1, stopTimeoutMs: 100);
        await node.AssertStopIsStuckAsync("ExecStop failed");

        await node.Keeper.KillKeeperAsync();
        Assert.Equal(0, node.Systemd.Systemctl("daemon-reload").Code);
        await node.RestartKeeperAsync();
        await node.Daemon.ConfigureWatchdogAsync(watchdog.Path);
        await watchdog.WaitUntilFedAsync();
        node.Keeper.Lease.WriteDeadline(0);

        await node.AssertStopIsStuckAsync("may still be running");
        await watchdog.WaitUntilFeedingStopsAsync();
        await node.ResetFailedAndWaitForStopAsync();
        await watchdog.WaitUntilFedAsync();
    }

    [Trait("Depth", "system")]
    [SystemdFact]
    public async Task Running_stop_command_survives_lease_expiry_and_a_keeper_restart()
    {
        await using var node = await SystemdTestNode.StartAsync(AttachedContainerUnitLine + ExecStopLine);
        await node.Keeper.WriteExecutableAsync("slow", "");
        await node.Daemon.StopResourceAsync("app", 1);
        await node.AwaitFileAsync("stopping");

        await node.Keeper.KillKeeperAsync();
        await node.RestartKeeperAsync();
        node.Keeper.Lease.WriteDeadline(0);
        await Eventually.HoldsAsync("the main process be killed", WaitTimeout, () => node.GetUnitProperty("MainPID") == "0");
        Assert.Empty(node.Daemon.Events.OfType<KeeperEvent.Stopped>());
        File.Delete(Path.Combine(node.Keeper.Directory, "slow"));

        await node.Daemon.WaitForStoppedAsync(1);
        Assert.False(node.HasFile("running"));
    }

    [Trait("Depth", "system")]
    [SystemdFact]
    public async Task Hung_stop_command_is_named_as_the_reason_of_a_stuck_stop()
    {
        await using var node = await SystemdTestNode.StartAsync(DaemonUnitLine + ExecStopLine);
        await node.Keeper.WriteExecutableAsync("slow", "");

        await node.Daemon.StopResourceAsync("app", 1, stopTimeoutMs: 100);

        KeeperEvent.Troubled? FindStuck() => node.Daemon.Events.OfType<KeeperEvent.Troubled>()
            .FirstOrDefault(static trouble => trouble.Trouble is Trouble.Stuck);
        await Eventually.HoldsAsync("the stop be reported as stuck", TimeSpan.FromSeconds(60), () => FindStuck() is not null);
        Assert.Equal(
            "the ExecStop= or ExecStopPost= of unit app.service is still running, and only the unit's TimeoutStopSec= limits it",
            FindStuck()?.Reason);
        File.Delete(Path.Combine(node.Keeper.Directory, "slow"));
        await node.Daemon.WaitForStoppedAsync(1);
    }

    [Trait("Depth", "system")]
    [SystemdFact]
    public async Task Keeper_started_after_lease_expiry_reports_a_failed_stop_to_the_daemon()
    {
        await using var node = await SystemdTestNode.StartAsync(OneshotUnitLines + "ExecStop=/bin/false");
        await node.Keeper.KillKeeperAsync();
        node.Keeper.Lease.WriteDeadline(0);

        await node.RestartKeeperAsync();

        await node.AssertStopIsStuckAsync("ExecStop failed");
        await node.ResetFailedAndWaitForStopAsync();
    }

    [SystemdFact]
    public async Task Killed_container_client_does_not_prove_that_the_workload_has_stopped()
    {
        await using var node = await SystemdTestNode.StartAsync(AttachedContainerUnitLine + ExecStopLine);

        node.Systemd.Systemctl("kill", "--signal=SIGKILL", "app");

        await node.AssertStopIsStuckAsync("ExecStop has not run");
        await node.ResetFailedAndWaitForStopAsync();
    }

    [Trait("Depth", "system")]
    [SystemdFact]
    public async Task Container_client_exiting_with_an_error_counts_as_the_end_of_the_workload()
    {
        await using var node = await SystemdTestNode.StartAsync("ExecStart=DIR/docker crash\n" + ExecStopLine);

        await node.Keeper.WriteExecutableAsync("crashes", "");

        Assert.True((await node.Daemon.WaitForStoppedAsync(1)).Failed);
    }

    [Trait("Depth", "system")]
    [SystemdFact]
    public async Task Failed_unit_start_is_not_treated_as_a_failed_stop()
    {
        await using var node = await SystemdTestNode.StartAsync(
            "Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/false\n" + ExecStopLine, waitForRunning: false);

        Assert.True((await node.Daemon.WaitForStoppedAsync(1)).Failed);
    }

    [Trait("Depth", "system")]
    [SystemdFact]
    public async Task Unit_start_interrupted_by_lease_expiry_is_not_reported_stopped()
    {
        await using var node = await SystemdTestNode.StartAsync(
            "Type=oneshot\nRemainAfterExit=yes\n" + DaemonUnitLine + ExecStopLine, waitForRunning: false);
        await node.AwaitFileAsync("running");

        node.Keeper.Lease.WriteDeadline(0);

        await node.AssertStopIsStuckAsync("ExecStop has not run");
        await node.ResetFailedAndWaitForStopAsync();
    }

    [Trait("Depth", "system")]
    [SystemdTheory]
    [InlineData("stop")]
    [InlineData("lease")]
    [InlineData("crash")]
    public async Task Ordinary_daemon_counts_as_stopped_once_its_processes_exit_even_if_ExecStop_fails(string cause)
    {
        await using var node = await SystemdTestNode.StartAsync(DaemonUnitLine + "ExecStop=/bin/false");

        if (cause == "stop") await node.Daemon.StopResourceAsync("app", 1, stopTimeoutMs: 10_000);
        else if (cause == "lease") node.Keeper.Lease.WriteDeadline(0);
        else node.Systemd.Systemctl("kill", "--signal=SIGKILL", "app");

        await node.Daemon.WaitForStoppedAsync(1);
        Assert.DoesNotContain(
            node.Daemon.Events, static keeperEvent => keeperEvent is KeeperEvent.Troubled { Trouble: Trouble.Stuck });
        Assert.Equal("0", node.GetUnitProperty("MainPID"));
    }

    [SystemdTheory]
    [InlineData("ExecStart=DIR/supervisord run\nExecStop=DIR/supervisorctl missing")]
    [InlineData("ExecStart=/bin/sh -c 'systemctl is-active other; exec DIR/workload run'")]
    public async Task Unit_that_only_resembles_a_container_client_is_treated_as_an_ordinary_daemon(string unit)
    {
        await using var node = await SystemdTestNode.StartAsync(unit);

        node.Systemd.Systemctl("kill", "--signal=SIGKILL", "app");

        Assert.True((await node.Daemon.WaitForStoppedAsync(1)).Failed);
    }

    [Trait("Depth", "system")]
    [SystemdFact]
    public async Task Unit_is_not_reported_stopped_if_a_member_unit_fails_to_stop()
    {
        await using var node = await SystemdTestNode.StartAsync(
            "Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n[Unit]\nWants=part.service",
            part: OneshotUnitLines + "ExecStop=/bin/false\n[Unit]\nPartOf=app.service\nBefore=app.service");

        node.Keeper.Lease.WriteDeadline(0);

        await node.AssertStopIsStuckAsync("systemctl reset-failed part.service");
        await node.ResetFailedAndWaitForStopAsync();
    }

    [Fact]
    public async Task Script_stop_action_is_retried_if_lease_expiry_killed_it()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await keeper.WriteExecutableAsync("service", """
            #!/bin/sh
            case "$1" in
                start) touch "$0.pid" "$0.mounted" ;;
                stop) if [ -e "$0.pid" ]; then rm "$0.pid"; exec sleep 1000; fi; rm "$0.mounted" ;;
                status) [ -e "$0.pid" ] || exit 3 ;;
            esac
            """);
        await daemon.StartResourceAsync("app", 1, $$"""{"script":"{{script}}"}""", stopTimeoutMs: 60_000, type: "script");
        await daemon.WaitForRunningAsync(1);
        await daemon.StopResourceAsync("app", 1);
        await Eventually.HoldsAsync("the stop action begin", WaitTimeout, () => !File.Exists($"{script}.pid"));

        keeper.Lease.WriteDeadline(0);

        await daemon.WaitForStoppedAsync(1);
        Assert.False(File.Exists($"{script}.mounted"));
    }

    /// <summary>A private systemd with the unit app.service, and a keeper that runs this unit as a resource.</summary>
    private sealed class SystemdTestNode(PrivateSystemd systemd, KeeperHarness keeper, FakeDaemonConnection daemon) : IAsyncDisposable
    {
        public PrivateSystemd Systemd => systemd;

        public KeeperHarness Keeper => keeper;

        public FakeDaemonConnection Daemon { get; private set; } = daemon;

        public static async Task<SystemdTestNode> StartAsync(string unit, bool waitForRunning = true, string? part = null)
        {
            var systemd = await PrivateSystemd.StartAsync("other.service", "[Service]\nExecStart=/bin/true\n");
            var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand, useFakeWatchdog: true);
            var node = new SystemdTestNode(systemd, keeper, await keeper.ConnectDaemonAsync());
            try
            {
                foreach (var name in new[] { "workload", "docker", "supervisord", "supervisorctl" })
                    await keeper.WriteExecutableAsync(name, WorkloadScript);
                string Text(string lines) => $"[Service]\n{lines.Replace("DIR", keeper.Directory, StringComparison.Ordinal)}\n";
                if (part is not null) systemd.AddUnit("part.service", Text(part));
                systemd.AddUnit("app.service", Text(unit));
                await node.Daemon.StartResourceAsync("app", 1, """{"unit":"app.service","check_interval_ms":200}""",
                    stopTimeoutMs: 100, type: "systemd");
                if (waitForRunning) await node.Daemon.WaitForRunningAsync(1);
                return node;
            }
            catch
            {
                await node.DisposeAsync();
                throw;
            }
        }

        public bool HasFile(string file) => File.Exists(Path.Combine(keeper.Directory, file));

        public Task AwaitFileAsync(string file) =>
            Eventually.HoldsAsync($"the file {file} appear", WaitTimeout, () => HasFile(file), () => keeper.Log);

        public string GetUnitProperty(string property) =>
            systemd.Systemctl("show", $"--property={property}", "--value", "app").Output.Trim();

        public async Task RestartKeeperAsync()
        {
            await Daemon.DisposeAsync();
            await keeper.StartKeeperAsync();
            Daemon = await keeper.ConnectDaemonAsync();
        }

        public async Task AssertStopIsStuckAsync(string reason)
        {
            await Daemon.WaitForEventAsync<KeeperEvent.Troubled>(keeperEvent =>
                keeperEvent.Trouble is Trouble.Stuck && keeperEvent.Reason.Contains(reason, StringComparison.Ordinal));
            Assert.Empty(Daemon.Events.OfType<KeeperEvent.Stopped>());
        }

        public async Task ResetFailedAndWaitForStopAsync()
        {
            Assert.Equal(0, systemd.Systemctl("reset-failed").Code);
            await Daemon.WaitForStoppedAsync(1);
        }

        public async ValueTask DisposeAsync()
        {
            using (systemd)
            {
                systemd.Systemctl("reset-failed");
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
