using Membership.AspNetCore.Tests.Instances;
using Microsoft.AspNetCore.SignalR;
using Xunit;

namespace Membership.AspNetCore.Tests.SignalR;

/// <summary>What SignalR documents for any backplane. If MEMBERSHIP_TEST_REDIS is set, the Redis backplane is the control.</summary>
public class BackplaneBehaviourTests
{
    private const string Method = "Receive";

    public static TheoryData<string> Backplanes =>
        HubFarm.RedisAddress is null ? [HubFarm.Membership] : [HubFarm.Membership, HubFarm.Redis];

    /// <summary>Instance 1 calls a client of instance 1 or 2.</summary>
    public static TheoryData<string, int> Owners
    {
        get
        {
            var data = new TheoryData<string, int>();
            foreach (string backplane in Backplanes)
            {
                data.Add(backplane, 1);
                data.Add(backplane, 2);
            }
            return data;
        }
    }

    [Theory]
    [MemberData(nameof(Backplanes))]
    public async Task Each_kind_of_target_reaches_exactly_its_connections_once(string backplane)
    {
        await using var farm = await HubFarm.StartAsync(backplane);
        var (ann1, ann2) = (await farm.ConnectAsync(1, "ann"), await farm.ConnectAsync(2, "ann"));
        var (bob, guest) = (await farm.ConnectAsync(2, "bob"), await farm.ConnectAsync(3));
        var hub = farm.Hub(1);
        await hub.Groups.AddToGroupAsync(ann1.Id, "red");
        await hub.Groups.AddToGroupAsync(bob.Id, "red");
        await hub.Groups.AddToGroupAsync(guest.Id, "blue");

        await hub.Clients.All.SendAsync(Method, "all");
        await hub.Clients.AllExcept(ann1.Id, bob.Id).SendAsync(Method, "all except");
        await hub.Clients.Client(ann1.Id).SendAsync(Method, "local");
        await hub.Clients.Client(bob.Id).SendAsync(Method, "remote");
        await hub.Clients.Clients(ann1.Id, guest.Id, "unknown").SendAsync(Method, "connections");
        await hub.Clients.Group("red").SendAsync(Method, "group");
        await hub.Clients.GroupExcept("red", bob.Id).SendAsync(Method, "group except");
        await hub.Clients.Groups("red", "blue", "empty").SendAsync(Method, "groups");
        await hub.Clients.User("ann").SendAsync(Method, "user");
        await hub.Clients.Users("ann", "bob", "absent").SendAsync(Method, "users");
        await hub.Clients.Group("RED").SendAsync(Method, "names are case-sensitive");
        await hub.Clients.User("Ann").SendAsync(Method, "names are case-sensitive");
        await hub.Clients.Client("unknown").SendAsync(Method, "nobody");

        await ExpectAsync(farm, ann1, "all", "local", "connections", "group", "group except", "groups", "user", "users");
        await ExpectAsync(farm, ann2, "all", "all except", "user", "users");
        await ExpectAsync(farm, bob, "all", "remote", "group", "groups", "users");
        await ExpectAsync(farm, guest, "all", "all except", "connections", "groups");
    }

    [Theory]
    [MemberData(nameof(Owners))]
    public async Task Group_changes_are_idempotent_and_effective_when_they_return(string backplane, int owner)
    {
        await using var farm = await HubFarm.StartAsync(backplane);
        var client = await farm.ConnectAsync(owner);

        await farm.Hub(1).Groups.RemoveFromGroupAsync(client.Id, "red");
        await farm.Hub(1).Groups.AddToGroupAsync(client.Id, "red");
        await farm.Hub(3).Groups.AddToGroupAsync(client.Id, "red");
        await farm.Hub(3).Clients.Group("red").SendAsync(Method, "member");
        await ExpectAsync(farm, client, "member");

        await farm.Hub(1).Groups.RemoveFromGroupAsync(client.Id, "red");
        await farm.Hub(3).Clients.Group("red").SendAsync(Method, "no member");
        await ExpectAsync(farm, client);
    }

