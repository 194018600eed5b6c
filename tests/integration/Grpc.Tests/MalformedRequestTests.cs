using System.Buffers.Binary;
using System.Net;
using System.Net.Http.Headers;
using Grpc.Core;
using Grpc.Net.Client;
using Membership.Grpc.Tests.Protos;
using Xunit;

namespace Membership.Grpc.Tests;

/// <summary>Sends requests that no gRPC library would send, and checks that a healthy call on the same connection is unaffected.</summary>
public sealed class MalformedRequestTests
{
    private const int Seed = 20_240_611;
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(20);

    public static TheoryData<string, byte[], StatusCode> BadBodies => new()
    {
        { "an empty body", [], StatusCode.Internal },
        { "half a frame header", [0, 0, 0], StatusCode.Internal },
        { "a truncated frame", [0, 0, 0, 0, 9, 1, 2, 3], StatusCode.Internal },
        { "a frame of 4 GiB", [0, 255, 255, 255, 255, 1], StatusCode.Unknown },
        { "a frame above the limit", Frame(0, new byte[(4 << 20) + 1]), StatusCode.ResourceExhausted },
        { "unknown flags", Frame(7, [1, 2]), StatusCode.Unknown },
        { "a compressed frame without grpc-encoding", Frame(1, [1, 2]), StatusCode.Internal },
        { "invalid protobuf", Frame(0, [255, 255, 255, 255, 255]), StatusCode.Unknown },
        { "two requests in a unary call", [.. Frame(0, []), .. Frame(0, [])], StatusCode.Internal },
    };

    [Theory]
    // Test discovery would serialize 4 MiB as text, which takes 3 GiB and a minute.
    [MemberData(nameof(BadBodies), DisableDiscoveryEnumeration = true)]
    public async Task Malformed_body_gets_an_error_status_and_other_calls_on_the_connection_continue(
        string description, byte[] body, StatusCode expected)
    {
        await using var server = await TestGrpcServer.StartAsync();
        using var connection = await SharedConnection.StartAsync(server);

        var status = await connection.SendAsync(body);

        Assert.True(status == expected, $"{description}: {status}, not {expected}");
        await connection.AssertHealthyAsync();
    }

    [Fact]
    public async Task Unknown_compression_returns_unimplemented_and_lists_the_supported_encodings()
    {
        await using var server = await TestGrpcServer.StartAsync();
        using var connection = await SharedConnection.StartAsync(server);

        using var response = await connection.RequestAsync(Frame(1, [1]), ("grpc-encoding", "brotli"));

        Assert.Equal(StatusCode.Unimplemented, SharedConnection.GetStatus(response));
        Assert.Contains("gzip", string.Join(',', response.Headers.GetValues("grpc-accept-encoding")), StringComparison.Ordinal);
        await connection.AssertHealthyAsync();
    }

    [Theory]
    [InlineData(1, 20_000)]
    [InlineData(300, 100)]
    [InlineData(1, 200_000)]
    public async Task Metadata_above_the_limit_is_resource_exhausted(int fields, int bytes)
    {
        await using var server = await TestGrpcServer.StartAsync();
        using var connection = await SharedConnection.StartAsync(server);

        using var response = await connection.RequestAsync(
            Frame(0, []), [.. Enumerable.Range(0, fields).Select(number => ($"x-{number}", new string('a', bytes)))]);

        Assert.Equal(StatusCode.ResourceExhausted, SharedConnection.GetStatus(response));
        await connection.AssertHealthyAsync();
    }

    [Theory]
    [InlineData("grpc-timeout", "soon")]
    [InlineData("grpc-timeout", "-1S")]
    [InlineData("x-bytes-bin", "this is no base64!")]
    [InlineData("te", "gzip")]
    public async Task Invalid_header_values_do_not_fail_the_call(string name, string value)
    {
        await using var server = await TestGrpcServer.StartAsync();
        using var connection = await SharedConnection.StartAsync(server);

        using var response = await connection.RequestAsync(Frame(0, []), (name, value));

        Assert.Equal(StatusCode.OK, SharedConnection.GetStatus(response));
        await connection.AssertHealthyAsync();
    }

    [Fact]
    public async Task Non_grpc_request_is_rejected_with_an_http_error()
    {
        await using var server = await TestGrpcServer.StartAsync();
        using var connection = await SharedConnection.StartAsync(server);

        using var response = await connection.RequestAsync([1, 2], "text/html");

        Assert.Equal(HttpStatusCode.UnsupportedMediaType, response.StatusCode);
        await connection.AssertHealthyAsync();
    }

