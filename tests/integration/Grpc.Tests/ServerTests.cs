using System.Net.Sockets;
using System.Security;
using Google.Protobuf;
using Grpc.Core;
using Membership.Grpc.Server;
using Membership.Grpc.Tests.Protos;
using Membership.Grpc.Unix;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Xunit;

namespace Membership.Grpc.Tests;

/// <summary>Tests the gRPC server's size limits, authorization, socket handling and graceful shutdown.</summary>
public sealed class ServerTests
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(20);

    private static readonly Metadata GzipRequestHeaders = new() { { "grpc-internal-encoding-request", "gzip" } };

    [Theory]
    [InlineData(Transport.Unix)]
    [InlineData(Transport.Tcp)]
    public async Task Gzip_works_in_both_directions(Transport transport)
    {
        await using var server = await TestGrpcServer.StartAsync(new GrpcServerOptions { CompressReplies = true });
        var order = new Order { Text = "zipped", Payload = ByteString.CopyFrom(new byte[3 << 20]), ReplyBytes = 2 << 20 };

        var reply = await server.CreateClient(transport).UnaryAsync(order, GzipRequestHeaders);

        Assert.Equal(3UL << 20, reply.Count);
        Assert.Equal(2 << 20, reply.Payload.Length);
        Assert.Equal("zipped", reply.Text);
    }

    [Fact]
    public async Task Small_request_that_inflates_beyond_the_limit_is_refused()
    {
        await using var server = await TestGrpcServer.StartAsync();
        var order = new Order { Payload = ByteString.CopyFrom(new byte[64 << 20]) };

        var failure = await Assert.ThrowsAsync<RpcException>(async () => await server.CreateClient().UnaryAsync(order, GzipRequestHeaders));

        Assert.Equal(StatusCode.ResourceExhausted, failure.StatusCode);
        Assert.Contains("exceeds the maximum", failure.Status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Reply_that_inflates_beyond_the_limit_is_refused_by_the_client()
    {
        await using var server = await TestGrpcServer.StartAsync(new GrpcServerOptions { CompressReplies = true });

        var failure = await Assert.ThrowsAsync<RpcException>(
            async () => await server.CreateClient().UnaryAsync(new Order { ReplyBytes = 64 << 20 }));

        Assert.Equal(StatusCode.ResourceExhausted, failure.StatusCode);
        Assert.Contains("exceeds the maximum", failure.Status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Shutdown_ends_streams_with_unavailable_and_lets_unary_calls_finish()
    {
        var service = new SlowService();
        await using var server = await TestGrpcServer.StartAsync(service);
        using var stream = server.CreateClient().Produce(new Order { Count = 1, Wait = true });
        Assert.True(await stream.ResponseStream.MoveNext(CancellationToken.None));
        using var talk = server.CreateClient().Talk();
        await talk.ResponseHeadersAsync.WaitAsync(WaitLimit);
        using var unary = server.CreateClient().UnaryAsync(new Order { Text = "finished" });
        await service.UnaryStarted.Task.WaitAsync(WaitLimit);

        var stopped = server.Server.StopAsync(CancellationToken.None);
        await service.StreamEnding.Task.WaitAsync(WaitLimit);
        service.UnaryMayFinish.SetResult();

        Assert.Equal("finished", (await unary.ResponseAsync.WaitAsync(WaitLimit)).Text);
        await stopped.WaitAsync(WaitLimit);   // completes although no client reads the streams
        var streamEnd = await Assert.ThrowsAsync<RpcException>(() => stream.ResponseStream.MoveNext(CancellationToken.None));
        var talkEnd = await Assert.ThrowsAsync<RpcException>(() => talk.ResponseStream.MoveNext(CancellationToken.None));
        Assert.True(streamEnd.StatusCode == StatusCode.Unavailable, streamEnd.ToString());
        Assert.True(talkEnd.StatusCode == StatusCode.Unavailable, talkEnd.ToString());
        Assert.Contains("shutting down", streamEnd.Status.Detail, StringComparison.Ordinal);
        var later = await Assert.ThrowsAsync<RpcException>(async () => await server.CreateClient().UnaryAsync(new Order()));
        Assert.Equal(StatusCode.Unavailable, later.StatusCode);
    }

    [Fact]
    public async Task Shutdown_completes_when_the_last_call_ends_on_a_connection_that_is_already_closing()
    {
        var service = new SlowService();
        await using var server = await TestGrpcServer.StartAsync(service);
        using var client = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await client.ConnectAsync(new UnixDomainSocketEndPoint(server.SocketPath));
        await using var connection = new SilentHttp2Client(client);
        await connection.CallAsync($"/{Probe.Descriptor.FullName}/Unary");
        await service.UnaryStarted.Task.WaitAsync(WaitLimit);

        var stopped = server.Server.StopAsync(CancellationToken.None);
        await connection.WaitForGoAwayAsync().WaitAsync(WaitLimit);
        service.UnaryMayFinish.SetResult();

        await stopped.WaitAsync(WaitLimit);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Revoked_stream_ends_with_the_given_status_even_if_the_client_is_not_reading(bool withToken)
    {
        var service = new FloodingService(withToken);
        await using var server = await TestGrpcServer.StartAsync(service);
        using var flood = server.CreateClient().Produce(new Order());
        var call = await service.Blocked.Task.WaitAsync(WaitLimit);

        call.Revoke(new Status(StatusCode.PermissionDenied, "no longer"));
        await service.Ended.Task.WaitAsync(WaitLimit);

        var end = await Assert.ThrowsAsync<RpcException>(async () =>
        {
            await foreach (var _ in flood.ResponseStream.ReadAllAsync()) continue;
        });
        Assert.True(end.StatusCode == StatusCode.PermissionDenied, end.ToString());
        Assert.Equal("no longer", end.Status.Detail);
    }

    [Fact]
    public async Task Authorization_runs_before_the_handler_and_sees_the_peer_identity()
    {
        UnixPeer? authorizedPeer = null;
        Status? Refuse(ServerCallContext context)
        {
            authorizedPeer = context.GetUnixPeer();
            Assert.Equal(
                UnixPeer.OwnUserId.ToString(System.Globalization.CultureInfo.InvariantCulture),
                context.AuthContext.PeerIdentity.Single().Value);
            return new Status(StatusCode.PermissionDenied, "only operators");
        }
        await using var server = await TestGrpcServer.StartAsync(new GrpcServerOptions { Authorize = Refuse });

        var unary = await Assert.ThrowsAsync<RpcException>(async () => await server.CreateClient().UnaryAsync(new Order()));
        using var stream = server.CreateClient().Produce(new Order { Count = 3 });
        var streaming = await Assert.ThrowsAsync<RpcException>(() => stream.ResponseStream.MoveNext(CancellationToken.None));

        Assert.Equal(StatusCode.PermissionDenied, unary.StatusCode);
        Assert.Equal(StatusCode.PermissionDenied, streaming.StatusCode);
        Assert.Equal("only operators", unary.Status.Detail);
        Assert.Null(server.Service.LastContext);
        Assert.Equal(Environment.ProcessId, authorizedPeer!.Value.ProcessId);
        Assert.Equal(UnixPeer.OwnUserId, authorizedPeer.Value.UserId);
    }

    [Fact]
    public async Task Tcp_call_has_no_unix_peer_identity()
    {
        await using var server = await TestGrpcServer.StartAsync();

        await server.CreateClient(Transport.Tcp).UnaryAsync(new Order());

        Assert.Null(server.Service.LastContext!.GetUnixPeer());
    }

    [Fact]
    public async Task Streams_of_an_ended_call_can_no_longer_be_used()
    {
        await using var server = await TestGrpcServer.StartAsync();
        using var call = server.CreateClient().Produce(new Order { Count = 1 });
        await foreach (var _ in call.ResponseStream.ReadAllAsync()) continue;

        await Assert.ThrowsAsync<InvalidOperationException>(() => server.Service.LastWriter!.WriteAsync(new Reply()));
    }

    [Fact]
    public async Task Handler_that_succeeds_after_the_deadline_still_yields_deadline_exceeded()
    {
        await using var server = await TestGrpcServer.StartAsync();
        var order = new Order { Wait = true, IgnoreCancel = true };

        var failure = await Assert.ThrowsAsync<RpcException>(
            async () => await server.CreateClient().UnaryAsync(order, deadline: DateTime.UtcNow.AddMilliseconds(100)));

        Assert.Equal(StatusCode.DeadlineExceeded, failure.StatusCode);
        Assert.Equal("again", (await server.CreateClient().UnaryAsync(new Order { Text = "again" })).Text);
    }

    [Fact]
    public async Task Thousand_cancelled_calls_leave_the_connection_usable()
    {
        await using var server = await TestGrpcServer.StartAsync();
        var client = server.CreateClient();

        for (int number = 0; number < 1000; number++)
        {
            using var call = client.Produce(new Order { Count = 1, Wait = true });
            await call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitLimit);
        }

        Assert.Equal("still here", (await client.UnaryAsync(new Order { Text = "still here" })).Text);
    }

    [Fact]
    public void Kestrel_is_configured_without_minimum_data_rates_or_a_body_size_limit()
    {
        var kestrel = new KestrelServerOptions();

        kestrel.ConfigureForGrpc();

        Assert.Null(kestrel.Limits.MinRequestBodyDataRate);
        Assert.Null(kestrel.Limits.MinResponseDataRate);
        Assert.Null(kestrel.Limits.MaxRequestBodySize);
    }

    /// <summary>
    /// With Kestrel's default minimum data rate, the connection is closed after 5.3 s of silence. That is real time, so the test cannot
    /// wait less.
    /// </summary>
    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Client_stream_may_be_idle_for_longer_than_kestrel_allows_by_default()
    {
        await using var server = await TestGrpcServer.StartAsync();
        using var call = server.CreateClient().Collect();
        await call.RequestStream.WriteAsync(new Order());

        await Task.Delay(TimeSpan.FromSeconds(6.5));
        await call.RequestStream.WriteAsync(new Order());
        await call.RequestStream.CompleteAsync();

        Assert.Equal(2UL, (await call.ResponseAsync.WaitAsync(WaitLimit)).Count);
    }

    [Fact]
    public async Task Server_sets_the_socket_mode_and_replaces_a_stale_socket_but_not_a_live_one()
    {
        string directory = Directory.CreateTempSubdirectory("grpc-").FullName;
        string path = Path.Combine(directory, "api.sock");
        // A crashed server leaves a socket that is bound but has no listener. Disposing this socket would remove the file.
        using var staleSocket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        staleSocket.Bind(new UnixDomainSocketEndPoint(path));

        await using (var server = await GrpcServer.StartAsync(Settings(path), _ => { }, CancellationToken.None))
        {
            Assert.Equal("0600", Convert.ToString((int)File.GetUnixFileMode(path), 8).PadLeft(4, '0'));
            await Assert.ThrowsAsync<IOException>(() => GrpcServer.StartAsync(Settings(path), _ => { }, CancellationToken.None));
        }
        staleSocket.Dispose();
        Directory.Delete(directory, recursive: true);

        static GrpcServerSettings Settings(string path) =>
            new() { SocketPath = path, SocketMode = UnixFileMode.UserRead | UnixFileMode.UserWrite };
    }

    [Fact]
    public void Client_accepts_only_servers_run_by_root_its_own_user_or_a_trusted_user()
    {
        uint otherUserId = UnixPeer.OwnUserId + 4711;

        UnixChannel.VerifyServerUser("/s", new UnixPeer(1, 0, 0), []);
        UnixChannel.VerifyServerUser("/s", new UnixPeer(1, UnixPeer.OwnUserId, 0), []);
        UnixChannel.VerifyServerUser("/s", new UnixPeer(1, otherUserId, 0), [otherUserId]);

        Assert.Contains(
            $"runs as user {otherUserId}",
            Assert.Throws<SecurityException>(() => UnixChannel.VerifyServerUser("/s", new UnixPeer(1, otherUserId, 0), [])).Message,
            StringComparison.Ordinal);
        Assert.Throws<SecurityException>(() => UnixChannel.VerifyServerUser("/s", null, []));
    }

    [Fact]
    public async Task Missing_socket_returns_unavailable_with_the_socket_path()
    {
        using var channel = UnixChannel.Open("/nonexistent/api.sock");

        var failure = await Assert.ThrowsAsync<RpcException>(async () => await new Probe.ProbeClient(channel).UnaryAsync(new Order()));

        Assert.Equal(StatusCode.Unavailable, failure.StatusCode);
        Assert.StartsWith(
            "There is no socket at /nonexistent/api.sock: the daemon is not running", failure.Status.Detail, StringComparison.Ordinal);
        Assert.DoesNotContain("localhost", failure.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Stale_socket_is_reported_as_connection_refused_rather_than_missing()
    {
        string path = Path.Combine(Path.GetTempPath(), $"left-{Guid.NewGuid():n}.sock");
        using var staleSocket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        staleSocket.Bind(new UnixDomainSocketEndPoint(path));
        using var channel = UnixChannel.Open(path);

        var failure = await Assert.ThrowsAsync<RpcException>(async () => await new Probe.ProbeClient(channel).UnaryAsync(new Order()));

        Assert.Equal(
            (StatusCode.Unavailable, $"Connection refused at {path}: the daemon has stopped or is still starting."),
            (failure.StatusCode, failure.Status.Detail));
    }

    [Fact]
    public void Socket_that_appears_after_the_failed_attempt_is_reported_as_missing()
    {
        var existingFile = typeof(UnixChannel).Assembly.Location;

        var status = UnixChannel.DescribeConnectFailure(new SocketException((int)SocketError.AddressNotAvailable), existingFile);

        Assert.StartsWith("There is no socket at", status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public void Inaccessible_socket_returns_permission_denied_rather_than_a_transient_error()
    {
        var status = UnixChannel.DescribeConnectFailure(new SocketException((int)SocketError.AccessDenied), "/run/membership/api.sock");

        Assert.Equal(StatusCode.PermissionDenied, status.StatusCode);
        Assert.Contains("api.roles", status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Writes_to_a_stopped_server_fail_as_unavailable_or_cancelled()
    {
        for (int round = 0; round < 20; round++)
        {
            await using var server = await TestGrpcServer.StartAsync();
            using var call = server.CreateClient().Talk();
            await call.RequestStream.WriteAsync(new Order());
            Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitLimit));
            var order = new Order { Payload = ByteString.CopyFrom(new byte[1000]) };
            var writes = Assert.ThrowsAsync<RpcException>(async () =>
            {
                while (true) await call.RequestStream.WriteAsync(order).WaitAsync(WaitLimit);
            });

            using var now = new CancellationTokenSource();
            await now.CancelAsync();
            await server.Server.StopAsync(now.Token);

            var failure = await writes;   // an RpcException, not the connection's own exception
            Assert.True(failure.StatusCode is StatusCode.Unavailable or StatusCode.Cancelled, failure.ToString());
        }
    }

    /// <summary>A probe service whose handlers are slow to finish.</summary>
    private sealed class SlowService : TestGrpcService
    {
        /// <summary>How long the duplex handler spends on cleanup after its stream has been cancelled.</summary>
        private static readonly TimeSpan CleanupTime = TimeSpan.FromMilliseconds(300);

        public TaskCompletionSource UnaryStarted { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource UnaryMayFinish { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource StreamEnding { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override async Task<Reply> Unary(Order request, ServerCallContext context)
        {
            UnaryStarted.TrySetResult();
            await UnaryMayFinish.Task;
            return new Reply { Text = request.Text };
        }

        public override async Task Talk(
            IAsyncStreamReader<Order> requestStream, IServerStreamWriter<Reply> responseStream, ServerCallContext context)
        {
            try
            {
                await requestStream.MoveNext(context.CancellationToken);
            }
            finally
            {
                StreamEnding.TrySetResult();
                await Task.Delay(CleanupTime);
            }
        }
    }

    /// <summary>A probe service that keeps writing replies, even after the client's flow-control window is full.</summary>
    private sealed class FloodingService(bool withToken) : TestGrpcService
    {
        public TaskCompletionSource<ServerCallContext> Blocked { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Ended { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override async Task Produce(Order request, IServerStreamWriter<Reply> responseStream, ServerCallContext context)
        {
            using var linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken);
            // Three times the client's flow-control window, so the first write cannot complete while the client is not reading.
            var reply = new Reply { Payload = ByteString.CopyFrom(new byte[3 << 20]) };
            try
            {
                while (true)
                {
                    var written = withToken ? responseStream.WriteAsync(reply, linkedCancellation.Token) : responseStream.WriteAsync(reply);
                    if (!written.IsCompleted) Blocked.TrySetResult(context);
                    await written;
                }
            }
            finally
            {
                Ended.TrySetResult();
            }
        }
    }
}