    [Theory]
    [MemberData(nameof(Backplanes))]
    public async Task Disconnection_leaves_the_other_connections_of_a_user_and_a_group(string backplane)
    {
        await using var farm = await HubFarm.StartAsync(backplane);
        var (leaving, staying) = (await farm.ConnectAsync(2, "ann"), await farm.ConnectAsync(2, "ann"));

        await leaving.DisposeAsync();
        await farm.Hub(1).Clients.User("ann").SendAsync(Method, "user");
        await farm.Hub(1).Clients.Group("lobby").SendAsync(Method, "group");

        await ExpectAsync(farm, staying, "user", "group");
    }

    [Theory]
    [MemberData(nameof(Backplanes))]
    public async Task Hubs_and_applications_do_not_share_messages(string backplane)
    {
        await using var farm = await HubFarm.StartAsync(backplane);
        var client = await farm.ConnectAsync(2);
        int foreign = farm.AddInstance(1, $"other-{farm.Name}");
        var (ofOtherHub, ofOtherApplication) = (await farm.ConnectAsync<OtherHub>(2), await farm.ConnectAsync(foreign));

        await farm[1].Get<IHubContext<OtherHub>>().Clients.All.SendAsync(Method, "other hub");
        await farm.Hub(foreign).Clients.All.SendAsync(Method, "other application");

        Assert.Equal("other hub", await ofOtherHub.ReceiveAsync());
        Assert.Equal("other application", await ofOtherApplication.ReceiveAsync());
        await ExpectAsync(farm, client);
    }

    [Theory]
    [MemberData(nameof(Backplanes))]
    public async Task Each_client_gets_a_message_in_its_own_protocol(string backplane)
    {
        await using var farm = await HubFarm.StartAsync(backplane);
        var (plain, capitals) = (await farm.ConnectAsync(2), await farm.ConnectAsync(2, protocol: HubFarm.CapitalProtocol));

        await farm.Hub(1).Clients.All.SendAsync(Method, new Point(7));

        Assert.Equal("""{"left":7}""", await plain.ReceiveAsync());
        Assert.Equal("""{"LEFT":7}""", await capitals.ReceiveAsync());
    }

    [Theory]
    [MemberData(nameof(Backplanes))]
    public async Task Broadcasts_of_one_sender_keep_their_order_whatever_their_size(string backplane)
    {
        await using var farm = await HubFarm.StartAsync(backplane);
        var client = await farm.ConnectAsync(2);
        string[] sent = ["", "ü€😀", new string('x', 300_000), .. Enumerable.Range(0, 20).Select(static number => $"{number}")];

        foreach (string text in sent.Append("end")) await farm.Hub(1).Clients.All.SendAsync(Method, text);

        Assert.Equal(sent, await client.ReceiveUntilAsync("end"));
    }

    [Theory]
    [MemberData(nameof(Owners))]
    public async Task Concurrent_invocations_return_their_own_results(string backplane, int owner)
    {
        await using var farm = await HubFarm.StartAsync(backplane);
        var client = await farm.ConnectAsync(owner, protocol: HubFarm.CapitalProtocol);

        var first = AskAsync<Point>(farm, client);
        string firstId = await client.ReceiveQuestionAsync();
        var second = AskAsync<string?>(farm, client);
        await client.AnswerAsync(await client.ReceiveQuestionAsync(), null);
        await client.AnswerAsync(firstId, new { LEFT = 7 });

        Assert.Equal(new Point(7), await first);
        Assert.Null(await second);
    }

