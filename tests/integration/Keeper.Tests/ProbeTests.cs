using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

/// <summary>Tests probes: commands that the keeper runs to check whether this node is fit to run a resource.</summary>
public class ProbeTests
{
    private const int Seconds = 20_000;

    [Fact]
    public async Task Each_is_answered_as_it_ends_and_waits_for_no_other()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        var flood = await keeper.WriteAsync("flood", "#!/bin/sh\nhead -c 3000000 /dev/zero\nexit 3\n");

        await AskAsync(daemon, 1, Seconds, "/bin/sleep", "1000");
        await AskAsync(daemon, 2, Seconds, "/bin/true");
        await AskAsync(daemon, 3, Seconds, "/no/such/program");
        await AskAsync(daemon, 4, Seconds, flood);
        await AskAsync(daemon, 5, Seconds, "/usr/bin/test", "-e", keeper.Directory);

        Assert.Equal([true, false, false, true], [await HowAsync(daemon, 2), await HowAsync(daemon, 3), await HowAsync(daemon, 4), await HowAsync(daemon, 5)]);
        Assert.DoesNotContain(daemon.Told.OfType<KeeperEvent.ProbeResult>(), static told => told.Number == 1);
    }

    [Fact]
    public async Task One_that_hangs_is_never_there_twice_and_ends_in_its_time()
    {
        await using var keeper = await KeeperRun.StartAsync();
        var hangs = await keeper.WriteAsync("hangs", "#!/bin/sh\necho >>\"$0.runs\"\nsleep 1000\n");
        await using var before = await keeper.GreetAsync();
        await AskAsync(before, 1, 2000, hangs);
        await using var daemon = await keeper.GreetAsync();   // a restarted daemon, which requests the same probe
        await AskAsync(daemon, 1, 2000, hangs);

        Assert.False(await HowAsync(daemon, 1));
        Assert.Single(await File.ReadAllLinesAsync(hangs + ".runs"));
    }

    private static async Task AskAsync(TestDaemon daemon, ulong number, int timeoutMs, params string[] command) =>
        Assert.True(await daemon.Link.SendAsync(new KeeperCommand.Probe(number, command, timeoutMs), CancellationToken.None));

    private static async Task<bool?> HowAsync(TestDaemon daemon, ulong number) => (await daemon.SeeAsync<KeeperEvent.ProbeResult>(told => told.Number == number)).Succeeded;
}
