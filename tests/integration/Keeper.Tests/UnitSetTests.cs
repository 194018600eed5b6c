using System.Diagnostics;
using System.Globalization;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests that a unit and the units that stop with it are frozen, killed and confirmed stopped as one.</summary>
[Trait("Depth", "daemons")]
public class UnitSetTests
{
    private const string Sleeper = "[Service]\nExecStart=/bin/sleep 1000\n";
    private const string Grouping = "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n";
    private const string WantsWorker = "[Unit]\nWants=worker.service\nAfter=worker.service\n";
    private const string WithStopCommand = "[Service]\nExecStart=/bin/sh -c 'sleep 1000 & wait'\nExecStop=/bin/touch /run/stopped\n";
    private const string PartOfApp = "[Unit]\nPartOf=app.service\n";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [SystemdTheory]
    [InlineData(Sleeper, "PartOf")]
    [InlineData(Sleeper, "BindsTo")]
    [InlineData(Sleeper, "Requires")]
    [InlineData(Grouping, "PartOf")]
    public async Task Worker_is_frozen_and_resumed_with_its_unit(string app, string relation)
    {
        await using var host = await Host.StartAsync(app + WantsWorker, ("worker.service", $"{Sleeper}[Unit]\n{relation}=app.service\n"));
        var worker = host.Show("worker", "MainPID");

        await host.SuspendAsync();
        Assert.True(host.IsFrozen("worker"));

        host.Keeper.GrantLease(TimeSpan.FromMinutes(1));
        await host.Daemon.Connection.SendAsync(new KeeperCommand.Resume("app", 1, host.Keeper.Lease.ExpiryCount), CancellationToken.None);
        await host.Daemon.WaitForEventAsync<KeeperEvent.Resumed>();
        await Eventually.HoldsAsync("the worker sleep again", WaitTimeout, () =>
            !host.IsFrozen("worker") && File.ReadAllText($"/proc/{worker}/status").Contains("State:\tS", StringComparison.Ordinal));
    }

