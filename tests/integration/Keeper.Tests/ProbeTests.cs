using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

/// <summary>Tests probes: commands that the keeper runs to check whether this node is fit to run a resource.</summary>
[Collection(nameof(RealTimeWindows))]
[Trait("Depth", "daemons")]
public class ProbeTests
{
    private const int TimeoutMs = 20_000;

    [Fact]
    public async Task Each_probe_result_is_reported_without_waiting_for_other_probes()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var flood = await keeper.WriteExecutableAsync("flood", "#!/bin/sh\nhead -c 3000000 /dev/zero\nexit 3\n");

        await RequestProbeAsync(daemon, 1, TimeoutMs, "/bin/sleep", "1000");
        await RequestProbeAsync(daemon, 2, TimeoutMs, "/bin/true");
        await RequestProbeAsync(daemon, 3, TimeoutMs, "/no/such/program");
        await RequestProbeAsync(daemon, 4, TimeoutMs, flood);
        await RequestProbeAsync(daemon, 5, TimeoutMs, "/usr/bin/test", "-e", keeper.Directory);
        await RequestProbeAsync(daemon, 6, TimeoutMs, "/bin/sh", "-c", "test \"$MEMBERSHIP_NODE\" = n1");

        Assert.True(await WaitForProbeResultAsync(daemon, 6));
        Assert.Equal(
            [true, false, false, true],
            [
                await WaitForProbeResultAsync(daemon, 2), await WaitForProbeResultAsync(daemon, 3),
                await WaitForProbeResultAsync(daemon, 4), await WaitForProbeResultAsync(daemon, 5),
            ]);
        Assert.DoesNotContain(daemon.Events.OfType<KeeperEvent.ProbeResult>(), static keeperEvent => keeperEvent.Number == 1);
    }

    [Fact]
    public async Task Hanging_probe_is_not_started_twice_and_fails_at_its_timeout()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var hangingProbe = await keeper.WriteExecutableAsync("hangs", "#!/bin/sh\necho >>\"$0.runs\"\nsleep 1000\n");
        await using var previousDaemon = await keeper.ConnectDaemonAsync();
        await RequestProbeAsync(previousDaemon, 1, 2000, hangingProbe);
        await using var daemon = await keeper.ConnectDaemonAsync();   // a restarted daemon, which requests the same probe
        await RequestProbeAsync(daemon, 1, 2000, hangingProbe);

        Assert.False(await WaitForProbeResultAsync(daemon, 1));
        Assert.Single(await File.ReadAllLinesAsync(hangingProbe + ".runs"));
    }

    private static async Task RequestProbeAsync(FakeDaemonConnection daemon, ulong number, int timeoutMs, params string[] command) =>
        Assert.True(await daemon.Connection.SendAsync(new KeeperCommand.Probe(number, command, timeoutMs), CancellationToken.None));

    private static async Task<bool?> WaitForProbeResultAsync(FakeDaemonConnection daemon, ulong number) =>
        (await daemon.WaitForEventAsync<KeeperEvent.ProbeResult>(keeperEvent => keeperEvent.Number == number)).Succeeded;
}