    [Theory]
    [MemberData(nameof(Owners))]
    public async Task Error_or_result_of_a_wrong_type_is_a_HubException(string backplane, int owner)
    {
        await using var farm = await HubFarm.StartAsync(backplane);
        var client = await farm.ConnectAsync(owner);

        var failed = AskAsync<int>(farm, client);
        await client.FailAsync(await client.ReceiveQuestionAsync(), "out of paper");
        var mistyped = AskAsync<int>(farm, client);
        await client.AnswerAsync(await client.ReceiveQuestionAsync(), "seven");

        Assert.Equal("out of paper", (await Assert.ThrowsAsync<HubException>(() => failed)).Message);
        await Assert.ThrowsAsync<HubException>(() => mistyped);
    }

    [Theory]
    [MemberData(nameof(Owners))]
    public async Task Canceled_invocation_is_a_HubException_and_its_late_result_is_ignored(string backplane, int owner)
    {
        await using var farm = await HubFarm.StartAsync(backplane);
        var client = await farm.ConnectAsync(owner);
        using var cancellation = new CancellationTokenSource();
        var asking = AskAsync<int>(farm, client, cancellation.Token);
        string id = await client.ReceiveQuestionAsync();

        await cancellation.CancelAsync();
        await Assert.ThrowsAsync<HubException>(() => asking);
        await client.AnswerAsync(id, 1);

        var next = AskAsync<int>(farm, client);
        await client.AnswerAsync(await client.ReceiveQuestionAsync(), 2);
        Assert.Equal(2, await next);
    }

    [Theory]
    [MemberData(nameof(Owners))]
    public async Task Invocation_fails_if_its_client_disconnects(string backplane, int owner)
    {
        await using var farm = await HubFarm.StartAsync(backplane);
        var client = await farm.ConnectAsync(owner);
        var asking = AskAsync<int>(farm, client);
        await client.ReceiveQuestionAsync();

        await client.DisposeAsync();

        // The Redis backplane forwards the disconnection as if it were the client's error.
        var expected = backplane == HubFarm.Redis && owner == 2 ? typeof(HubException) : typeof(IOException);
        await Assert.ThrowsAsync(expected, () => asking);
    }

    [Theory]
    [MemberData(nameof(Backplanes))]
    public async Task Invocation_of_an_unknown_connection_is_an_IOException(string backplane)
    {
        await using var farm = await HubFarm.StartAsync(backplane);
        await farm.ConnectAsync(2);

        await Assert.ThrowsAsync<IOException>(() =>
            farm.Hub(1).Clients.Client("unknown").InvokeAsync<int>("Ask", CancellationToken.None).WaitAsync(AppInstance.WaitTimeout));
    }

    [Theory]
    [MemberData(nameof(Owners))]
    public async Task Another_client_cannot_answer_an_invocation(string backplane, int owner)
    {
        await using var farm = await HubFarm.StartAsync(backplane);
        var (asked, other) = (await farm.ConnectAsync(owner), await farm.ConnectAsync(owner));
        var asking = AskAsync<int>(farm, asked);
        string id = await asked.ReceiveQuestionAsync();

        await other.AnswerAsync(id, 1);
        Assert.True((await other.ReadAsync()).TryGetProperty("error", out _));
        await asked.AnswerAsync(id, 2);

        Assert.Equal(2, await asking);
    }

    private static Task<T> AskAsync<T>(HubFarm farm, HubTestClient client, CancellationToken cancellationToken = default) =>
        farm.Hub(1).Clients.Client(client.Id).InvokeAsync<T>("Ask", cancellationToken)
            .WaitAsync(AppInstance.WaitTimeout, CancellationToken.None);

    // Redis orders only the messages of one kind of target, so the order is not compared.
    private static async Task ExpectAsync(HubFarm farm, HubTestClient client, params string[] expected)
    {
        List<string> received = [];
        while (received.Count < expected.Length) received.Add(await client.ReceiveAsync());
        await farm.Hub(3).Clients.Clients([client.Id]).SendAsync(Method, "end");
        received.AddRange(await client.ReceiveUntilAsync("end"));
        Assert.Equal(expected.Order(), received.Order());
    }

    private sealed record Point(int Left);
}
