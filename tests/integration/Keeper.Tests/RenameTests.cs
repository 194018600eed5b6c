using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

/// <summary>Tests the commands that change a hold without touching its service.</summary>
[Trait("Depth", "daemons")]
public class RenameTests
{
    private const string Settings = """{"command":["/bin/sleep","1000"]}""";

    [Fact]
    public async Task Renamed_process_keeps_running_and_the_next_keeper_stops_it_under_the_new_name()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        IReadOnlyList<int> processes;
        await using (var first = await keeper.ConnectDaemonAsync())
        {
            await first.StartResourceAsync("old", 1, Settings);
            await first.WaitForRunningAsync(1);
            processes = keeper.ListResourceProcesses();

            var rename = new KeeperCommand.Start("new", 2, "process", Settings, 10_000) { Continues = 1 };
            Assert.True(await first.Connection.SendAsync(rename, CancellationToken.None));
            await first.WaitForRunningAsync(2);
            Assert.False((await first.WaitForStoppedAsync(1)).Failed);
            await keeper.KillKeeperAsync();
        }

        await keeper.StartKeeperAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        var held = Assert.Single(daemon.Events.OfType<KeeperEvent.Inventory>().Single().Resources);
        Assert.Equal(("new", 2UL), (held.Name, held.StartNumber));
        Assert.Equal(processes, keeper.ListResourceProcesses());
        await daemon.StopResourceAsync("new", 2);
        await daemon.WaitForStoppedAsync(2);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Fact]
    public async Task Rename_of_a_hold_that_does_not_run_starts_nothing()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        var rename = new KeeperCommand.Start("new", 2, "process", Settings, 10_000) { Continues = 1 };
        Assert.True(await daemon.Connection.SendAsync(rename, CancellationToken.None));

        Assert.False((await daemon.WaitForStoppedAsync(2)).Failed);
        Assert.Empty(keeper.ListResourceProcesses());
    }
}
