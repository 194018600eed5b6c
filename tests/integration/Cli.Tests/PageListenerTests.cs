using System.Net;
using System.Net.Sockets;
using System.Text;
using Membership.Cli.Web;
using Membership.Web;

namespace Membership.Cli.Tests;

/// <summary>Tests the HTTP server of <c>mbr page</c>. Every local user can connect to it, so it must withstand invalid requests.</summary>
public sealed class PageListenerTests : IAsyncLifetime, IDisposable
{
    private readonly CancellationTokenSource _stop = new(TimeSpan.FromMinutes(1));
    private readonly PageHttpServer _listener = new(new IPEndPoint(IPAddress.Loopback, 0));
    private Task _running = Task.CompletedTask;

    public Task InitializeAsync()
    {
        _running = _listener.RunAsync(EchoAsync, _stop.Token);
        return Task.CompletedTask;
    }

    public async Task DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
    }

    public void Dispose()
    {
        _listener.Dispose();
        _stop.Dispose();
    }

    [Theory]
    [InlineData("GET /", "a", HttpRequestLimits.RequestLineBytesMax, 414)]
    [InlineData("GET / HTTP/1.1\r\nCookie: ", "a", HttpRequestLimits.HeaderBytesMax, 431)]
    [InlineData("GET / HTTP/1.1\r\n", "A: b\r\n", HttpRequestLimits.HeadersMax + 1, 431)]
    [InlineData("POST /do HTTP/1.1\r\nContent-Length: 1000000\r\n\r\n", "a", 10, 413)]
    [InlineData("POST /do HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n", "a", 10, 413)]
    [InlineData("GET / HTTP/1.1\r\nno colon\r\n\r\n", "", 0, 400)]
    [InlineData("hello\r\n", "", 0, 400)]
    public async Task Oversized_or_malformed_request_is_rejected_without_reading_it_to_the_end(
        string start, string filler, int count, int status)
    {
        var response = await ExchangeAsync(start + string.Concat(Enumerable.Repeat(filler, count)));

        Assert.StartsWith($"HTTP/1.1 {status} ", response, StringComparison.Ordinal);
        Assert.StartsWith("HTTP/1.1 200 ", await ExchangeAsync("GET / HTTP/1.1\r\n\r\n"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Repeated_query_parameters_stay_separate_and_are_decoded() => Assert.EndsWith(
        "\r\n\r\n(power, 1) (power, 2) (move, a b/3)\n",
        await ExchangeAsync("GET /whatif?power=1&power=2&move=a%20b/3 HTTP/1.1\r\n\r\n"),
        StringComparison.Ordinal);

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Idle_connections_are_closed_without_stopping_the_server()
    {
        var idle = await Task.WhenAll(Enumerable.Range(0, HttpRequestLimits.ConnectionsMax + 1).Select(_ => ExchangeAsync("")));

        Assert.All(idle, static response => Assert.Empty(response));
        Assert.False(_running.IsCompleted);
    }

    private static Task EchoAsync(WebPageRequest request, WebPageResponse response, CancellationToken cancellationToken) =>
        response.SendAsync(HttpStatusCode.OK, string.Join(' ', request.Query), cancellationToken);

    private async Task<string> ExchangeAsync(string request)
    {
        using var client = new TcpClient();
        await client.ConnectAsync(IPEndPoint.Parse(_listener.HostAndPort), _stop.Token);
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request), _stop.Token);
        using var reader = new StreamReader(client.GetStream());
        return await reader.ReadToEndAsync(_stop.Token);
    }
}
