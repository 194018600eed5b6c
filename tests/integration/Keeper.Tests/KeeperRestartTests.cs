using System.Globalization;
using System.Net.Sockets;
using System.Text;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests keeper restarts: one keeper exits, and the next one takes over the same directory.</summary>
[Trait("Depth", "daemons")]
public class KeeperRestartTests
{
    private const string PrintForever = "trap 'echo told to end; exit 0' TERM; while :; do echo line; sleep 0.01; done";

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Restarted_keeper_adopts_running_resources(bool isKilled)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var daemon = await keeper.ConnectDaemonAsync();
        var leaderFile = Path.Combine(keeper.Directory, "leader");
        await daemon.StartShellProcessAsync("web", 1, $"echo $$ >{leaderFile}.new; mv {leaderFile}.new {leaderFile}; {PrintForever}");
        await daemon.WaitForRunningAsync(1);
        await Eventually.HoldsAsync("the resource write its process id", TimeSpan.FromSeconds(20), () => File.Exists(leaderFile));
        var leader = int.Parse(await File.ReadAllTextAsync(leaderFile), CultureInfo.InvariantCulture);

        if (isKilled) await keeper.KillKeeperAsync();
        else Assert.Equal(ExitCode.Ok, await keeper.TerminateKeeperAsync());
        await daemon.DisposeAsync();
        await keeper.StartKeeperAsync();
        await using var nextDaemon = await keeper.ConnectDaemonAsync();
        var held = Assert.Single((await nextDaemon.WaitForEventAsync<KeeperEvent.Inventory>()).Resources);

        Assert.Equal(("web", 1UL, RunState.Running), (held.Name, held.StartNumber, held.State));
        Assert.Contains(leader, keeper.ListResourceProcesses());
        await nextDaemon.StopResourceAsync("web", 1);
        Assert.False((await nextDaemon.WaitForStoppedAsync(1)).Failed);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Fact]
    public async Task Keeper_sends_watchdog_notifications_to_the_service_manager()
    {
        var name = $"notify-{Guid.NewGuid():N}";
        using var manager = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified) { ReceiveTimeout = 20_000 };
        manager.Bind(new UnixDomainSocketEndPoint("\0" + name));

        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: ["env", $"NOTIFY_SOCKET=@{name}", "WATCHDOG_USEC=100000"]);

        var buffer = new byte[100];
        for (var times = 0; times < 3; times++) Assert.Equal("WATCHDOG=1", Encoding.UTF8.GetString(buffer, 0, manager.Receive(buffer)));
    }

    [Fact]
    public async Task Restarted_keeper_detects_the_exit_of_an_adopted_process()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using (var daemon = await keeper.ConnectDaemonAsync())
        {
            await daemon.StartShellProcessAsync("web", 1, "exec sleep 1000");
            await daemon.WaitForRunningAsync(1);
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var nextDaemon = await keeper.ConnectDaemonAsync();
        _ = ProcessCalls.Kill(Assert.Single(keeper.ListResourceProcesses()), ProcessCalls.SignalKill);

        Assert.True((await nextDaemon.WaitForStoppedAsync(1)).Failed);
    }

    [Fact]
    public async Task Restarted_keeper_kills_resources_with_an_expired_lease_before_it_listens()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using (var daemon = await keeper.ConnectDaemonAsync())
        {
            await daemon.StartShellProcessAsync("web", 1, "trap '' TERM; (setsid sleep 1000 &); while :; do sleep 0.02; done");
            await daemon.WaitForRunningAsync(1);
        }

        await keeper.KillKeeperAsync();
        keeper.Lease.WriteDeadline(0);
        Assert.NotEmpty(keeper.ListResourceProcesses());
        await keeper.StartKeeperAsync();

        Assert.Empty(keeper.ListResourceProcesses());
        await using var nextDaemon = await keeper.ConnectDaemonAsync();
        Assert.True(Assert.Single((await nextDaemon.WaitForEventAsync<KeeperEvent.Inventory>()).Resources).LeaseEnded);
    }

    [Fact]
    public async Task Second_keeper_for_the_same_directory_refuses_to_start()
    {
        await using var keeper = await KeeperHarness.StartAsync();

        var (code, output) = await KeeperHarness.RunKeeperToExitAsync("--dir", keeper.Directory);

        Assert.Equal(ExitCode.DirectoryInUse, code);
        Assert.Contains("another keeper is already using", output, StringComparison.Ordinal);
        await using var daemon = await keeper.ConnectDaemonAsync();
    }
}
