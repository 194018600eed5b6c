using System.IO.Pipelines;
using System.Net.WebSockets;
using System.Text;
using Membership.AspNetCore.Messaging;
using Membership.AspNetCore.Tests.Instances;
using Membership.Client;
using Membership.Testing;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.TestHost;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace Membership.AspNetCore.Tests.SignalR;

/// <summary>What the backplane promises beyond SignalR's contract: one order, isolation of slow parties, and visible gaps.</summary>
public class BackplaneFaultTests
{
    private const string Method = "Receive";
    private const int GapEvent = 8301, GapEndedEvent = 8302, LostEvent = 8303, SkippedEvent = 8304, SlowConnectionEvent = 8321;

    private static readonly string Large = new('x', 20_000);

    [Fact]
    public async Task All_clients_see_the_messages_of_all_senders_in_one_order()
    {
        await using var farm = await HubFarm.StartAsync();
        HubTestClient[] clients = [await farm.ConnectAsync(1, "ann"), await farm.ConnectAsync(2, "ann"), await farm.ConnectAsync(3, "ann")];
        IClientProxy[] senders = [farm.Hub(1).Clients.All, farm.Hub(2).Clients.Group("lobby"), farm.Hub(3).Clients.User("ann")];

        await Task.WhenAll(Enumerable.Range(0, 60).Select(number => Task.Run(() => senders[number % 3].SendAsync(Method, $"{number}"))));
        await senders[0].SendAsync(Method, "end");

        var orders = await Task.WhenAll(clients.Select(static client => client.ReceiveUntilAsync("end")));
        Assert.Equal(60, orders[0].Distinct().Count());
        Assert.All(orders, order => Assert.Equal(orders[0], order));
    }

    [Fact]
    public async Task Slow_browser_is_closed_and_delays_neither_the_sender_nor_another_browser()
    {
        await using var farm = await HubFarm.StartAsync(configure: static options => options.ConnectionBacklogBytesMax = 100_000);
        using var counters = new GroupCounters(farm.Name);
        var (slow, quick) = (await farm.ConnectAsync(2), await farm.ConnectAsync(2));

        for (int sent = 0; sent < 12; sent++)
        {
            await farm.Hub(2).Clients.All.SendAsync(Method, Large).WaitAsync(AppInstance.WaitTimeout);
            Assert.Equal(Large, await quick.ReceiveAsync());
        }

        await slow.ExpectCloseAsync();
        Assert.True(farm[2].HasLogged(SlowConnectionEvent));
        Assert.Equal(1, counters["membership.signalr.closed_connections slow_connection"]);
    }

    [Fact]
    public async Task Browser_that_catches_up_within_the_limit_gets_everything_in_order()
    {
        await using var farm = await HubFarm.StartAsync();
        var client = await farm.ConnectAsync(1);
        var sent = Enumerable.Range(0, 10).Select(static number => $"{number}{Large}").ToList();

        foreach (string text in sent) await farm.Hub(1).Clients.All.SendAsync(Method, text);
        var direct = farm.Hub(1).Clients.Client(client.Id).SendAsync(Method, "end");

        Assert.False(direct.IsCompleted);
        Assert.Equal(sent, await client.ReceiveUntilAsync("end"));
        await direct.WaitAsync(AppInstance.WaitTimeout);
    }