    [SystemdTheory]
    [InlineData("worker.service", Sleeper + "WatchdogSec=1h\n")]
    [InlineData("worker.service", Grouping + "ExecStop=/bin/true\n")]
    [InlineData("job.timer", "[Timer]\nOnActiveSec=1h\n")]
    public async Task Set_is_stopped_if_one_member_cannot_be_frozen(string member, string text)
    {
        await using var host = await Host.StartAsync(
            $"{Sleeper}[Unit]\nWants={member}\nAfter={member}\n", ("job.service", Sleeper), (member, text + PartOfApp));

        host.Keeper.GrantLease(TimeSpan.FromMilliseconds(1));

        Assert.True((await host.Daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.Empty(host.Daemon.Events.OfType<KeeperEvent.Suspended>());
        Assert.Matches("^(inactive|failed)$", host.Show(member, "ActiveState"));
    }

    [SystemdFact]
    public async Task Worker_that_started_after_the_last_check_does_not_outlive_the_lease()
    {
        await using var host = await Host.StartAsync(Sleeper, ("worker.service", Sleeper + PartOfApp));
        Assert.Equal(0, host.Systemd.Systemctl("start", "worker").Code);

        host.Keeper.GrantLease(TimeSpan.FromMilliseconds(1));

        Assert.True((await host.Daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.Equal("0", host.Show("worker", "MainPID"));
    }

    [SystemdTheory]
    [InlineData(OwnUnits.Daemon)]
    [InlineData(OwnUnits.Keeper)]
    [InlineData("other.service")]
    public async Task Units_of_the_cluster_and_of_other_resources_are_not_frozen_with_a_unit_that_they_require(string unit)
    {
        await using var host = await Host.StartAsync(Sleeper, (unit, $"{Sleeper}[Unit]\nRequires=app.service\n"));
        if (unit == "other.service") await host.StartResourceAsync("other", 2, LeaseExpiryAction.Run);
        await host.Daemon.Connection.SendAsync(new KeeperCommand.Abandon("app", 1), CancellationToken.None);
        await host.Daemon.WaitForStoppedAsync(1);
        Assert.Equal(0, host.Systemd.Systemctl("start", unit).Code);
        await host.StartResourceAsync("app", 3, LeaseExpiryAction.Freeze);   // finds the dependent unit running

        await host.SuspendAsync();

        Assert.Equal((true, false), (host.IsFrozen("app"), host.IsFrozen(unit)));
    }

    [SystemdFact]
    public async Task Stop_is_reported_only_after_a_worker_that_ignores_sigterm_has_ended()
    {
        await using var host = await Host.StartAsync(
            Sleeper + WantsWorker, ("worker.service", $"{Sleeper}KillSignal=SIGCONT\n{PartOfApp}"));
        var worker = int.Parse(host.Show("worker", "MainPID"), CultureInfo.InvariantCulture);

        await host.Daemon.StopResourceAsync("app", 1, stopTimeoutMs: 1000);

        await host.Daemon.WaitForStoppedAsync(1);
        Assert.Null(ProcessEntry.Read(worker));
    }

    [SystemdFact]
    public async Task Slow_dependent_does_not_delay_the_stop_of_the_unit_itself()
    {
        await using var host = await Host.StartAsync(
            Sleeper, ("worker.service", $"{Sleeper}KillSignal=SIGCONT\n[Unit]\nRequires=app.service\nAfter=app.service\n"));
        Assert.Equal(0, host.Systemd.Systemctl("start", "worker").Code);

        await host.Daemon.StopResourceAsync("app", 1, stopTimeoutMs: 600_000);

        await Eventually.HoldsAsync("the unit stop in order", WaitTimeout, () => host.Show("app", "ActiveState") == "inactive");
        Assert.Empty(host.Daemon.Events.OfType<KeeperEvent.Stopped>());
    }

    [SystemdFact]
    public async Task Unit_that_another_program_thaws_is_stopped_without_running_again()
    {
        await using var host = await Host.StartAsync(
            "[Service]\nExecStart=/bin/sh -c 'until [ -e /run/thawed ]; do sleep 0.01; done; touch /run/ran; sleep 1000'\n");
        await host.SuspendAsync();
        Assert.Equal(0, host.Execute("touch", "/run/thawed"));

        Assert.True(host.FindCgroup("app").TrySetFrozen(false));

        Assert.True((await host.Daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.Equal(1, host.Execute("test", "-e", "/run/ran"));
    }

    /// <summary>Since version 256, systemd blocks on a command that it spawns in a frozen unit, until that command is killed.</summary>
    [SystemdFact]
    public async Task Process_that_enters_a_frozen_unit_is_killed_while_systemd_is_blocked_and_the_stop_command_still_runs()
    {
        await using var host = await Host.StartAsync(WithStopCommand);
        await host.SuspendAsync();
        using var command = Process.Start("sleep", "1000");
        await File.WriteAllTextAsync(Path.Combine(host.FindCgroup("app").Path, "cgroup.procs"), $"{command.Id}");
        host.Systemd.SetPaused(true);

        await host.Daemon.StopResourceAsync("app", 1);

        await command.WaitForExitAsync().WaitAsync(WaitTimeout);
        host.Systemd.SetPaused(false);
        await host.Daemon.WaitForStoppedAsync(1);
        Assert.Equal(0, host.Execute("test", "-e", "/run/stopped"));
    }

    [SystemdTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Forced_stop_of_a_unit_that_only_cleans_up_afterwards_runs_no_signal_handler(bool isFrozen)
    {
        await using var host = await Host.StartAsync("""
            [Service]
            ExecStart=/bin/sh -c 'trap ": >/run/handled" TERM; : >/run/ready; sleep 1000 & wait'
            ExecStopPost=/bin/sh -c 'sleep 0.3 && touch /run/stopped'
            Restart=always

            """ + (isFrozen ? "" : "WatchdogSec=1h\n"));
        await Eventually.HoldsAsync("the handler be installed", WaitTimeout, () => host.Execute("test", "-e", "/run/ready") == 0);

        if (isFrozen)
        {
            await host.SuspendAsync();
            await host.Daemon.StopResourceAsync("app", 1);
        }
        else host.Keeper.GrantLease(TimeSpan.FromMilliseconds(1));

        await host.Daemon.WaitForStoppedAsync(1);
        Assert.Equal((1, 0), (host.Execute("test", "-e", "/run/handled"), host.Execute("test", "-e", "/run/stopped")));
    }

    [SystemdFact]
    public async Task Frozen_unit_loses_all_its_processes_although_systemd_cannot_be_reached()
    {
        await using var host = await Host.StartAsync(WithStopCommand);
        await host.SuspendAsync();
        var group = host.FindCgroup("app");
        Assert.Equal(0, host.Execute("rm", "/run/systemd/private"));

        await host.Daemon.StopResourceAsync("app", 1);

        await Eventually.HoldsAsync("the unit have no process", WaitTimeout, () => !group.HasProcesses);
        Assert.Equal(0, host.Execute("ln", "-s", "/run/manager/systemd/private", "/run/systemd/private"));
    }

    /// <summary>A private systemd, and a keeper that runs app.service as hold 1 and freezes it when the lease expires.</summary>
    private sealed record Host(PrivateSystemd Systemd, KeeperHarness Keeper, FakeDaemonConnection Daemon) : IAsyncDisposable
    {
        public static async Task<Host> StartAsync(string app, params (string Name, string Text)[] others)
        {
            var systemd = await PrivateSystemd.StartAsync("app.service", app);
            foreach (var (name, text) in others) systemd.AddUnit(name, text);
            var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
            var host = new Host(systemd, keeper, await keeper.ConnectDaemonAsync());
            await host.StartResourceAsync("app", 1, LeaseExpiryAction.Freeze);
            return host;
        }

        public async Task StartResourceAsync(string name, ulong hold, LeaseExpiryAction action)
        {
            await Daemon.StartResourceAsync(name, hold, $$"""{"unit":"{{name}}.service","check_interval_ms":600000}""", type: "systemd");
            await Daemon.WaitForRunningAsync(hold);
            var policy = new LeaseExpiryPolicy(action, 600_000, Guarded: action == LeaseExpiryAction.Run, []);
            await Daemon.Connection.SendAsync(new KeeperCommand.SetExpiryPolicy(name, hold, policy), CancellationToken.None);
            await Daemon.WaitForEventAsync<KeeperEvent.ExpiryPolicySet>(set => set.StartNumber == hold);
        }

        public async Task SuspendAsync()
        {
            Keeper.GrantLease(TimeSpan.FromMilliseconds(1));
            await Daemon.WaitForEventAsync<KeeperEvent.Suspended>(static suspended => suspended.Name == "app");
        }

        public string Show(string unit, string property) =>
            Systemd.Systemctl("show", $"--property={property}", "--value", unit).Output.Trim();

        public ControlGroup FindCgroup(string unit)
        {
            var path = Show(unit, "ControlGroup");
            Assert.EndsWith(".service", path, StringComparison.Ordinal);
            return ControlGroup.FindByName(path)!;
        }

        public bool IsFrozen(string unit) => FindCgroup(unit).IsFrozen;

        public int Execute(params string[] command) =>
            ExternalCommand.Execute(Systemd.WrapperCommand[0], [.. Systemd.WrapperCommand[1..], .. command]).Code;

        public async ValueTask DisposeAsync()
        {
            Systemd.SetPaused(false);
            Systemd.Systemctl("kill", "--signal=SIGKILL", "app", "worker");   // systemd would wait for a frozen unit
            await Daemon.DisposeAsync();
            await Keeper.DisposeAsync();
            Systemd.Dispose();
        }
    }
}
