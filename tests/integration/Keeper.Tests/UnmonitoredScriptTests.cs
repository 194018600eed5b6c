using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Checks that scripts with <c>monitor: false</c> are called in the same way as heartbeat calls them.</summary>
public class UnmonitoredScriptTests
{
    private const string Exclusive = ""","confirms_stop":true""";

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    [Theory]
    [InlineData("exit 0", "", "status start stop")]
    [InlineData("exit 0", Exclusive, "status start stop status")]
    [InlineData("echo OK", "", "status stop")]
    [InlineData("echo OK", Exclusive, "status stop")]
    [InlineData("""[ "$1" = stop ] && exit 1; echo stopped""", Exclusive, "status start stop status")]
    public async Task Status_is_called_only_around_start_and_stop(string body, string more, string calls)
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        var script = await WriteAsync(keeper, body);

        await daemon.StartAsync("helper", 1, Settings(script, more), type: "script");
        await daemon.RunsAsync(1);
        await daemon.StopAsync("helper", 1);

        Assert.False((await daemon.StoppedAsync(1)).Failed);
        Assert.Equal(calls, await CallsAsync(script));
    }

    [Fact]
    public async Task A_standby_node_never_calls_the_script()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        var script = await WriteAsync(keeper, "echo running");

        Assert.Empty(await daemon.LookAsync(1, new KeeperCommand.AddScanTarget("helper", "script", Settings(script, ""))));
        Assert.False(File.Exists($"{script}.calls"));
    }

    [Fact]
    public async Task A_script_that_only_knows_start_counts_as_stopped_unless_it_is_exclusive()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        var script = await WriteAsync(keeper, """[ "$1" = start ]""");
        await daemon.StartAsync("helper", 1, Settings(script, ""), stopTimeoutMs: 100, type: "script");
        await daemon.RunsAsync(1);

        await daemon.StopAsync("helper", 1);

        Assert.False((await daemon.StoppedAsync(1)).Failed);
    }

    [Theory]
    [InlineData("""[ "$1" = start ]""", Exclusive)]
    [InlineData("""case $1 in start) touch "$0.up";; status) [ ! -e "$0.up" ] || echo running;; esac""", Exclusive)]
    [InlineData("""case $1 in start) touch "$0.up";; stop) exit 1;; status) [ ! -e "$0.up" ] || echo running;; esac""", "")]
    public async Task A_doubtful_stop_is_repeated_until_it_succeeds(string body, string more)
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        var script = await WriteAsync(keeper, $"""[ ! -e "$0.repaired" ] || exit 0{"\n"}{body}""");
        await daemon.StartAsync("disk", 1, Settings(script, more), stopTimeoutMs: 100, type: "script");
        await daemon.RunsAsync(1);

        await daemon.StopAsync("disk", 1);

        // The second stop is the last one within the stop timeout, so a third shows that the keeper did not accept the result.
        await Eventually.HoldsAsync("a third stop", Deadline, () => File.ReadAllLines($"{script}.calls").Count(static call => call == "stop") >= 3);
        await File.WriteAllTextAsync($"{script}.repaired", "");
        Assert.False((await daemon.StoppedAsync(1)).Failed);
    }

    [Theory]
    [InlineData("exit 0", "", "status start stop")]
    [InlineData("echo OK", Exclusive, "status stop")]   // its status always reports a running service
    public async Task A_new_keeper_adopts_a_started_script_without_calling_it(string body, string more, string calls)
    {
        await using var keeper = await KeeperRun.StartAsync();
        var script = await WriteAsync(keeper, body);
        await using (var daemon = await keeper.GreetAsync())
        {
            await daemon.StartAsync("helper", 1, Settings(script, more), type: "script");
            await daemon.RunsAsync(1);
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var next = await keeper.GreetAsync();
        await next.StopAsync("helper", 1);

        Assert.False((await next.StoppedAsync(1)).Failed);
        Assert.Equal(calls, await CallsAsync(script));
    }

    [Fact]
    public async Task A_start_whose_result_was_lost_with_the_keeper_is_undone()
    {
        await using var keeper = await KeeperRun.StartAsync();
        var script = await WriteAsync(keeper, """[ "$1" != start ] || sleep 1000""");
        await using (var daemon = await keeper.GreetAsync())
        {
            await daemon.StartAsync("helper", 1, Settings(script, ""), type: "script");
            await Eventually.HoldsAsync("the start action begin", Deadline, () => File.Exists($"{script}.calls") && File.ReadAllLines($"{script}.calls").Contains("start"));
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();

        await keeper.NothingRunsAsync();
        Assert.StartsWith("status start stop", await CallsAsync(script), StringComparison.Ordinal);
    }

    // The script has no #! line, like the helper script in the common NFS setup for heartbeat.
    private static Task<string> WriteAsync(KeeperRun keeper, string body) => keeper.WriteAsync("helper", $"echo \"$1\" >>\"$0.calls\"\n{body}\n");

    private static string Settings(string script, string more) =>
        $$"""{"script":"{{script}}","status_is_text":true,"monitor":false,"check_interval_ms":1{{more}}}""";

    private static async Task<string> CallsAsync(string script) => string.Join(' ', await File.ReadAllLinesAsync($"{script}.calls"));
}
