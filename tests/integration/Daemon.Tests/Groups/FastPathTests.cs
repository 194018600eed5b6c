using Google.Protobuf;
using Grpc.Core;
using Membership.Daemon.Streams.FastPath;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Groups;

/// <summary>Runs all group session tests again over the local fast-path socket.</summary>
public sealed class GroupServiceFastPathTests : GroupServiceTests
{
    protected override bool UsesFastPath => true;
}

/// <summary>Runs the slow-client tests again over the local fast-path socket.</summary>
public sealed class SlowClientFastPathTests : SlowClientTests
{
    protected override bool UsesFastPath => true;
}

/// <summary>Tests which clients may connect to the fast-path socket, and what closes such a connection.</summary>
public sealed class FastPathTests
{
    [Fact]
    public async Task Ticket_is_valid_once_and_an_unknown_ticket_is_rejected()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        using var channel = daemons[0].OpenChannel();
        using var call = daemons[0].CreateGroupClient(channel).Session();
        var ticket = await OpenAndGetTicketAsync(call);

        var withUnknownTicket = await TestFastPathClient.ConnectAsync(daemons[0], ByteString.CopyFrom(new byte[16]));
        await using var first = await TestFastPathClient.ConnectAsync(daemons[0], ticket);
        var second = await TestFastPathClient.ConnectAsync(daemons[0], ticket);

        Assert.Null(withUnknownTicket);
        Assert.NotNull(first);
        Assert.Null(second);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Connections_that_send_no_ticket_time_out_and_do_not_lock_out_other_clients()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        var silent = await Task.WhenAll(
            Enumerable.Range(0, 100).Select(_ => TestFastPathClient.ConnectAsync(daemons[0], ByteString.Empty)));

        await using var session = await TestGroupSession.OpenAsync(daemons[0], usesFastPath: true);

        Assert.All(silent, Assert.Null);
    }

    [Fact]
    public async Task Client_that_ignores_its_ticket_continues_over_grpc()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        using var channel = daemons[0].OpenChannel();
        using var call = daemons[0].CreateGroupClient(channel).Session();
        var ticket = await OpenAndGetTicketAsync(call);

        await call.RequestStream.WriteAsync(new Proto.GroupRequest { Join = new Proto.JoinGroup { Handle = 1, Group = "g" } });
        Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(InProcessCluster.WaitTimeout));

        Assert.Equal("g", Assert.Single(call.ResponseStream.Current.Events).Membership.Group);
        Assert.Null(await TestFastPathClient.ConnectAsync(daemons[0], ticket));
    }

    [Theory]
    [InlineData(new byte[] { 255, 255, 255, 127, 1 }, StatusCode.ResourceExhausted)]   // longer than any request
    [InlineData(new byte[] { 255, 255, 255, 255, 1 }, StatusCode.ResourceExhausted)]
    [InlineData(new byte[] { 2, 0, 0, 0, 255, 255 }, StatusCode.Internal)]             // not valid protobuf
    public async Task Malformed_or_oversized_request_ends_the_session_with_an_error_status(byte[] bytes, StatusCode status)
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        using var channel = daemons[0].OpenChannel();
        using var call = daemons[0].CreateGroupClient(channel).Session();
        await using var fastPath = await TestFastPathClient.ConnectAsync(daemons[0], await OpenAndGetTicketAsync(call));

        await fastPath!.WriteAsync(bytes);   // not null, because the ticket was valid
        var end = await Assert.ThrowsAsync<RpcException>(
            () => call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(InProcessCluster.WaitTimeout));

        Assert.Equal(status, end.StatusCode);
        Assert.Null(await fastPath.NextResponseAsync());
    }

    [Fact]
    public async Task Requests_are_parsed_correctly_when_split_or_coalesced_arbitrarily()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        using var channel = daemons[0].OpenChannel();
        using var call = daemons[0].CreateGroupClient(channel).Session();
        await using var fastPath = await TestFastPathClient.ConnectAsync(daemons[0], await OpenAndGetTicketAsync(call));
        var random = new Random(7);
        var payloads = Enumerable.Range(0, 60)
            .Select(number => ByteString.CopyFrom(new byte[number % 7 == 0 ? FastPathOffer.RingThreadIoBytesMax * 3 : number]))
            .ToList();
        using var all = new MemoryStream();
        foreach (var request in payloads
            .Select(static payload => new Proto.GroupRequest { Send = new Proto.SendToGroup { Handle = 1, Payloads = { payload } } })
            .Prepend(new Proto.GroupRequest { Join = new Proto.JoinGroup { Handle = 1, Group = "g" } }))
        {
            all.Write(BitConverter.GetBytes(request.CalculateSize()));
            request.WriteTo(all);
        }

        var writing = Task.Run(async () =>
        {
            var bytes = all.ToArray();
            for (var at = 0; at < bytes.Length;)
            {
                var length = Math.Min(random.Next(1, random.Next(2) == 0 ? 20 : 100_000), bytes.Length - at);
                await fastPath!.WriteAsync(bytes[at..(at + length)]);   // not null, because the ticket was valid
                at += length;
            }
        });
        List<int> sizes = [];
        while (sizes.Count < payloads.Count)
            sizes.AddRange(
                (await fastPath!.NextResponseAsync())!.Events
                    .Where(static groupEvent => groupEvent.Message is not null)
                    .Select(static groupEvent => groupEvent.Message.Payload.Length));
        await writing;

        Assert.Equal(payloads.Select(static payload => payload.Length), sizes);
    }

    private static async Task<ByteString> OpenAndGetTicketAsync(AsyncDuplexStreamingCall<Proto.GroupRequest, Proto.GroupResponse> call)
    {
        await call.RequestStream.WriteAsync(
            new Proto.GroupRequest { Open = new Proto.OpenSession { Lane = true, WindowBytes = uint.MaxValue } });
        Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(InProcessCluster.WaitTimeout));
        return Assert.Single(call.ResponseStream.Current.Events).Opened.Lane;
    }
}
