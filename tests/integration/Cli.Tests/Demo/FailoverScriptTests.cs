using System.Buffers.Binary;

namespace Membership.Cli.Tests.Demo;

/// <summary>Runs the demo script <c>failover</c> with real daemons, keepers and the demo service. The tests do not need root.</summary>
[Collection(AloneCollection.Name)]
public class FailoverScriptTests
{
    private const string LeaseOfKeeper = "keeper/lease";
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(5);

    private static readonly string[] Steps =
    [
        "start the cluster", "kill the active node's daemon", "restart the killed daemon", "freeze the active node's daemon", "isolate the active node", "power off a passive node", "move the service",
        "stop the active node's daemon",
    ];

    [Fact]
    public async Task The_service_goes_on_through_all_that_happens_and_nothing_is_left_behind()
    {
        await using var demo = DemoRun.Start("--script", "failover");

        var code = await demo.EndAsync();

        Assert.True(code == 0, demo.Output);
        Assert.All(Steps, step => Assert.Contains($"PASS {step} (longest downtime ", demo.Output, StringComparison.Ordinal));
        Assert.Empty(demo.Processes());
        Assert.False(Directory.Exists(demo.Folder));
    }

    [Fact]
    [Trait("Depth", "system")]
    public async Task Where_a_lease_never_ends_the_second_owner_is_heard_and_the_script_fails()
    {
        await using var demo = DemoRun.Start("--script", "failover");
        await demo.UntilAsync(run => run.Folder.Length > 0, "the demo's folder");
        using var ended = new CancellationTokenSource();
        var extending = ExtendLeasesAsync(demo.Folder, ended.Token);

        var code = await demo.EndAsync();
        await ended.CancelAsync();
        await extending;

        Assert.True(code == 1, demo.Output);
        Assert.Contains("FAIL kill the active node's daemon: split brain: two nodes served requests at the same time", demo.Output, StringComparison.Ordinal);
        Assert.Empty(demo.Processes());
    }

    // Writes an expiry that never passes into each keeper's lease page. A running daemon overwrites it on every token rotation, so it takes effect only when the daemon stops doing so.
    private static async Task ExtendLeasesAsync(string folder, CancellationToken cancellationToken)
    {
        var never = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(never, long.MaxValue / 2);
        while (!cancellationToken.IsCancellationRequested)
        {
            for (var node = 1; node <= 3; node++)
            {
                var path = Path.Combine(folder, $"n{node}.state", LeaseOfKeeper);
                try
                {
                    using var page = File.OpenHandle(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
                    RandomAccess.Write(page, never, 0);
                }
                catch (IOException)
                {
                    // The file does not exist yet or has been removed.
                }
            }

            await Task.Delay(Pace, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // Cancellation means that the demo has exited.
        }
    }
}
