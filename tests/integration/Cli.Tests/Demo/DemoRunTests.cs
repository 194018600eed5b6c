namespace Membership.Cli.Tests.Demo;

/// <summary>Runs complete demos with real daemons on loopback addresses. The tests do not need root.</summary>
[Trait("Depth", "daemons")]
public class DemoRunTests
{
    private static readonly string[] Steps =
    [
        "form a cluster", "order messages", "kill n5", "restart n5", "partition n1 n2 n3 | n4 n5", "heal the partition",
        "fail a link in one direction", "repair the link",
        "freeze n3 for 5 s", "drop 20 % of packets", "stop cleanly",
    ];

    [Fact]
    public async Task Tour_passes_every_step_and_leaves_no_daemons_or_files()
    {
        await using var demo = DemoChildProcess.Start("--script", "tour");

        var code = await demo.WaitForExitAsync();

        Assert.True(code == 0, demo.Output);
        Assert.All(Steps, step => Assert.Contains($"PASS {step}", demo.Output, StringComparison.Ordinal));
        Assert.Equal(6, demo.DaemonProcessIds.Count); // five daemons plus the restart of n5
        Assert.DoesNotContain(demo.DaemonProcessIds, demo.IsDaemonAlive);
        Assert.False(Directory.Exists(demo.Folder));
    }

    [Fact]
    public Task Ctrl_C_stops_the_demo_and_all_its_processes() => Signal_stops_the_demo_and_all_its_processes("INT");

    [Theory]
    [Trait("Depth", "system")]
    [InlineData("TERM")]
    [InlineData("HUP")]
    public async Task Signal_stops_the_demo_and_all_its_processes(string signal)
    {
        await using var demo = DemoChildProcess.Start("--nodes", "3");
        await demo.WaitForOutputAsync(
            run => run.Output.Contains("identical on 3 nodes", StringComparison.Ordinal), "an identical message order on three nodes");

        await demo.SignalAsync(signal);
        await demo.WaitForExitAsync();

        Assert.Equal(3, demo.DaemonProcessIds.Count);
        Assert.Empty(demo.ListProcesses());
        Assert.False(Directory.Exists(demo.Folder));
    }

    [Fact]
    public async Task Daemons_exit_with_a_killed_demo_and_the_next_demo_removes_its_folder()
    {
        await using var demo = DemoChildProcess.Start("--nodes", "2");
        await demo.WaitForOutputAsync(
            run => run.Output.Contains("identical on 2 nodes", StringComparison.Ordinal), "an identical message order on two nodes");

        await demo.SignalAsync("KILL");
        await demo.WaitForExitAsync();
        await demo.WaitForDaemonsToExitAsync();
        Assert.True(Directory.Exists(demo.Folder));
        await using var next = DemoChildProcess.Start("--nodes", "1");
        await next.WaitForOutputAsync(run => run.Folder.Length > 0, "the next demo's folder");

        Assert.False(Directory.Exists(demo.Folder));
        Assert.Empty(demo.ListProcesses());
    }
}
