using Membership.Daemon.Resources;
using Membership.KeeperContract;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests how probe (health check) results from the keeper are evaluated, including missing results.</summary>
public class ProbeTests
{
    private static readonly string[] Command = ["/usr/bin/true"];

    [Fact]
    public void A_change_counts_when_it_is_there_twice_and_what_nobody_knows_changes_nothing()
    {
        var record = new ProbeFailureTracker();

        Assert.True(record.Update([("a", true), ("b", false)]));
        Assert.Equal(["a"], record.Failed);
        Assert.False(record.Update([("a", null), ("b", null)]));
        Assert.False(record.Update([("a", false), ("b", true)]));
        Assert.False(record.Update([("a", null), ("b", null)]));
        Assert.True(record.Update([("a", false), ("b", true)]));
        Assert.Equal(["b"], record.Failed);
        Assert.True(record.Update([]));
    }

    [Fact]
    public async Task A_keeper_that_is_lost_or_not_there_leaves_the_answer_open()
    {
        using var probes = new KeeperProbeClient(TimeProvider.System);
        var sent = new TaskCompletionSource<KeeperCommand.Probe>();
        Assert.Null(await probes.RunProbeAsync(Command, TimeSpan.FromMinutes(1), CancellationToken.None));

        probes.OnConnected((command, _) =>
        {
            sent.TrySetResult((KeeperCommand.Probe)command);
            return ValueTask.FromResult(true);
        });
        var first = probes.RunProbeAsync(Command, TimeSpan.FromMinutes(1), CancellationToken.None);
        var second = probes.RunProbeAsync(Command, TimeSpan.FromMinutes(1), CancellationToken.None);
        probes.HandleResponse(new KeeperEvent.ProbeResult((await sent.Task).Number, true));
        Assert.True(await first);
        probes.OnDisconnected();

        Assert.Null(await second);
        Assert.False(probes.IsUnsupported);
        probes.OnConnected(null);
        Assert.True(probes.IsUnsupported);
    }
}
