using System.Net;
using System.Net.Sockets;
using System.Text;
using Membership.Configuration;
using Membership.Daemon.Alerts;

namespace Membership.Daemon.Tests.Alerts;

/// <summary>Tests deliveries to a scripted HTTP server on loopback.</summary>
public sealed class WebhookTests : IDisposable
{
    private readonly TcpListener _server = new(IPAddress.Loopback, 0);
    private readonly string _secretFile = Path.GetTempFileName();
    private readonly CancellationTokenSource _limit = new(TimeSpan.FromMinutes(1));

    public WebhookTests()
    {
        _server.Start();
        File.WriteAllText(_secretFile, "T0KEN\n");
    }

    [Theory]
    [InlineData(204, null)]
    [InlineData(307, "the server responded with status 307")]
    [InlineData(500, "the server responded with status 500")]
    public async Task Request_has_the_secrets_and_the_result_has_none(int status, string? error)
    {
        var sending = SendAsync(TimeSpan.FromSeconds(30));
        using var connection = await _server.AcceptTcpClientAsync(_limit.Token);
        using var reader = new StreamReader(connection.GetStream());
        List<string> lines = [];
        while (lines is not [.., ['{', ..]]) lines.Add(await reader.ReadLineAsync(_limit.Token) ?? throw new EndOfStreamException());
        await connection.GetStream().WriteAsync(
            Encoding.ASCII.GetBytes($"HTTP/1.1 {status} T0KEN\r\nLocation: /other\r\nContent-Length: 0\r\n\r\n"), _limit.Token);

        Assert.Equal(error, await sending);
        Assert.Equal("POST /hook/T0KEN HTTP/1.1", lines[0]);
        Assert.Contains("X-Key: key T0KEN", lines);
        Assert.Contains($"Authorization: Basic {Convert.ToBase64String("me:p@ss"u8)}", lines);
    }

    [Fact]
    public async Task Server_that_never_answers_times_out() =>
        Assert.Equal("the server did not respond within 1s", await SendAsync(TimeSpan.FromSeconds(1)));

    [Fact]
    public async Task Missing_secret_file_is_named()
    {
        File.Delete(_secretFile);

        Assert.Contains(_secretFile, await SendAsync(TimeSpan.FromSeconds(30)), StringComparison.Ordinal);
    }

    public void Dispose()
    {
        _server.Dispose();
        _limit.Dispose();
        File.Delete(_secretFile);
    }

    private Task<string?> SendAsync(TimeSpan timeout)
    {
        var secret = $"${{secret_file:{Uri.EscapeDataString(_secretFile)}}}";
        var target = new AlertTarget.Webhook(
            $"http://me:p%40ss@{_server.LocalEndpoint}/hook/{secret}", new Dictionary<string, string> { ["X-Key"] = $"key {secret}" });
        var keeper = new KeeperAlertClient("", static () => Assert.Fail("a webhook needs no keeper"), TimeProvider.System);
        return new AlertTransport(keeper, TimeProvider.System)
            .SendAsync(AlertCluster.Ops with { Target = target, Timeout = timeout }, new AlertMessage("web", "n1", true, []), _limit.Token);
    }
}