    [Fact]
    public async Task Random_corrupt_bodies_each_get_a_status_and_other_calls_on_the_connection_continue()
    {
        await using var server = await TestGrpcServer.StartAsync();
        using var connection = await SharedConnection.StartAsync(server);
        var random = new Random(Seed);

        for (int round = 0; round < 1000; round++)
        {
            byte[] body = GenerateCorruptBody(random);
            var status = await connection.SendAsync(body);
            Assert.True(status is StatusCode.OK or StatusCode.Internal or StatusCode.Unknown or StatusCode.ResourceExhausted,
                $"seed {Seed}, round {round}: {status} for {Convert.ToHexString(body)}");
        }
        await connection.AssertHealthyAsync();
    }

    // Generates a corrupted request: truncated, with a flipped header bit, with an extra frame, or just random bytes.
    private static byte[] GenerateCorruptBody(Random random)
    {
        // The request must never set field 8, which makes the probe service wait.
        byte[] body = Frame(0, [10, 3, 97, 98, 99, 24, 7]);
        switch (random.Next(4))
        {
            case 0: return body[..random.Next(body.Length)];
            case 1:
                body[random.Next(5)] ^= (byte)(1 << random.Next(8));
                return body;
            case 2: return [.. body, .. Frame(random.Next(3), new byte[random.Next(20)])];
            default:
                byte[] noise = new byte[random.Next(1, 6)];
                random.NextBytes(noise);
                return noise;
        }
    }

    private static byte[] Frame(int flags, byte[] message)
    {
        byte[] frame = new byte[5 + message.Length];
        frame[0] = (byte)flags;
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), message.Length);
        message.CopyTo(frame, 5);
        return frame;
    }

    /// <summary>One HTTP/2 connection that carries a healthy duplex call, alongside which a test sends raw requests.</summary>
    private sealed class SharedConnection : IDisposable
    {
        private readonly TestGrpcServer _server;
        private readonly HttpMessageInvoker _http;
        private readonly GrpcChannel _channel;
        private readonly AsyncDuplexStreamingCall<Order, Reply> _healthyCall;
        private int _messageCount;

        private SharedConnection(TestGrpcServer server)
        {
            _server = server;
            var handler = new SocketsHttpHandler { EnableMultipleHttp2Connections = false };
            _http = new HttpMessageInvoker(handler);
            _channel = GrpcChannel.ForAddress(server.TcpAddress, new GrpcChannelOptions { HttpHandler = handler });
            _healthyCall = new Probe.ProbeClient(_channel).Talk();
        }

        public static async Task<SharedConnection> StartAsync(TestGrpcServer server)
        {
            var connection = new SharedConnection(server);
            await connection.AssertHealthyAsync();
            return connection;
        }

        /// <summary>Asserts that the healthy call still works on its original connection.</summary>
        public async Task AssertHealthyAsync()
        {
            var text = $"{++_messageCount}";
            await _healthyCall.RequestStream.WriteAsync(new Order { Text = text }).WaitAsync(WaitLimit);
            Assert.True(await _healthyCall.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitLimit));
            Assert.Equal(text, _healthyCall.ResponseStream.Current.Text);
        }

        public async Task<StatusCode> SendAsync(byte[] body)
        {
            using var response = await RequestAsync(body);
            return GetStatus(response);
        }

        public Task<HttpResponseMessage> RequestAsync(byte[] body, params (string Name, string Value)[] headers) =>
            RequestAsync(body, "application/grpc", headers);

        public async Task<HttpResponseMessage> RequestAsync(byte[] body, string contentType, params (string Name, string Value)[] headers)
        {
            using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(_server.TcpAddress, "/membership.grpc.tests.Probe/Unary"))
            {
                Version = HttpVersion.Version20,
                VersionPolicy = HttpVersionPolicy.RequestVersionExact,
                Content = new ByteArrayContent(body),
            };
            request.Content.Headers.ContentType = new MediaTypeHeaderValue(contentType);
            foreach (var (name, value) in headers) request.Headers.TryAddWithoutValidation(name, value);
            using var limit = new CancellationTokenSource(WaitLimit);
            var response = await _http.SendAsync(request, limit.Token);
            await response.Content.LoadIntoBufferAsync(limit.Token);
            return response;
        }

        public static StatusCode GetStatus(HttpResponseMessage response)
        {
            var text = response.TrailingHeaders.TryGetValues("grpc-status", out var trailerValues)
                ? trailerValues.Single()
                : response.Headers.GetValues("grpc-status").Single();
            return (StatusCode)int.Parse(text, System.Globalization.CultureInfo.InvariantCulture);
        }

        public void Dispose()
        {
            _healthyCall.Dispose();
            _channel.Dispose();
            _http.Dispose();
        }
    }
}
