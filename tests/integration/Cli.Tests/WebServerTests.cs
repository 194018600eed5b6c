using System.Net;
using System.Net.Sockets;
using System.Text;
using Membership.Page;
using Membership.Web;
using Microsoft.AspNetCore.Http;

namespace Membership.Cli.Tests;

/// <summary>Tests the limits of the page's web server, to which anybody can connect.</summary>
public sealed class WebServerTests : IAsyncLifetime
{
    private const string Ending = " HTTP/1.1\r\nHost: a\r\nConnection: close\r\n";

    private WebServer _server = null!;   // set before each test

    public async Task InitializeAsync() =>
        _server = await PageErrors.ListenAsync(new WebListener(new IPEndPoint(IPAddress.Loopback, 0)), EchoAsync);

    public async Task DisposeAsync() => await _server.DisposeAsync();

    [Theory]
    [InlineData("GET /", "a", HttpRequestLimits.RequestLineBytesMax, 414)]
    [InlineData($"GET /{Ending}Cookie: ", "a", HttpRequestLimits.HeaderBytesMax, 431)]
    [InlineData($"GET /{Ending}", "A: b\r\n", HttpRequestLimits.HeadersMax + 1, 431)]
    [InlineData($"POST /do{Ending}Content-Length: 10000000\r\n\r\n", "a", 10, 413)]
    [InlineData($"GET /{Ending}no colon\r\n\r\n", "", 0, 400)]
    [InlineData("hello\r\n", "", 0, 400)]
    public async Task Oversized_or_malformed_request_is_rejected_without_reading_it_to_the_end(
        string start, string filler, int count, int status)
    {
        var response = await ExchangeAsync(_server, start + string.Concat(Enumerable.Repeat(filler, count)));

        Assert.StartsWith($"HTTP/1.1 {status} ", response, StringComparison.Ordinal);
        Assert.StartsWith("HTTP/1.1 200 ", await ExchangeAsync(_server, $"GET /{Ending}\r\n"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Repeated_query_parameters_keep_their_order_and_are_decoded() => Assert.EndsWith(
        "\r\n\r\n(power, 1) (move, a b/3) (power, 2)\n",
        await ExchangeAsync(_server, $"GET /whatif?power=1&move=a%20b/3&power=2{Ending}\r\n"), StringComparison.Ordinal);

    [Fact]
    public async Task Connection_to_an_address_outside_the_network_is_closed()
    {
        var listener = new WebListener(new IPEndPoint(IPAddress.Loopback, 0)) { Within = IPNetwork.Parse("127.1.0.0/16") };
        await using var server = await PageErrors.ListenAsync(listener, EchoAsync);

        Assert.Empty(await ExchangeAsync(server, ""));
    }

    [Fact]
    public async Task Port_in_use_is_reported_with_its_address()
    {
        var error = await Assert.ThrowsAsync<StartException>(() => PageErrors.ListenAsync(new WebListener(_server.Endpoint), EchoAsync));

        Assert.Equal($"cannot listen at {_server.Endpoint}: Address already in use", error.Message);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Request_whose_headers_never_end_is_timed_out() =>
        Assert.StartsWith("HTTP/1.1 408 ", await ExchangeAsync(_server, $"GET /{Ending}"), StringComparison.Ordinal);

    private static async Task EchoAsync(HttpContext context)
    {
        await context.Request.Body.CopyToAsync(Stream.Null);
        await context.SendLineAsync(string.Join(' ', context.Request.ListParameters()));
    }

    private static async Task<string> ExchangeAsync(WebServer server, string request)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        using var client = new TcpClient();
        await client.ConnectAsync(server.Endpoint, limit.Token);
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request), limit.Token);
        using var reader = new StreamReader(client.GetStream());
        return await reader.ReadToEndAsync(limit.Token);
    }
}