    [Fact]
    public async Task Slow_instance_keeps_reading_discards_its_backlog_and_closes_its_connections()
    {
        await using var farm = await HubFarm.StartAsync();
        using var counters = new GroupCounters(farm.Name);
        int slow = farm.AddInstance(2, farm.Name, static options => options.InstanceBacklogBytesMax = 100_000);
        var (blocking, quick) = (await farm.ConnectAsync(slow, scheduler: PipeScheduler.Inline), await farm.ConnectAsync(3));
        using var resume = new ManualResetEventSlim();
        var blocked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await Task.Run(() => blocking.OnNextData(() =>
        {
            blocked.SetResult();
            resume.Wait(AppInstance.WaitTimeout);
        }));
        await farm.Hub(1).Clients.Client(blocking.Id).SendAsync(Method, "blocks the fan-out");
        await blocked.Task.WaitAsync(AppInstance.WaitTimeout);

        var asking = farm.Hub(1).Clients.Client(blocking.Id).InvokeAsync<int>("Ask", CancellationToken.None);
        var own = farm.Hub(slow).Clients.Client(quick.Id).SendAsync(Method, "own");
        Assert.Equal("own", await quick.ReceiveAsync());
        string overflowing = new('x', 100_000);
        await farm.Hub(1).Clients.All.SendAsync(Method, overflowing);
        Assert.Equal(overflowing, await quick.ReceiveAsync());
        // Only the reading thread can have completed this send, as it discarded the backlog.
        await own.WaitAsync(AppInstance.WaitTimeout);
        resume.Set();

        await blocking.ExpectCloseAsync();
        await Assert.ThrowsAsync<IOException>(() => asking.WaitAsync(AppInstance.WaitTimeout));
        Assert.True(farm[slow].HasLogged(GapEvent));
        Assert.Equal(1, counters["membership.backplane.gaps overflow"]);
        await ExpectWorkingAsync(farm, slow);
    }

    [Theory]
    [InlineData("restart", "disconnected")]
    [InlineData("crash", "disconnected")]
    [InlineData("partition", "no_quorum")]
    public async Task Gap_is_reported_on_both_sides_and_only_the_returning_instance_closes_its_connections(string fault, string reason)
    {
        await using var farm = await HubFarm.StartAsync(configure: static options => options.SendTimeout = AppInstance.WaitTimeout);
        using var counters = new GroupCounters(farm.Name);
        var (unaffected, affected) = (await farm.ConnectAsync(1), await farm.ConnectAsync(3));
        var asking = farm.Hub(1).Clients.Client(affected.Id).InvokeAsync<int>("Ask", CancellationToken.None);
        await affected.ReceiveQuestionAsync();
        var askingBack = farm.Hub(3).Clients.Client(unaffected.Id).InvokeAsync<int>("Ask", CancellationToken.None);
        await unaffected.ReceiveQuestionAsync();

        if (fault == "partition") farm.Cluster.Partition([1, 2], [3]);
        else if (fault == "crash") farm.Cluster.Crash(3);
        else farm.Cluster.Stop(3);
        await farm.Cluster.SettleAsync();
        await farm.Cluster.WaitUntilAsync(() => farm[1].HasLogged(LostEvent) && farm[3].HasLogged(GapEvent));
        if (fault != "partition") await farm.WaitUntilDisconnectedAsync(3);

        await Assert.ThrowsAsync<IOException>(() => asking.WaitAsync(AppInstance.WaitTimeout));
        await Assert.ThrowsAsync<IOException>(() => askingBack.WaitAsync(AppInstance.WaitTimeout));
        Assert.NotEqual(HealthStatus.Healthy, await farm[3].CheckHealthAsync(MembershipBackplaneExtensions.HealthCheck));
        Assert.Equal(HealthStatus.Healthy, await farm[1].CheckHealthAsync(MembershipBackplaneExtensions.HealthCheck));
        Assert.True(counters[$"membership.backplane.gaps {reason}"] > 0);
        await farm.Hub(1).Clients.All.SendAsync(Method, "missed");
        var waiting = farm.Hub(3).Clients.All.SendAsync(Method, "held");
        var direct = farm.Hub(3).Clients.Client(affected.Id).SendAsync(Method, "direct");

        if (fault == "partition") farm.Cluster.Heal();
        else farm.Cluster.Start(3);
        await farm.Cluster.SettleAsync();
        await farm.Cluster.WaitUntilAsync(() => farm[3].HasLogged(GapEndedEvent));

        await Task.WhenAll(waiting, direct).WaitAsync(AppInstance.WaitTimeout);
        Assert.Empty(await affected.ExpectCloseAsync());
        await ExpectWorkingAsync(farm, 3);
        Assert.Equal(["missed", "held"], await unaffected.ReceiveUntilAsync("working"));
    }

