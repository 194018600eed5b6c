using System.Buffers.Binary;

namespace Membership.Cli.Tests.Demo;

/// <summary>Runs the demo script <c>failover</c> with real daemons, keepers and the demo service. The tests do not need root.</summary>
[Collection(NonParallelCollection.Name)]
[Trait("Depth", "daemons")]
public class FailoverScriptTests
{
    private const string KeeperLeasePath = "keeper/lease";
    private static readonly TimeSpan WriteInterval = TimeSpan.FromMilliseconds(5);

    private static readonly string[] Steps =
    [
        "start the cluster", "kill the active node's daemon", "restart the killed daemon", "freeze the active node's daemon",
        "isolate the active node", "power off a passive node", "move the service",
        "stop the active node's daemon",
    ];

    [Fact]
    public async Task Service_survives_every_fault_and_the_demo_leaves_no_processes_or_files()
    {
        await using var demo = DemoChildProcess.Start("--script", "failover");

        var code = await demo.WaitForExitAsync();

        Assert.True(code == 0, demo.Output);
        Assert.All(Steps, step => Assert.Contains($"PASS {step} (longest downtime ", demo.Output, StringComparison.Ordinal));
        Assert.Empty(demo.ListProcesses());
        Assert.False(Directory.Exists(demo.Folder));
    }

    [Fact]
    [Trait("Depth", "system")]
    public async Task Script_detects_split_brain_if_a_lease_never_expires()
    {
        await using var demo = DemoChildProcess.Start("--script", "failover");
        await demo.WaitForOutputAsync(run => run.Folder.Length > 0, "the demo's folder");
        using var ended = new CancellationTokenSource();
        var extending = ExtendLeasesAsync(demo.Folder, ended.Token);

        var code = await demo.WaitForExitAsync();
        await ended.CancelAsync();
        await extending;

        Assert.True(code == 1, demo.Output);
        Assert.Contains(
            "FAIL kill the active node's daemon: split brain: two nodes served requests at the same time", demo.Output,
            StringComparison.Ordinal);
        Assert.Empty(demo.ListProcesses());
    }

    // Writes an expiry that never passes into each keeper's lease page. A running daemon overwrites it on every token rotation, so it takes
    // effect only when the daemon stops doing so.
    private static async Task ExtendLeasesAsync(string folder, CancellationToken cancellationToken)
    {
        var infiniteExpiry = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(infiniteExpiry, long.MaxValue / 2);
        while (!cancellationToken.IsCancellationRequested)
        {
            for (var node = 1; node <= 3; node++)
            {
                var path = Path.Combine(folder, $"n{node}.state", KeeperLeasePath);
                try
                {
                    using var page = File.OpenHandle(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
                    RandomAccess.Write(page, infiniteExpiry, 0);
                }
                catch (IOException)
                {
                    // The file does not exist yet or has been removed.
                }
            }

            // Cancellation means that the demo has exited.
            await Task.Delay(WriteInterval, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
