using Membership.Daemon.Keeper;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests the detection of a frozen keeper.</summary>
public sealed class KeeperHeartbeatTests
{
    [Fact]
    public void Keeper_is_frozen_from_the_fourth_tick_without_a_message_until_its_next_message()
    {
        var (pings, isFrozen) = (0, false);
        var heartbeat = new KeeperHeartbeat(_ => Task.FromResult(pings++), verdict => isFrozen = verdict);

        for (var i = 0; i < 3; i++) heartbeat.OnTick();
        Assert.False(isFrozen);
        heartbeat.OnTick();
        Assert.Equal((true, 1), (isFrozen, pings));

        heartbeat.OnMessage();
        heartbeat.OnTick();
        Assert.Equal((false, 2), (isFrozen, pings));
    }

    [Fact]
    public void Ping_that_cannot_be_written_does_not_delay_the_verdict()
    {
        var isFrozen = false;
        var heartbeat = new KeeperHeartbeat(_ => new TaskCompletionSource().Task, verdict => isFrozen = verdict);

        for (var i = 0; i < 4; i++) heartbeat.OnTick();

        Assert.True(isFrozen);
    }
}