    [Fact]
    public async Task Instance_that_stays_without_quorum_fails_its_sends_and_closes_its_connections()
    {
        await using var farm = await HubFarm.StartAsync();
        await farm.ConnectAsync(1);   // An instance that has not joined yet is not missed.
        var stranded = await farm.ConnectAsync(3);
        var everyone = farm.Hub(3).Clients.All;

        farm.Cluster.Partition([1, 2], [3]);

        // A node that has the token delivers one message before anything shows the partition.
        var early = await Record.ExceptionAsync(() => everyone.SendAsync(Method, "early"));
        if (early is null) Assert.Equal("early", await stranded.ReceiveAsync());
        var inFlight = early ?? await Record.ExceptionAsync(() => everyone.SendAsync(Method, "in flight"));
        Assert.True(Assert.IsType<GroupSendException>(inFlight).IsIndeterminate);
        Assert.False((await Assert.ThrowsAsync<GroupSendException>(() => everyone.SendAsync(Method, "held"))).IsIndeterminate);
        Assert.Empty(await stranded.ExpectCloseAsync());
    }

    [Fact]
    public async Task Connections_can_be_kept_across_a_gap()
    {
        await using var farm = await HubFarm.StartAsync(configure: static options => options.ClosesConnectionsAfterGap = false);
        var client = await farm.ConnectAsync(3);

        farm.Cluster.Crash(3);
        await farm.WaitUntilDisconnectedAsync(3);
        farm.Cluster.Start(3);
        await farm.Cluster.WaitUntilAsync(() => farm[3].HasLogged(GapEndedEvent));
        await farm.Hub(1).Clients.Group("lobby").SendAsync(Method, "after");

        Assert.Equal("after", await client.ReceiveAsync());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Without_a_daemon_a_broadcast_fails_for_good(bool hadJoined)
    {
        await using var farm = await HubFarm.StartAsync(configure: static options => options.SendTimeout = TimeSpan.FromMilliseconds(1));
        if (hadJoined) await farm.ConnectAsync(3);
        int patient = farm.AddInstance(1, farm.Name);
        var remote = await farm.ConnectAsync(patient);
        farm.Cluster.Crash(3);
        var everyone = farm.Hub(3).Clients.All;
        await farm.Cluster.WaitUntilAsync(() => farm[3].HasLogged(GapEvent));
        await farm.WaitUntilDisconnectedAsync(3);

        var failure = await Assert.ThrowsAsync<GroupSendException>(() => everyone.SendAsync(Method, "withdrawn"));
        farm.Cluster.Start(3);
        await farm.Cluster.WaitUntilAsync(() => farm[3].HasLogged(GapEndedEvent));
        await farm.Hub(patient).Clients.All.SendAsync(Method, "end");

        Assert.False(failure.IsIndeterminate);
        Assert.Empty(await remote.ReceiveUntilAsync("end"));
    }

    [Fact]
    public async Task Client_whose_greeting_cannot_be_broadcast_may_reconnect_and_is_served_after_the_outage()
    {
        await using var farm = await HubFarm.StartAsync(configure: static options => options.SendTimeout = TimeSpan.FromMilliseconds(1));
        using var counters = new GroupCounters(farm.Name);
        farm.Cluster.Crash(3);

        await using var turnedAway = await HubTestClient.ShakeHandsAsync<GreetingHub>(farm[3]);
        await turnedAway.ExpectCloseAsync();
        Assert.Equal(1, counters["membership.signalr.closed_connections setup_failed"]);

        farm.Cluster.Start(3);
        await farm.Cluster.WaitUntilAsync(() => farm[3].HasLogged(GapEndedEvent));
        var reconnected = await farm.ConnectAsync<GreetingHub>(farm.AddInstance(3, farm.Name));
        Assert.Equal("hello", await reconnected.ReceiveAsync());
    }

    [Fact]
    public async Task Unawaited_messages_of_any_size_keep_their_order()
    {
        await using var farm = await HubFarm.StartAsync();
        var (client, everyone) = (await farm.ConnectAsync(2), farm.Hub(1).Clients.All);
        await everyone.SendAsync(Method, "start");
        var texts = Enumerable.Range(0, 200).Select(static index => $"{index}".PadRight(index % 50 == 25 ? 40_000 : 500)).ToList();

        await Task.WhenAll(texts.Append("end").Select(text => everyone.SendAsync(Method, text)));

        Assert.Equal(texts.Prepend("start"), await client.ReceiveUntilAsync("end"));
    }

    [Fact]
    public async Task Invocation_fails_if_the_instance_of_its_client_stops()
    {
        await using var farm = await HubFarm.StartAsync();
        var client = await farm.ConnectAsync(2);
        var asking = farm.Hub(1).Clients.Client(client.Id).InvokeAsync<int>("Ask", CancellationToken.None);
        await client.ReceiveQuestionAsync();

        await farm[2].Get<AspNetCore.SignalR.HubBackplaneSet>().DisposeAsync();

        await Assert.ThrowsAsync<IOException>(() => asking.WaitAsync(AppInstance.WaitTimeout));
        Assert.False(farm[1].HasLogged(LostEvent));
    }

    [Fact]
    public async Task Malformed_and_oversized_messages_affect_no_other()
    {
        await using var farm = await HubFarm.StartAsync();
        var client = await farm.ConnectAsync(2);
        await using var group = await farm.Cluster.Client(1).JoinAsync(InstanceGroupNames.ForHub(farm.Name, typeof(TestHub)));

        byte[] number = new byte[sizeof(long)];
        byte[][] malformed =
        [
            [], [.. number, 99], [.. number, 1, 255, 255, 255, 255], [.. number, InstanceMessageReader.BatchKind, 1],
            [.. number, InstanceMessageReader.BatchKind, 255, 255, 255, 255],
        ];
        foreach (byte[] message in malformed) await group.SendAsync(message);
        var failure = await Assert.ThrowsAsync<GroupSendException>(() =>
            farm.Hub(2).Clients.All.SendAsync(Method, new string('x', 9 << 20)));
        await farm.Hub(1).Clients.All.SendAsync(Method, "valid");

        Assert.Equal(MembershipReason.LimitReached, failure.Reason);
        Assert.Equal("valid", await client.ReceiveAsync());
        Assert.True(farm[2].HasLogged(SkippedEvent));
    }

    [Fact]
    public async Task WebSocket_is_closed_so_that_its_browser_reconnects()
    {
        await using var cluster = await TestCluster.StartAsync();
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseTestServer();
        builder.Services.AddSignalR().AddMembershipBackplane("chat").Services.UseTestCluster(cluster, 1);
        await using var app = builder.Build();
        app.MapHub<TestHub>("/hub");
        await app.StartAsync();
        using var timeout = new CancellationTokenSource(AppInstance.WaitTimeout);
        using var socket = await app.GetTestServer().CreateWebSocketClient().ConnectAsync(new Uri("ws://localhost/hub"), timeout.Token);
        await socket.SendAsync("{\"protocol\":\"json\",\"version\":1}\u001e"u8.ToArray(), WebSocketMessageType.Text, true, timeout.Token);
        await ReadUntilAsync("welcome");

        cluster.Crash(1);
        cluster.Start(1);
        await cluster.SettleAsync();

        await ReadUntilAsync("""{"type":7,"allowReconnect":true}""");

        async Task ReadUntilAsync(string expected)
        {
            var (text, buffer) = ("", new byte[1024]);
            while (!text.Contains(expected, StringComparison.Ordinal))
                text += Encoding.UTF8.GetString(buffer, 0, (await socket.ReceiveAsync(buffer, timeout.Token)).Count);
        }
    }

    private static async Task ExpectWorkingAsync(HubFarm farm, int instance)
    {
        var reconnected = await farm.ConnectAsync(instance);
        await farm.Hub(1).Clients.All.SendAsync(Method, "working");
        await reconnected.ReceiveUntilAsync("working");
        Assert.Equal(HealthStatus.Healthy, await farm[instance].CheckHealthAsync(MembershipBackplaneExtensions.HealthCheck));
    }
}
