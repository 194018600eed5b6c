using Google.Protobuf;
using Grpc.Core;
using Membership.Grpc.Server;
using Membership.Grpc.Tests.Protos;
using Xunit;

namespace Membership.Grpc.Tests;

/// <summary>
/// Tests the four kinds of gRPC call (unary, server, client and duplex streaming) and how they end, over a Unix socket and TCP.
/// </summary>
public sealed class CallTests
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(20);

    [Theory]
    [InlineData(Transport.Unix)]
    [InlineData(Transport.Tcp)]
    public async Task Unary_call_returns_reply_and_trailers(Transport transport)
    {
        await using var server = await TestGrpcServer.StartAsync();
        var headers = new Metadata { { "echo-text", "plain value" }, { "echo-bytes-bin", [0, 1, 254, 255] } };

        using var call = server.CreateClient(transport).UnaryAsync(new Order { Text = "hällo" }, headers);
        var reply = await call;

        Assert.Equal("hällo", reply.Text);
        Assert.Equal(StatusCode.OK, call.GetStatus().StatusCode);
        Assert.Equal("plain value", call.GetTrailers().GetValue("echo-text"));
        Assert.Equal([0, 1, 254, 255], call.GetTrailers().GetValueBytes("echo-bytes-bin"));
    }

    [Fact]
    public async Task Blocking_unary_call_returns_its_reply()
    {
        await using var server = await TestGrpcServer.StartAsync();

        Assert.Equal("x", server.CreateClient().Unary(new Order { Text = "x" }).Text);
    }

    [Theory]
    [InlineData(Transport.Unix)]
    [InlineData(Transport.Tcp)]
    public async Task Error_carries_status_code_unicode_text_and_binary_details(Transport transport)
    {
        await using var server = await TestGrpcServer.StartAsync();
        const string Detail = "50 % größer\nals erlaubt — 漢字 🚦";
        var order = new Order { Status = (uint)StatusCode.FailedPrecondition, Detail = Detail, Details = ByteString.CopyFrom(1, 2, 250) };

        var failure = await Assert.ThrowsAsync<RpcException>(async () => await server.CreateClient(transport).UnaryAsync(order));

        Assert.Equal(StatusCode.FailedPrecondition, failure.StatusCode);
        Assert.Equal(Detail, failure.Status.Detail);
        Assert.Equal([1, 2, 250], failure.Trailers.GetValueBytes(TestGrpcService.DetailsKey));
    }

    [Fact]
    public async Task Unexpected_exception_reveals_its_type_to_the_client_but_not_its_message()
    {
        await using var server = await TestGrpcServer.StartAsync();

        var failure = await Assert.ThrowsAsync<RpcException>(
            async () => await server.CreateClient().UnaryAsync(new Order { Text = "throw" }));

        Assert.Equal(StatusCode.Unknown, failure.StatusCode);
        Assert.Contains(nameof(InvalidOperationException), failure.Status.Detail, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", failure.Status.Detail, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Transport.Unix)]
    [InlineData(Transport.Tcp)]
    public async Task Multi_megabyte_messages_are_delivered_when_the_size_limits_allow_them(Transport transport)
    {
        await using var server = await TestGrpcServer.StartAsync(new GrpcServerOptions { MaxReceiveBytes = 17 << 20 });
        var order = new Order { Payload = ByteString.CopyFrom(new byte[16 << 20]), ReplyBytes = 12 << 20 };

        var reply = await server.CreateClient(transport, maxReceiveBytes: 17 << 20).UnaryAsync(order);

        Assert.Equal(16UL << 20, reply.Count);
        Assert.Equal(12 << 20, reply.Payload.Length);
    }

    [Fact]
    public async Task Request_over_the_default_limit_is_refused_by_the_server()
    {
        await using var server = await TestGrpcServer.StartAsync();
        var order = new Order { Payload = ByteString.CopyFrom(new byte[(4 << 20) + 1]) };

        var failure = await Assert.ThrowsAsync<RpcException>(async () => await server.CreateClient().UnaryAsync(order));

        Assert.Equal(StatusCode.ResourceExhausted, failure.StatusCode);
    }

    [Fact]
    public async Task Reply_over_the_limit_is_refused_by_the_client()
    {
        await using var server = await TestGrpcServer.StartAsync();

        var failure = await Assert.ThrowsAsync<RpcException>(
            async () => await server.CreateClient().UnaryAsync(new Order { ReplyBytes = 5 << 20 }));

        Assert.Equal(StatusCode.ResourceExhausted, failure.StatusCode);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Deadline_ends_the_call_on_client_and_server()
    {
        await using var server = await TestGrpcServer.StartAsync();

        var failure = await Assert.ThrowsAsync<RpcException>(
            async () => await server.CreateClient().UnaryAsync(new Order { Wait = true }, deadline: DateTime.UtcNow.AddSeconds(1)));

        Assert.Equal(StatusCode.DeadlineExceeded, failure.StatusCode);
        await server.Service.CallCancelled.WaitAsync(WaitLimit);
    }

    [Theory]
    [Trait("Depth", "daemons")]
    [InlineData("client cancelled")]
    [InlineData("deadline expired")]
    [InlineData(TestGrpcService.RevokeAuthorizationText)]
    public async Task Service_is_notified_when_its_response_does_not_reach_the_client(string cause)
    {
        await using var server = await TestGrpcServer.StartAsync();
        await server.CreateClient().UnaryAsync(new Order());
        await server.CreateClient().UnaryAsync(new Order());   // ensures that the first call has ended on both the client and the server
        Assert.False(server.Service.ResponseUndelivered.Task.IsCompleted);
        using var cancel = new CancellationTokenSource();

        var order = new Order { Text = cause, Wait = cause != TestGrpcService.RevokeAuthorizationText, IgnoreCancel = true };
        var call = server.CreateClient()
            .UnaryAsync(
                order, deadline: cause == "deadline expired" ? DateTime.UtcNow.AddSeconds(1) : null,
                cancellationToken: cancel.Token);
        if (cause == "client cancelled")
        {
            await server.Service.WaitReached.Task.WaitAsync(WaitLimit);
            await cancel.CancelAsync();
        }

        await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync);
        await server.Service.ResponseUndelivered.Task.WaitAsync(WaitLimit);
    }

    [Fact]
    public async Task Cancellation_ends_the_call_on_client_and_server()
    {
        await using var server = await TestGrpcServer.StartAsync();
        using var cancel = new CancellationTokenSource();

        var call = server.CreateClient().UnaryAsync(new Order { Wait = true }, cancellationToken: cancel.Token);
        await server.Service.WaitReached.Task.WaitAsync(WaitLimit);
        await cancel.CancelAsync();

        var failure = await Assert.ThrowsAsync<RpcException>(async () => await call);
        Assert.Equal(StatusCode.Cancelled, failure.StatusCode);
        await server.Service.CallCancelled.WaitAsync(WaitLimit);
    }

    [Theory]
    [InlineData(Transport.Unix)]
    [InlineData(Transport.Tcp)]
    public async Task Server_stream_delivers_every_message_in_order(Transport transport)
    {
        await using var server = await TestGrpcServer.StartAsync();
        using var call = server.CreateClient(transport).Produce(new Order { Count = 20_000, ReplyBytes = 50 });

        ulong expected = 0;
        await foreach (var reply in call.ResponseStream.ReadAllAsync()) Assert.Equal(++expected, reply.Count);

        Assert.Equal(20_000UL, expected);
        Assert.Equal(StatusCode.OK, call.GetStatus().StatusCode);
    }

    [Fact]
    public async Task Error_inside_a_server_stream_follows_the_messages_before_it()
    {
        await using var server = await TestGrpcServer.StartAsync();
        using var call = server.CreateClient().Produce(new Order { Count = 3, Status = (uint)StatusCode.Aborted, Detail = "no more" });

        int received = 0;
        var failure = await Assert.ThrowsAsync<RpcException>(async () =>
        {
            await foreach (var _ in call.ResponseStream.ReadAllAsync()) received++;
        });

        Assert.Equal(3, received);
        Assert.Equal(StatusCode.Aborted, failure.StatusCode);
        Assert.Equal("no more", failure.Status.Detail);
    }

    [Fact]
    public async Task Disposing_a_server_stream_cancels_it_on_the_server()
    {
        await using var server = await TestGrpcServer.StartAsync();
        var call = server.CreateClient().Produce(new Order { Count = 1, Wait = true });
        Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None));
        // The reply can arrive before the handler's write returns. A cancellation would then fail that write instead of ending the wait.
        await server.Service.WaitReached.Task.WaitAsync(WaitLimit);

        call.Dispose();

        await server.Service.CallCancelled.WaitAsync(WaitLimit);
        Assert.Equal(StatusCode.Cancelled, call.GetStatus().StatusCode);
    }

    [Fact]
    public async Task Client_stream_delivers_every_message_when_writes_are_buffered()
    {
        await using var server = await TestGrpcServer.StartAsync();
        using var call = server.CreateClient().Collect();

        for (int number = 1; number <= 5_000; number++)
        {
            call.RequestStream.WriteOptions = new WriteOptions(number % 100 == 0 ? default : WriteFlags.BufferHint);
            await call.RequestStream.WriteAsync(new Order { Text = "message" });
        }
        await call.RequestStream.CompleteAsync();

        Assert.Equal(5_000UL, (await call).Count);
    }

    [Fact]
    public async Task Early_error_reaches_a_client_that_is_still_sending()
    {
        await using var server = await TestGrpcServer.StartAsync();
        using var call = server.CreateClient().Collect();
        var order = new Order
        {
            Count = 10,
            Status = (uint)StatusCode.OutOfRange,
            Detail = "enough",
            Payload = ByteString.CopyFrom(new byte[1000]),
        };

        // A failed write only shows that the call has ended. The response carries the reason.
        await Assert.ThrowsAsync<RpcException>(async () =>
        {
            while (true) await call.RequestStream.WriteAsync(order).WaitAsync(WaitLimit);
        });
        var failure = await Assert.ThrowsAsync<RpcException>(async () => await call);

        Assert.Equal(StatusCode.OutOfRange, failure.StatusCode);
        Assert.Equal("enough", failure.Status.Detail);
    }

    [Theory]
    [InlineData(Transport.Unix)]
    [InlineData(Transport.Tcp)]
    public async Task Duplex_stream_replies_to_each_message_before_the_next_is_sent(Transport transport)
    {
        await using var server = await TestGrpcServer.StartAsync();
        using var call = server.CreateClient(transport).Talk();
        await call.ResponseHeadersAsync.WaitAsync(WaitLimit);

        for (int number = 0; number < 200; number++)
        {
            await call.RequestStream.WriteAsync(new Order { Text = $"{number}" });
            Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitLimit));
            Assert.Equal($"{number}", call.ResponseStream.Current.Text);
        }
        await call.RequestStream.CompleteAsync();

        Assert.False(await call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitLimit));
    }

    [Fact]
    public async Task Handler_that_exits_with_a_pending_read_does_not_break_the_next_call_on_the_connection()
    {
        await using var server = await TestGrpcServer.StartAsync();
        var client = server.CreateClient(Transport.Unix);
        for (var round = 0; round < 300; round++)
        {
            using (var first = client.Talk())
            {
                await first.RequestStream.WriteAsync(new Order { Text = TestGrpcService.ExitWithPendingRead });
                await Assert.ThrowsAsync<RpcException>(() => first.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitLimit));
            }

            using var second = client.Talk();
            await second.RequestStream.WriteAsync(new Order { Text = "heard" });
            Assert.True(await second.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitLimit));
        }
    }

    [Fact]
    public async Task Unknown_method_and_unknown_service_are_unimplemented()
    {
        await using var server = await TestGrpcServer.StartAsync();
        var marshaller = Marshallers.Create(bytes => bytes, (byte[] bytes) => bytes);
        var unknown = new Method<byte[], byte[]>(MethodType.Unary, "no.such.Service", "Method.with.dots", marshaller, marshaller);
        var invoker = server.OpenChannel(Transport.Unix).CreateCallInvoker();

        var unknownMethod = await Assert.ThrowsAsync<RpcException>(async () => await server.CreateClient().MissingAsync(new Order()));
        var unknownService = await Assert.ThrowsAsync<RpcException>(async () => await invoker.AsyncUnaryCall(unknown, null, default, [1]));

        Assert.Equal(StatusCode.Unimplemented, unknownMethod.StatusCode);
        Assert.Equal(StatusCode.Unimplemented, unknownService.StatusCode);
    }
}
