using System.Buffers.Binary;

namespace Membership.Cli.Tests.Demo;

/// <summary>The script <c>failover</c> with real daemons, keepers and the service; no root needed.</summary>
[Collection(AloneCollection.Name)]
public class FailoverScriptTests
{
    private const string LeaseOfKeeper = "keeper/lease";
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(5);

    private static readonly string[] Steps =
    [
        "start", "kill the owner's daemon", "start it again", "freeze the owner's daemon", "cut the owner off", "power off a machine that owns nothing", "move the service",
        "stop the owner's daemon",
    ];

    [Fact]
    public async Task The_service_goes_on_through_all_that_happens_and_nothing_is_left_behind()
    {
        await using var demo = DemoRun.Start("--script", "failover");

        var code = await demo.EndAsync();

        Assert.True(code == 0, demo.Output);
        Assert.All(Steps, step => Assert.Contains($"PASS {step} (longest silence ", demo.Output, StringComparison.Ordinal));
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
        Assert.Contains("FAIL kill the owner's daemon: two nodes answered at a time", demo.Output, StringComparison.Ordinal);
        Assert.Empty(demo.Processes());
    }

    // A daemon that lives writes its own end at each round of the token; where it does not any more, this one stands.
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
                    // Not there yet, or no longer.
                }
            }

            await Task.Delay(Pace, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // cancelled = the demo has ended
        }
    }
}
