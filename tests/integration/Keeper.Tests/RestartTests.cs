using System.Net.Sockets;
using System.Text;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Tests;

/// <summary>Tests keeper restarts: one keeper exits, and the next one takes over the same directory.</summary>
public class RestartTests
{
    private const string PrintsOn = "trap 'echo told to end; exit 0' TERM; while :; do echo line; sleep 0.01; done";

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_next_keeper_goes_on_with_what_runs(bool isKilled)
    {
        await using var keeper = await KeeperRun.StartAsync();
        var daemon = await keeper.GreetAsync();
        await daemon.StartScriptAsync("web", 1, PrintsOn);
        await daemon.RunsAsync(1);
        var leader = keeper.Marked().Min();

        if (isKilled) await keeper.KillKeeperAsync();
        else Assert.Equal(ExitCode.Ok, await keeper.TerminateKeeperAsync());
        await daemon.DisposeAsync();
        await keeper.StartKeeperAsync();
        await using var later = await keeper.GreetAsync();
        var held = Assert.Single((await later.SeeAsync<KeeperEvent.Inventory>()).Resources);

        Assert.Equal(("web", 1UL, HeldState.Running), (held.Name, held.Hold, held.State));
        Assert.Contains(leader, keeper.Marked());
        await later.StopAsync("web", 1);
        Assert.False((await later.StoppedAsync(1)).Failed);
        Assert.Empty(keeper.Marked());
    }

    [Fact]
    public async Task A_keeper_says_to_the_service_manager_that_it_works()
    {
        var name = $"notify-{Guid.NewGuid():N}";
        using var manager = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified) { ReceiveTimeout = 20_000 };
        manager.Bind(new UnixDomainSocketEndPoint("\0" + name));

        await using var keeper = await KeeperRun.StartAsync(through: ["env", $"NOTIFY_SOCKET=@{name}", "WATCHDOG_USEC=100000"]);

        var heard = new byte[100];
        for (var times = 0; times < 3; times++) Assert.Equal("WATCHDOG=1", Encoding.UTF8.GetString(heard, 0, manager.Receive(heard)));
    }

    [Fact]
    public async Task The_next_keeper_sees_the_end_of_what_it_did_not_start()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using (var daemon = await keeper.GreetAsync())
        {
            await daemon.StartScriptAsync("web", 1, "exec sleep 1000");
            await daemon.RunsAsync(1);
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var later = await keeper.GreetAsync();
        _ = ProcessCalls.Kill(Assert.Single(keeper.Marked()), ProcessCalls.SignalKill);

        Assert.True((await later.StoppedAsync(1)).Failed);
    }

    [Fact]
    public async Task What_the_lease_no_longer_covers_is_gone_before_the_next_keeper_listens()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using (var daemon = await keeper.GreetAsync())
        {
            await daemon.StartScriptAsync("web", 1, "trap '' TERM; (setsid sleep 1000 &); while :; do sleep 0.02; done");
            await daemon.RunsAsync(1);
        }

        await keeper.KillKeeperAsync();
        keeper.Lease.Write(0);
        Assert.NotEmpty(keeper.Marked());
        await keeper.StartKeeperAsync();

        Assert.Empty(keeper.Marked());
        await using var later = await keeper.GreetAsync();
        Assert.True(Assert.Single((await later.SeeAsync<KeeperEvent.Inventory>()).Resources).LeaseEnded);
    }

    [Fact]
    public async Task A_directory_has_one_keeper()
    {
        await using var keeper = await KeeperRun.StartAsync();

        var (code, output) = await KeeperRun.ExecuteAsync("--dir", keeper.Directory);

        Assert.Equal(ExitCode.BadState, code);
        Assert.Contains("another keeper is already using", output, StringComparison.Ordinal);
        await using var daemon = await keeper.GreetAsync();
    }
}
