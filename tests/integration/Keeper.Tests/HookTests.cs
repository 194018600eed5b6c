using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the resource type <c>hook</c>, which runs notification commands when this node acquires or releases the resource.</summary>
public class HookTests
{
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task It_is_told_of_start_and_stop_and_of_the_end_of_the_lease()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        var told = Path.Combine(keeper.Directory, "told");
        string Settings(string name) => $$"""{"environment":{"WHO":"is"},"started":["/bin/sh","-c","echo {{name}} $WHO master >>{{told}}"],"stopped":["/bin/sh","-c","echo {{name}} backup >>{{told}}"]}""";

        await daemon.StartAsync("one", 1, Settings("one"), type: "hook");
        await daemon.RunsAsync(1);
        await daemon.StopAsync("one", 1);
        Assert.False((await daemon.StoppedAsync(1)).Failed);
        await daemon.StartAsync("two", 2, Settings("two"), type: "hook");
        await daemon.RunsAsync(2);
        keeper.Grant(TimeSpan.Zero);
        await daemon.StoppedAsync(2);

        await Eventually.HoldsAsync("the last hook run", Deadline, () => File.ReadAllLines(told).Length == 4);
        Assert.Equal(["one is master", "one backup", "two is master", "two backup"], File.ReadAllLines(told));
    }

    [Fact]
    public async Task A_word_that_a_killed_keeper_waited_for_does_not_come_after_the_last_one()
    {
        await using var keeper = await KeeperRun.StartAsync();
        var told = Path.Combine(keeper.Directory, "told");
        await using (var daemon = await keeper.GreetAsync())
        {
            await daemon.StartAsync("web", 1, $$"""{"started":["/bin/sh","-c","echo begins >>{{told}}; while [ ! -e {{told}}.go ]; do sleep 0.01; done; echo master >>{{told}}"],"stopped":["/bin/sh","-c","echo backup >>{{told}}"]}""", type: "hook");
            await Eventually.HoldsAsync("the started hook begin", Deadline, () => File.Exists(told));
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var next = await keeper.GreetAsync();
        await next.StopAsync("web", 1);
        await next.StoppedAsync(1);
        Assert.Empty(keeper.Marked());

        Assert.Equal(["begins", "backup"], File.ReadAllLines(told));
    }

    [Fact]
    public async Task One_that_fails_changes_nothing_but_the_log()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();

        await daemon.StartAsync("web", 1, """{"started":["/bin/sh","-c","echo no mail today; exit 3"],"stopped":["/nonexistent"]}""", type: "hook");
        await daemon.RunsAsync(1);
        await daemon.StopAsync("web", 1);

        Assert.False((await daemon.StoppedAsync(1)).Failed);
        Assert.Contains("/bin/sh exited with code 3; last output: no mail today", keeper.Log, StringComparison.Ordinal);
        Assert.Contains("cannot start /nonexistent", keeper.Log, StringComparison.Ordinal);
    }
}
