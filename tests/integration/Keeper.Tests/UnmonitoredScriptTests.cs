using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Checks that scripts with <c>monitor: false</c> are called in the same way as heartbeat calls them.</summary>
[Trait("Depth", "daemons")]
public class UnmonitoredScriptTests
{
    private const string Exclusive = ""","confirms_stop":true""";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [Theory]
    [InlineData("exit 0", "", "status start stop")]
    [InlineData("exit 0", Exclusive, "status start stop status")]
    [InlineData("echo OK", "", "status stop")]
    [InlineData("echo OK", Exclusive, "status stop")]
    [InlineData("""[ "$1" = stop ] && exit 1; echo stopped""", Exclusive, "status start stop status")]
    public async Task Status_is_called_only_around_start_and_stop(string body, string extraSettings, string calls)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await WriteAsync(keeper, body);

        await daemon.StartResourceAsync("helper", 1, Settings(script, extraSettings), type: "script");
        await daemon.WaitForRunningAsync(1);
        await daemon.StopResourceAsync("helper", 1);

        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
        Assert.Equal(calls, await ReadCallsAsync(script));
    }

    [Fact]
    public async Task A_standby_node_never_calls_the_script()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await WriteAsync(keeper, "echo running");

        Assert.Empty(
            await daemon.ScanUnmanagedResourcesAsync(1, new KeeperCommand.AddScanTarget("helper", "script", Settings(script, ""))));
        Assert.False(File.Exists($"{script}.calls"));
    }

    [Fact]
    public async Task Non_exclusive_script_that_only_implements_start_counts_as_stopped()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await WriteAsync(keeper, """[ "$1" = start ]""");
        await daemon.StartResourceAsync("helper", 1, Settings(script, ""), stopTimeoutMs: 100, type: "script");
        await daemon.WaitForRunningAsync(1);

        await daemon.StopResourceAsync("helper", 1);

        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
    }

    [Theory]
    [InlineData("""[ "$1" = start ]""", Exclusive)]
    [InlineData("""case $1 in start) touch "$0.up";; status) [ ! -e "$0.up" ] || echo running;; esac""", Exclusive)]
    [InlineData("""case $1 in start) touch "$0.up";; stop) exit 1;; status) [ ! -e "$0.up" ] || echo running;; esac""", "")]
    public async Task Unconfirmed_stop_is_retried_until_it_succeeds(string body, string extraSettings)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await WriteAsync(keeper, $"""[ ! -e "$0.repaired" ] || exit 0{"\n"}{body}""");
        await daemon.StartResourceAsync("disk", 1, Settings(script, extraSettings), stopTimeoutMs: 100, type: "script");
        await daemon.WaitForRunningAsync(1);

        await daemon.StopResourceAsync("disk", 1);

        // The second stop is the last one within the stop timeout, so a third shows that the keeper did not accept the result.
        await Eventually.HoldsAsync(
            "a third stop", WaitTimeout, () => File.ReadAllLines($"{script}.calls").Count(static call => call == "stop") >= 3);
        await File.WriteAllTextAsync($"{script}.repaired", "");
        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
    }

    [Theory]
    [InlineData("exit 0", "", "status start stop")]
    [InlineData("echo OK", Exclusive, "status stop")]   // its status always reports a running service
    public async Task A_new_keeper_adopts_a_started_script_without_calling_it(string body, string extraSettings, string calls)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var script = await WriteAsync(keeper, body);
        await using (var daemon = await keeper.ConnectDaemonAsync())
        {
            await daemon.StartResourceAsync("helper", 1, Settings(script, extraSettings), type: "script");
            await daemon.WaitForRunningAsync(1);
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var nextDaemon = await keeper.ConnectDaemonAsync();
        await nextDaemon.StopResourceAsync("helper", 1);

        Assert.False((await nextDaemon.WaitForStoppedAsync(1)).Failed);
        Assert.Equal(calls, await ReadCallsAsync(script));
    }

    [Fact]
    public async Task Start_interrupted_by_a_keeper_crash_is_followed_by_a_stop()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var script = await WriteAsync(keeper, """[ "$1" != start ] || sleep 1000""");
        await using (var daemon = await keeper.ConnectDaemonAsync())
        {
            await daemon.StartResourceAsync("helper", 1, Settings(script, ""), type: "script");
            await Eventually.HoldsAsync("the start action begin", WaitTimeout, () =>
                File.Exists($"{script}.calls") && File.ReadAllLines($"{script}.calls").Contains("start"));
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();

        await keeper.WaitForNoResourceProcessesAsync();
        Assert.StartsWith("status start stop", await ReadCallsAsync(script), StringComparison.Ordinal);
    }

    // The script has no #! line, like the helper script in the common NFS setup for heartbeat.
    private static Task<string> WriteAsync(KeeperHarness keeper, string body) =>
        keeper.WriteExecutableAsync("helper", $"echo \"$1\" >>\"$0.calls\"\n{body}\n");

    private static string Settings(string script, string extraSettings) =>
        $$"""{"script":"{{script}}","status_is_text":true,"monitor":false,"check_interval_ms":1{{extraSettings}}}""";

    private static async Task<string> ReadCallsAsync(string script) => string.Join(' ', await File.ReadAllLinesAsync($"{script}.calls"));
}
