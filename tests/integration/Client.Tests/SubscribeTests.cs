using Xunit;

namespace Membership.Client.Tests;

public sealed class SubscribeTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(20);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Subscription_resumes_after_lost_connections_without_gaps_or_duplicates(bool daemonSendsDuplicates)
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.MembershipFake.SendsDuplicates = daemonSendsDuplicates;
        await using var client = daemon.CreateClient(options => options with { ConnectFor = TestTimeout });
        var received = new List<string>();
        var reading = ReadAsync(client, received, until: 60);

        for (int round = 0; round < 3; round++)
        {
            for (int number = 0; number < 20; number++) daemon.MembershipFake.Deliver($"{(round * 20) + number}");
            await daemon.DropConnectionsAsync();
        }
        await reading.WaitAsync(TestTimeout);

        Assert.Equal(Enumerable.Range(0, 60).Select(number => $"{number}"), received);
    }

    [Fact]
    public async Task Client_fills_in_the_ring_id_and_incarnation_that_the_daemon_omitted()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.MembershipFake.Deliver("a", ring: 1);
        daemon.MembershipFake.Deliver("b", ring: 1);
        daemon.MembershipFake.Deliver("c", ring: 2);
        daemon.MembershipFake.Deliver("d", ring: 2);
        await using var client = daemon.CreateClient();
        await using var batches = client.SubscribeAsync().GetAsyncEnumerator();

        Assert.True(await batches.MoveNextAsync().AsTask().WaitAsync(TestTimeout));
        var messages = batches.Current.Select(item => item.Message).ToList();

        Assert.Equal(["1.1.00000000", "1.1.00000000", "1.2.00000000", "1.2.00000000"], messages.Select(message => message.RingId));
        Assert.All(messages, message => Assert.Equal("00000000000000a1", message.Boot));
    }

    [Fact]
    public async Task Slow_subscriber_is_disconnected_with_a_position_to_resume_from()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.MembershipFake.Deliver("1");
        await using var client = daemon.CreateClient();
        await using var batches = client.SubscribeAsync().GetAsyncEnumerator();
        Assert.True(await batches.MoveNextAsync().AsTask().WaitAsync(TestTimeout));

        await daemon.StopAsync();
        for (int number = 2; number <= 10; number++) daemon.MembershipFake.Deliver($"{number}");
        daemon.MembershipFake.LastOverwrittenPosition = 7;
        await daemon.ListenAsync();
        var disconnect = await Assert.ThrowsAsync<SubscriptionCutException>(
            async () => await batches.MoveNextAsync().AsTask().WaitAsync(TestTimeout));

        Assert.Equal(7UL, disconnect.ResumePosition);
        Assert.Equal(1UL, disconnect.LastPosition);
        Assert.Contains("read too slowly", disconnect.Message, StringComparison.Ordinal);
        await using var resumed = client.SubscribeAsync(new SubscribeOptions { AfterPosition = disconnect.ResumePosition })
            .GetAsyncEnumerator();
        Assert.True(await resumed.MoveNextAsync().AsTask().WaitAsync(TestTimeout));
        Assert.Equal([8UL, 9UL, 10UL], resumed.Current.Select(item => item.Position));
    }

    [Fact]
    public async Task Daemon_restart_ends_the_subscription_because_positions_start_over()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.MembershipFake.Deliver("1");
        await using var client = daemon.CreateClient();
        await using var batches = client.SubscribeAsync().GetAsyncEnumerator();
        Assert.True(await batches.MoveNextAsync().AsTask().WaitAsync(TestTimeout));

        var next = batches.MoveNextAsync().AsTask();
        await daemon.RestartAsNewIncarnationAsync("00000000000000b2");
        var disconnect = await Assert.ThrowsAsync<SubscriptionCutException>(() => next.WaitAsync(TestTimeout));

        Assert.Equal(0UL, disconnect.ResumePosition);
        Assert.Equal(1UL, disconnect.LastPosition);
    }

    private static async Task ReadAsync(MembershipClient client, List<string> received, int until)
    {
        await foreach (var batch in client.SubscribeAsync())
        {
            foreach (var item in batch) received.Add(item.Message.Payload.ToStringUtf8());
            if (received.Count >= until) return;
        }
    }
}
