using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

public sealed class ViewWatchTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task View_watch_starts_with_the_current_view_and_yields_every_later_view()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.MembershipFake.InstallView();
        daemon.MembershipFake.InstallView();
        await using var client = daemon.CreateClient();
        await using var views = client.WatchViewsAsync().GetAsyncEnumerator();

        Assert.Equal(2UL, await NextAsync(views));
        daemon.MembershipFake.InstallView();
        daemon.MembershipFake.InstallView();

        Assert.Equal(3UL, await NextAsync(views));
        Assert.Equal(4UL, await NextAsync(views));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task View_watch_resumes_after_a_lost_connection_without_gaps_or_duplicates(bool daemonSendsDuplicates)
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.MembershipFake.InstallView();
        daemon.MembershipFake.SendsDuplicates = daemonSendsDuplicates;
        var changes = new List<ConnectionState>();
        await using var client = daemon.CreateClient(options => options with { ConnectionChanged = changes.Add });
        await using var views = client.WatchViewsAsync().GetAsyncEnumerator();
        Assert.Equal(1UL, await NextAsync(views));

        await daemon.StopAsync();
        var next = NextAsync(views);
        daemon.MembershipFake.InstallView();
        daemon.MembershipFake.InstallView();
        await daemon.ListenAsync();

        Assert.Equal(2UL, await next);
        Assert.Equal(3UL, await NextAsync(views));
        Assert.True(changes[0].IsConnected);
        Assert.False(changes[1].IsConnected);
        Assert.True(changes[^1].IsConnected);
    }

    [Fact]
    public async Task View_watch_continues_after_a_daemon_restart_resets_the_revision()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        for (int number = 0; number < 5; number++) daemon.MembershipFake.InstallView();
        await using var client = daemon.CreateClient();
        await using var views = client.WatchViewsAsync().GetAsyncEnumerator();
        Assert.Equal(5UL, await NextAsync(views));

        var next = views.MoveNextAsync().AsTask();
        await daemon.RestartAsNewIncarnationAsync("00000000000000b2");
        daemon.MembershipFake.InstallView();
        Assert.True(await next.WaitAsync(TestTimeout));

        Assert.Equal("1.1.00000000", views.Current.Id);
        Assert.Equal(1UL, views.Current.Revision);
        Assert.Equal("00000000000000a1", daemon.MembershipFake.WatchRequests[^1].Boot);
    }

    [Fact]
    public async Task View_watch_fails_immediately_when_the_daemon_is_not_running()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await daemon.StopAsync();
        await using var client = daemon.CreateClient();
        await using var views = client.WatchViewsAsync().GetAsyncEnumerator();

        var failure = await Assert.ThrowsAsync<MembershipException>(async () => await views.MoveNextAsync());

        Assert.Equal(MembershipReason.Unavailable, failure.Reason);
        Assert.True(failure.IsTransient);
    }

    [Fact]
    public async Task View_watch_waits_for_the_daemon_to_start_when_ConnectFor_is_set()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await daemon.StopAsync();
        await using var client = daemon.CreateClient(options => options with { ConnectFor = TestTimeout });
        await using var views = client.WatchViewsAsync().GetAsyncEnumerator();

        var next = NextAsync(views);
        daemon.MembershipFake.InstallView();
        await daemon.ListenAsync();

        Assert.Equal(1UL, await next);
    }

    [Fact]
    public async Task Cancelled_view_watch_throws_OperationCanceledException()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        using var cancel = new CancellationTokenSource();
        await using var views = client.WatchViewsAsync(cancellationToken: cancel.Token).GetAsyncEnumerator();

        var next = views.MoveNextAsync().AsTask();
        await cancel.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => next.WaitAsync(TestTimeout));
    }

    private static async Task<ulong> NextAsync(IAsyncEnumerator<View> views)
    {
        Assert.True(await views.MoveNextAsync().AsTask().WaitAsync(TestTimeout));
        return views.Current.Revision;
    }
}
