using Membership.Daemon.Keeper;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests how long the daemon waits for its keeper.</summary>
public sealed class KeeperGracePeriodTests
{
    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(false, 3)]
    [InlineData(true, 15)]
    public void Keeper_that_the_daemon_has_just_launched_gets_more_time(bool isLaunched, int seconds)
    {
        var grace = new KeeperGracePeriod(() => isLaunched, _time);

        _time.Advance(TimeSpan.FromSeconds(seconds - 1));
        Assert.Equal(TimeSpan.FromSeconds(1), grace.Remaining);
        _time.Advance(TimeSpan.FromSeconds(2));
        Assert.Equal(TimeSpan.Zero, grace.Remaining);
    }

    [Fact]
    public void Extra_time_ends_when_the_launched_keeper_exits()
    {
        var isRunning = true;
        var grace = new KeeperGracePeriod(() => isRunning, _time);

        _time.Advance(TimeSpan.FromSeconds(4));
        isRunning = false;

        Assert.Equal(TimeSpan.Zero, grace.Remaining);
    }

    [Fact]
    public void Lost_connection_gets_no_extra_time()
    {
        var grace = new KeeperGracePeriod(static () => true, _time);

        _time.Advance(TimeSpan.FromSeconds(1));
        grace.OnConnectionLost();

        Assert.Equal(TimeSpan.FromSeconds(3), grace.Remaining);
    }
}
