using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the commands of a hook for a standby and for a fault.</summary>
[Trait("Depth", "daemons")]
public class StandbyHookTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Standby_is_announced_once_and_not_again_by_the_next_keeper()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using (var daemon = await keeper.ConnectDaemonAsync())
        {
            await daemon.Connection.SendAsync(Report(keeper, HookCondition.Standby), CancellationToken.None);
            await ExpectAsync(keeper, "backup");
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var next = await keeper.ConnectDaemonAsync();
        await next.Connection.SendAsync(Report(keeper, HookCondition.Standby), CancellationToken.None);
        await PassTimeAsync(next, 1);
        await next.StartResourceAsync("web", 2, FormatSettings(keeper), type: "hook");

        await ExpectAsync(keeper, "backup", "master");
    }

    [Fact]
    public async Task Fault_replaces_the_stop_and_each_command_waits_for_the_one_before()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var pause = Path.Combine(keeper.Directory, "pause");
        await daemon.StartResourceAsync("web", 1, FormatSettings(keeper), type: "hook");
        await ExpectAsync(keeper, "master");
        await File.WriteAllTextAsync(pause, "");

        await daemon.Connection.SendAsync(Report(keeper, HookCondition.Faulted), CancellationToken.None);
        await daemon.StopResourceAsync("web", 1);
        await daemon.WaitForStoppedAsync(1);
        await daemon.Connection.SendAsync(Report(keeper, HookCondition.Standby), CancellationToken.None);
        await PassTimeAsync(daemon, 2);
        File.Delete(pause);
        await ExpectAsync(keeper, "master", "fault", "backup");

        await File.WriteAllTextAsync(pause, "");
        await daemon.Connection.SendAsync(Report(keeper, HookCondition.Faulted), CancellationToken.None);
        await Eventually.HoldsAsync("the second fault", WaitTimeout, () => File.ReadAllLines($"{pause}.seen").Length == 2);
        await daemon.StartResourceAsync("web", 3, FormatSettings(keeper), type: "hook");
        await PassTimeAsync(daemon, 4);
        File.Delete(pause);
        await ExpectAsync(keeper, "master", "fault", "backup", "fault", "master");
    }

    [Fact]
    public async Task Recovery_is_announced_also_without_a_command_for_the_fault()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var settings = $$"""{"stopped":["/bin/sh","-c","echo backup >>{{keeper.Directory}}/told"],"on_standby":true,"is_detached":true}""";
        async Task ReportAsync(HookCondition condition) =>
            await daemon.Connection.SendAsync(new KeeperCommand.SetHookCondition("web", settings, condition), CancellationToken.None);
        await ReportAsync(HookCondition.Standby);
        await ExpectAsync(keeper, "backup");

        await ReportAsync(HookCondition.Faulted);
        await Eventually.HoldsAsync("the fault", WaitTimeout, () =>
            Directory.GetFiles(keeper.Directory, "hooks.json", SearchOption.AllDirectories).Select(File.ReadAllText)
                .Any(static text => text.Contains("true", StringComparison.Ordinal)));
        await ReportAsync(HookCondition.Standby);

        await ExpectAsync(keeper, "backup", "backup");
    }

    [Fact]
    public async Task Next_keeper_waits_for_a_command_that_its_predecessor_has_started()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var pause = Path.Combine(keeper.Directory, "pause");
        await File.WriteAllTextAsync(pause, "");
        await using (var daemon = await keeper.ConnectDaemonAsync())
        {
            await daemon.Connection.SendAsync(Report(keeper, HookCondition.Faulted), CancellationToken.None);
            await Eventually.HoldsAsync("the fault", WaitTimeout, () => File.Exists($"{pause}.seen"));
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var next = await keeper.ConnectDaemonAsync();
        await next.StartResourceAsync("web", 2, FormatSettings(keeper), type: "hook");
        await PassTimeAsync(next, 3);
        File.Delete(pause);

        await ExpectAsync(keeper, "fault", "master");
    }

    /// <summary>Runs another hook to its end, which a command that should wait would overtake.</summary>
    private static async Task PassTimeAsync(FakeDaemonConnection daemon, ulong number)
    {
        await daemon.StartResourceAsync($"other{number}", number, """{"started":["/bin/true"]}""", type: "hook");
        await daemon.WaitForRunningAsync(number);
    }

    private static KeeperCommand.SetHookCondition Report(KeeperHarness keeper, HookCondition condition) =>
        new("web", FormatSettings(keeper), condition);

    private static string FormatSettings(KeeperHarness keeper)
    {
        string Command(string script) => $"""["/bin/sh","-c","cd {keeper.Directory}; {script} >>told"]""";
        const string SlowFault = "echo >>pause.seen; while [ -e pause ]; do sleep 0.01; done; echo fault";
        return $$"""
            {"started":{{Command("echo master")}},"stopped":{{Command("echo backup")}},"faulted":{{Command(SlowFault)}},
            "on_standby":true,"is_detached":true}
            """;
    }

    private static async Task ExpectAsync(KeeperHarness keeper, params string[] expected)
    {
        var told = Path.Combine(keeper.Directory, "told");
        await Eventually.HoldsAsync(
            "the commands", WaitTimeout, () => File.Exists(told) && File.ReadAllLines(told).Length >= expected.Length);
        Assert.Equal(expected, File.ReadAllLines(told));
    }
}
