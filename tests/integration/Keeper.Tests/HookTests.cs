using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>
/// Tests the resource type <c>hook</c>, which runs notification commands when this node acquires or releases the resource.
/// </summary>
[Trait("Depth", "daemons")]
public class HookTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Hook_commands_run_on_start_on_stop_and_on_lease_expiry()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var hookLog = Path.Combine(keeper.Directory, "told");
        string Settings(string name) =>
            $$"""{"environment":{"WHO":"is"},"started":["/bin/sh","-c","echo {{name}} $WHO master >>{{hookLog}}"],"stopped":["/bin/sh","-c","echo {{name}} backup >>{{hookLog}}"]}""";

        await daemon.StartResourceAsync("one", 1, Settings("one"), type: "hook");
        await daemon.WaitForRunningAsync(1);
        await daemon.StopResourceAsync("one", 1);
        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
        await daemon.StartResourceAsync("two", 2, Settings("two"), type: "hook");
        await daemon.WaitForRunningAsync(2);
        keeper.GrantLease(TimeSpan.Zero);
        await daemon.WaitForStoppedAsync(2);

        await Eventually.HoldsAsync("the last hook run", WaitTimeout, () => File.ReadAllLines(hookLog).Length == 4);
        Assert.Equal(["one is master", "one backup", "two is master", "two backup"], File.ReadAllLines(hookLog));
    }

    [Fact]
    public async Task Started_hook_left_by_a_killed_keeper_cannot_finish_after_the_stopped_hook()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var hookLog = Path.Combine(keeper.Directory, "told");
        await using (var daemon = await keeper.ConnectDaemonAsync())
        {
            await daemon.StartResourceAsync(
                "web", 1,
                $$"""{"started":["/bin/sh","-c","echo begins >>{{hookLog}}; while [ ! -e {{hookLog}}.go ]; do sleep 0.01; done; echo master >>{{hookLog}}"],"stopped":["/bin/sh","-c","echo backup >>{{hookLog}}"]}""",
                type: "hook");
            await Eventually.HoldsAsync("the started hook begin", WaitTimeout, () => File.Exists(hookLog));
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var nextDaemon = await keeper.ConnectDaemonAsync();
        await nextDaemon.StopResourceAsync("web", 1);
        await nextDaemon.WaitForStoppedAsync(1);
        Assert.Empty(keeper.ListResourceProcesses());

        Assert.Equal(["begins", "backup"], File.ReadAllLines(hookLog));
    }

    [Fact]
    public async Task Failing_hook_command_is_logged_and_does_not_fail_the_resource()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartResourceAsync(
            "web", 1, """{"started":["/bin/sh","-c","echo no mail today; exit 3"],"stopped":["/nonexistent"]}""", type: "hook");
        await daemon.WaitForRunningAsync(1);
        await daemon.StopResourceAsync("web", 1);

        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
        await keeper.WaitForLogAsync("/bin/sh exited with code 3; last output: no mail today");
        await keeper.WaitForLogAsync("cannot start /nonexistent");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Server_that_a_hook_has_left_in_the_background_can_print_without_limit(bool restartsKeeper)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var flag = Path.Combine(keeper.Directory, "flag");
        var server = $"until [ -e {flag} ] || [ ! -d {keeper.Directory} ]; do sleep 0.01; done; head -c 5M /dev/zero; touch {flag}.done";
        await using (var daemon = await keeper.ConnectDaemonAsync())
        {
            await daemon.StartResourceAsync("web", 1, $$"""{"started":["/bin/sh","-c","({{server}}) &"]}""", type: "hook");
            await daemon.WaitForRunningAsync(1);
            await daemon.StopResourceAsync("web", 1);
            await daemon.WaitForStoppedAsync(1);
        }

        if (restartsKeeper)
        {
            await keeper.KillKeeperAsync();
            await keeper.StartKeeperAsync();
        }

        await File.WriteAllTextAsync(flag, "");
        await Eventually.HoldsAsync("the end of the output", WaitTimeout, () => File.Exists(flag + ".done"));
    }

    [Fact]
    public async Task Detached_commands_are_neither_awaited_nor_killed()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var flag = Path.Combine(keeper.Directory, "flag");
        string Command(int code) =>
            $"""["/bin/sh","-c","until [ -e {flag} ] || [ ! -d {keeper.Directory} ]; do sleep 0.01; done; exit {code}"]""";

        await daemon.StartResourceAsync(
            "web", 1, $$"""{"started":{{Command(3)}},"stopped":{{Command(4)}},"is_detached":true}""", type: "hook");
        await daemon.WaitForRunningAsync(1);
        keeper.GrantLease(TimeSpan.Zero);
        await daemon.WaitForStoppedAsync(1);
        await File.WriteAllTextAsync(flag, "");

        await keeper.WaitForLogAsync("/bin/sh exited with code 3");
        await keeper.WaitForLogAsync("/bin/sh exited with code 4");
    }

    [Fact]
    public async Task Detached_started_command_follows_the_stopped_command_of_the_same_node()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var told = Path.Combine(keeper.Directory, "told");
        var slowStop = $"until [ -e {told}.go ] || [ ! -d {keeper.Directory} ]; do sleep 0.01; done; echo backup >>{told}";
        var stopped = $$""" "stopped":["/bin/sh","-c","{{slowStop}}"],"is_detached":true""";
        await daemon.StartResourceAsync("web", 1, $"{{{stopped}}}", type: "hook");
        await daemon.WaitForRunningAsync(1);
        await daemon.StopResourceAsync("web", 1);
        await daemon.WaitForStoppedAsync(1);

        await daemon.StartResourceAsync(
            "web", 2, $$"""{"started":["/bin/sh","-c","echo master >>{{told}}"],"is_detached":true}""", type: "hook");
        await daemon.StartResourceAsync("other", 3, """{"started":["/bin/true"]}""", type: "hook");
        await daemon.WaitForRunningAsync(3);
        await File.WriteAllTextAsync(told + ".go", "");

        await Eventually.HoldsAsync("both commands end", WaitTimeout, () => File.Exists(told) && File.ReadAllLines(told).Length == 2);
        Assert.Equal(["backup", "master"], File.ReadAllLines(told));
    }

    [Fact]
    public async Task Running_notification_takes_new_commands_for_its_next_transition()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        static string Settings(int code) => $$"""{"stopped":["/bin/sh","-c","exit {{code}}"],"is_detached":true}""";
        await daemon.StartResourceAsync("web", 1, Settings(3), type: "hook");
        await daemon.WaitForRunningAsync(1);

        var change = new KeeperCommand.SetChecks(1, new("web", "hook", Settings(4)));
        Assert.True(await daemon.Connection.SendAsync(change, CancellationToken.None));
        await keeper.WaitForLogAsync("has new checks or timeouts");
        keeper.GrantLease(TimeSpan.Zero);

        await keeper.WaitForLogAsync("/bin/sh exited with code 4");
    }
}
