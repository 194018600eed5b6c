using System.Collections.Concurrent;
using System.Net.Sockets;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Membership.Daemon.Infrastructure;
using Membership.Grpc.Server;
using Membership.V1;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Tests.Access;

/// <summary>
/// Tests how the daemon logs failed gRPC calls: a bug in a service is logged once, and a client disconnect is not logged at all.
/// </summary>
public sealed class CallLogTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [Theory]
    [InlineData("unary")]
    [InlineData("replies")]
    [InlineData("duplex")]
    public async Task Unexpected_exception_in_a_service_is_logged_as_one_error(string kind)
    {
        await using var host = await LoggingTestServer.StartAsync(new FailingService());
        using var client = host.Connect();

        var failure = await Assert.ThrowsAsync<RpcException>(() => client.CallAsync(kind));

        Assert.Equal(StatusCode.Unknown, failure.StatusCode);
        var line = Assert.Single(host.Log.Lines);
        Assert.Equal((LogLevel.Error, 6900), (line.Level, line.Id));
        Assert.Contains("Please report this", line.Text, StringComparison.Ordinal);
        Assert.IsType<InvalidOperationException>(line.Exception);
    }

    /// <summary>
    /// The server sees a killed client process as a socket that closes without notice, so the test just closes the socket.
    /// </summary>
    [Theory]
    [InlineData("unary")]
    [InlineData("half a request")]
    [InlineData("replies")]
    [InlineData("duplex")]
    [InlineData("session")]
    public async Task Client_disconnect_during_a_call_is_not_logged_as_an_error(string kind)
    {
        var service = new WaitingService();
        await using var host = await LoggingTestServer.StartAsync(service);

        for (var round = 0; round < 25; round++)
        {
            using var client = host.Connect();
            var call = client.CallAsync(kind);
            Assert.True(await (kind == "half a request" ? host.HeadersReceived : service.CallStarted).WaitAsync(WaitTimeout));

            client.CloseSocket();

            // The client's exception is irrelevant; the test checks the server's log.
            await Assert.ThrowsAnyAsync<Exception>(() => call.WaitAsync(WaitTimeout));
            Assert.True(await host.CallEnded.WaitAsync(WaitTimeout));
        }

        Assert.True(host.Log.Lines.IsEmpty, string.Join('\n', host.Log.Lines));
    }

    private sealed record LogLine(LogLevel Level, int Id, string Category, string Text, Exception? Exception);

    /// <summary>Records the warnings and errors that pass the daemon's log filters.</summary>
    private sealed class WarningLog : ILoggerProvider
    {
        public ConcurrentQueue<LogLine> Lines { get; } = new();

        public ILogger CreateLogger(string categoryName) => new CategoryLogger(this, categoryName);

        public void Dispose()
        {
            // There is nothing to release.
        }

        private sealed class CategoryLogger(WarningLog log, string name) : ILogger
        {
            public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

            public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

            public void Log<TState>(
                LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
            {
                if (IsEnabled(logLevel)) log.Lines.Enqueue(new LogLine(logLevel, eventId.Id, name, formatter(state, exception), exception));
            }
        }
    }

    private sealed class LoggingTestServer : IAsyncDisposable
    {
        private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("log-");
        private GrpcServer? _server;

        public WarningLog Log { get; } = new();

        /// <summary>Released once for each call whose headers the server has read.</summary>
        public SemaphoreSlim HeadersReceived { get; } = new(0);

        /// <summary>Released once for each call that the server has finished.</summary>
        public SemaphoreSlim CallEnded { get; } = new(0);

        private string Socket => Path.Combine(_directory.FullName, "api.sock");

        public static async Task<LoggingTestServer> StartAsync(MembershipService.MembershipServiceBase service)
        {
            var host = new LoggingTestServer();
            var settings = new GrpcServerSettings
            {
                SocketPath = host.Socket,
                Options = new GrpcServerOptions
                {
                    Authorize = _ =>
                    {
                        host.HeadersReceived.Release();
                        return null;
                    },
                    Ended = (_, _) => host.CallEnded.Release(),
                },
                LoggerFactory = LoggerFactory.Create(logging =>
                {
                    LogSetup.AddFilters(logging, LogLevel.Information);
                    logging.AddProvider(host.Log);
                }),
            };
            host._server = await GrpcServer.StartAsync(settings, map => map.MapGrpcService(service), CancellationToken.None);
            return host;
        }

        public AbortableClient Connect() => new(Socket);

        public async ValueTask DisposeAsync()
        {
            if (_server is not null) await _server.DisposeAsync();
            HeadersReceived.Dispose();
            CallEnded.Dispose();
            _directory.Delete(true);
        }
    }

    /// <summary>A client with a single connection that the test can close abruptly.</summary>
    private sealed class AbortableClient : IDisposable
    {
        private readonly Socket _socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        private readonly GrpcChannel _channel;

        public AbortableClient(string path)
        {
            var handler = new SocketsHttpHandler
            {
                ConnectCallback = async (_, cancellationToken) =>
                {
                    await _socket.ConnectAsync(new UnixDomainSocketEndPoint(path), cancellationToken);
                    return new NetworkStream(_socket);
                },
            };
            _channel = GrpcChannel.ForAddress(
                "http://localhost", new GrpcChannelOptions { HttpHandler = handler, DisposeHttpClient = true });
        }

        public void CloseSocket() => _socket.Dispose();

        public async Task CallAsync(string kind)
        {
            var service = new MembershipService.MembershipServiceClient(_channel);
            switch (kind)
            {
                case "unary":
                    await service.GetStatusAsync(new GetStatusRequest());
                    break;
                case "replies":
                    using (var call = service.Subscribe(new SubscribeRequest()))
                        await foreach (var _ in call.ResponseStream.ReadAllAsync()) continue;
                    break;
                case "half a request":
                    await SendIncompleteRequestAsync();
                    break;
                default:
                    using (var call = service.Multicast())
                    {
                        await call.RequestStream.WriteAsync(
                            new MulticastRequest { Level = kind == "session" ? DeliveryLevel.Safe : DeliveryLevel.Agreed });
                        await foreach (var _ in call.ResponseStream.ReadAllAsync()) continue;
                    }
                    break;
            }
        }

        public void Dispose()
        {
            _channel.Dispose();
            _socket.Dispose();
        }

        // Calls a unary method as a client-streaming one and never completes the stream, so the server sees a request that never ends.
        private async Task SendIncompleteRequestAsync()
        {
            var bytes = Marshallers.Create(static value => value, static (byte[] value) => value);
            var method =
                new Method<byte[], byte[]>(MethodType.ClientStreaming, "membership.v1.MembershipService", "GetStatus", bytes, bytes);
            using var call = _channel.CreateCallInvoker().AsyncClientStreamingCall(method, null, default);
            await call.RequestStream.WriteAsync(new GetStatusRequest().ToByteArray());
            await call;
        }
    }

    private sealed class FailingService : MembershipService.MembershipServiceBase
    {
        public override Task<GetStatusResponse> GetStatus(GetStatusRequest request, ServerCallContext context) =>
            throw new InvalidOperationException("a bug");

        public override Task Subscribe(
            SubscribeRequest request, IServerStreamWriter<SubscribeResponse> responseStream, ServerCallContext context) =>
            throw new InvalidOperationException("a bug");

        public override async Task Multicast(
            IAsyncStreamReader<MulticastRequest> requestStream,
            IServerStreamWriter<MulticastResponse> responseStream,
            ServerCallContext context)
        {
            await requestStream.MoveNext(context.CancellationToken);
            throw new InvalidOperationException("a bug");
        }
    }

    /// <summary>A service whose calls keep running until their client disconnects.</summary>
    private sealed class WaitingService : MembershipService.MembershipServiceBase
    {
        /// <summary>Released once for each call that has started.</summary>
        public SemaphoreSlim CallStarted { get; } = new(0);

        public override async Task<GetStatusResponse> GetStatus(GetStatusRequest request, ServerCallContext context)
        {
            CallStarted.Release();
            await Task.Delay(Timeout.Infinite, context.CancellationToken);
            return new GetStatusResponse();
        }

        public override async Task Subscribe(
            SubscribeRequest request, IServerStreamWriter<SubscribeResponse> responseStream, ServerCallContext context)
        {
            var reply = new SubscribeResponse
            {
                Events = { new RingEvent { Message = new RingMessage { Payload = ByteString.CopyFrom(new byte[1000]) } } },
            };
            CallStarted.Release();
            while (true) await responseStream.WriteAsync(reply, context.CancellationToken);
        }

        public override async Task Multicast(
            IAsyncStreamReader<MulticastRequest> requestStream,
            IServerStreamWriter<MulticastResponse> responseStream,
            ServerCallContext context)
        {
            await requestStream.MoveNext(context.CancellationToken);
            CallStarted.Release();
            // A session keeps reading until its stream fails, even if the call is cancelled.
            using var neverCancelled = new CancellationTokenSource();
            var readCancellation = requestStream.Current.Level == DeliveryLevel.Safe ? neverCancelled.Token : context.CancellationToken;
            while (await requestStream.MoveNext(readCancellation)) continue;
        }
    }
}
