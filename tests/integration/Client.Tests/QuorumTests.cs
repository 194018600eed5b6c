using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Membership.Client.Tests;

public sealed class QuorumTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task GetQuorum_returns_the_current_quorum_state_of_the_daemon()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Quorum.PublishQuorumState(true, 3);
        await using var client = daemon.CreateClient();

        var quorum = await client.GetQuorumAsync().WaitAsync(TestTimeout);

        Assert.True(quorum.Quorate);
        Assert.Equal("3 of 3 votes, need 2", quorum.Reason);
    }

    [Theory]
    [InlineData(60_000, 0, true)]
    [InlineData(60_000, 30_000, false)]
    [InlineData(0, 0, false)]
    public async Task Exclusive_time_is_active_only_after_it_has_begun_and_before_it_expires(
        long quorateForMs, long exclusiveInMs, bool isNow)
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Quorum.PublishQuorumState(true, 3);
        daemon.Quorum.SetLeaseTimes(quorateForMs, exclusiveInMs);
        await using var client = daemon.CreateClient();

        var time = await client.GetExclusiveTimeAsync().WaitAsync(TestTimeout);

        Assert.Equal(isNow, time.IsNow);
        Assert.InRange(time.Left, TimeSpan.Zero, TimeSpan.FromMilliseconds(quorateForMs));
        Assert.InRange(time.BeginsIn, TimeSpan.Zero, TimeSpan.FromMilliseconds(exclusiveInMs));
        Assert.Equal("3 of 3 votes, need 2", time.Quorum.Reason);
    }

    [Fact]
    public void Exclusive_time_expires_on_the_client_clock_counted_from_the_request()
    {
        var clock = new FakeTimeProvider();
        var response = new V1.Quorum { Quorate = true, QuorateUntilNs = 2, ExclusiveFromNs = 1, QuorateForMs = 2000, ExclusiveInMs = 0 };
        var requestedAt = clock.GetTimestamp();
        clock.Advance(TimeSpan.FromMilliseconds(300)); // The response took this long to arrive.

        var time = ExclusiveTime.FromQuorum(response, clock, requestedAt, isLocal: true);

        Assert.Equal((true, TimeSpan.FromMilliseconds(1700)), (time.IsNow, time.Left));
        clock.Advance(TimeSpan.FromMilliseconds(1699));
        Assert.True(time.IsNow);
        clock.Advance(TimeSpan.FromMilliseconds(1));
        Assert.Equal((false, TimeSpan.Zero), (time.IsNow, time.Left));
    }

    [Fact]
    public void Exclusive_time_from_a_remote_daemon_allows_for_20_percent_clock_drift()
    {
        var clock = new FakeTimeProvider();
        var response = new V1.Quorum { Quorate = true, QuorateUntilNs = 2, ExclusiveFromNs = 1, QuorateForMs = 8000, ExclusiveInMs = 800 };

        var time = ExclusiveTime.FromQuorum(response, clock, clock.GetTimestamp(), isLocal: false);

        Assert.Equal((TimeSpan.FromMilliseconds(6400), TimeSpan.FromMilliseconds(960)), (time.Left, time.BeginsIn));
        clock.Advance(TimeSpan.FromMilliseconds(959));
        Assert.False(time.IsNow);
        clock.Advance(TimeSpan.FromMilliseconds(1));
        Assert.True(time.IsNow);
    }

    [Fact]
    public async Task Calls_succeed_with_a_stopped_clock_and_with_an_infinite_timeout()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Quorum.PublishQuorumState(true, 3);
        await using var stopped = daemon.CreateClient(options => options with { TimeProvider = new FakeTimeProvider() });
        await using var endless = daemon.CreateClient(options => options with { CallTimeout = Timeout.InfiniteTimeSpan });

        Assert.True((await stopped.GetQuorumAsync().WaitAsync(TestTimeout)).Quorate);
        Assert.True((await endless.GetQuorumAsync().WaitAsync(TestTimeout)).Quorate);
    }

    [Fact]
    public async Task Quorum_watch_resumes_after_a_lost_connection_without_gaps_or_duplicates()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Quorum.PublishQuorumState(true, 3);
        await using var client = daemon.CreateClient();
        await using var records = client.WatchQuorumAsync().GetAsyncEnumerator();
        Assert.Equal(1UL, (await NextAsync(records)).Revision);

        await daemon.StopAsync();
        var next = NextAsync(records);
        daemon.Quorum.PublishQuorumState(true, 2);
        daemon.Quorum.PublishQuorumState(false, 1);
        await daemon.ListenAsync();

        Assert.Equal(2UL, (await next).Revision);
        var last = await NextAsync(records);
        Assert.Equal((3UL, false), (last.Revision, last.Quorate));
    }

    [Fact]
    public async Task Quorum_watch_continues_after_a_daemon_restart_resets_the_revision()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        for (int number = 0; number < 4; number++) daemon.Quorum.PublishQuorumState(true, 3);
        await using var client = daemon.CreateClient();
        await using var records = client.WatchQuorumAsync().GetAsyncEnumerator();
        Assert.Equal(4UL, (await NextAsync(records)).Revision);

        var next = NextAsync(records);
        await daemon.RestartAsNewIncarnationAsync("00000000000000b2");
        daemon.Quorum.PublishQuorumState(false, 1);

        Assert.Equal((1UL, false), ((await next).Revision, records.Current.Quorate));
        Assert.Equal((4UL, "00000000000000a1"), (daemon.Quorum.WatchRequests[^1].AfterRevision, daemon.Quorum.WatchRequests[^1].Boot));
    }

    private static async Task<V1.Quorum> NextAsync(IAsyncEnumerator<V1.Quorum> records)
    {
        Assert.True(await records.MoveNextAsync().AsTask().WaitAsync(TestTimeout));
        return records.Current;
    }
}
