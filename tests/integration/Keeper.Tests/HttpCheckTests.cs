using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Membership.Keeper.HealthChecks;
using Membership.Keeper.Resources;
using Membership.Namespaces;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Keeper.Tests;

/// <summary>Tests single HTTP, HTTPS and TCP checks in this process, also against servers that misbehave.</summary>
public class HttpCheckTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(204, null, null)]
    [InlineData(503, null, "status 503, expected 2xx")]
    [InlineData(204, "200", "status 204, expected 200")]
    [InlineData(401, "2xx 401", null)]
    [InlineData(302, "200 3xx", null)]
    public async Task Status_code_decides(int code, string? accepted, string? result)
    {
        await using var server = new FakeHttpServer(FakeHttpServer.Status(code));

        Assert.Equal(result, await CheckAsync(new(Http: $"http://{server.Endpoint}/", Status: accepted?.Split(' '))));
    }

    [Theory]
    [InlineData("HTTP/1.0 200\n\n", null, null)]
    [InlineData("HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 200 OK\r\n\r\n", null, null)]
    [InlineData("HTTP/1.1 200 OK\r\n\r\n", "a body without end ", null)]
    [InlineData("HTTP/1.1 200 OK\r\n", "Header: without end\r\n", "the response headers exceed 64 KiB")]
    [InlineData("", "one line without end ", "the response headers exceed 64 KiB")]
    [InlineData("", "HTTP/1.1 100 Continue\r\n\r\n", "the response headers exceed 64 KiB")]
    [InlineData("HTTP/1.1 500 <script>\u001b[2J\r\n\r\n<b>\u0007", null, "status 500, expected 2xx")]
    [InlineData("<html>\u001b[2J\n", null, "the response is not HTTP/1.x")]
    [InlineData("HTTP/1.1 2000 OK\r\n\r\n", null, "the response is not HTTP/1.x")]
    [InlineData("\n", null, "the response is not HTTP/1.x")]
    [InlineData("", null, "the server closed the connection without a response")]
    [InlineData("HTTP/1.1 200 OK\r\n", null, "the server closed the connection during its response")]
    public async Task Any_response_ends_the_check_and_is_never_quoted(string response, string? endless, string? result)
    {
        await using var server = new FakeHttpServer(response) { Endless = endless };

        Assert.Equal(result, await CheckAsync(new(Http: $"http://{server.Endpoint}/")));
    }

    [Fact]
    public async Task Server_that_does_not_respond_fails_at_the_timeout()
    {
        await using var server = new FakeHttpServer(null);

        var checking = CheckAsync(new(Http: $"http://{server.Endpoint}/", ConfiguredTimeoutMs: 50));
        await Eventually.HoldsAsync("the request arrive", WaitTimeout, () => !server.Requests.IsEmpty);

        Assert.False(checking.IsCompleted);
        _time.Advance(TimeSpan.FromMilliseconds(50));

        Assert.Equal("no response within 0.05 s", await checking);
    }

    [Fact]
    public async Task Redirect_is_not_followed()
    {
        await using var target = new FakeHttpServer(FakeHttpServer.Status(200));
        await using var server = new FakeHttpServer($"HTTP/1.1 302 Found\r\nLocation: http://{target.Endpoint}/\r\n\r\n");

        Assert.Equal("status 302, expected 2xx (redirects are not followed)", await CheckAsync(new(Http: $"http://{server.Endpoint}/")));
        Assert.Empty(target.Requests);
    }

    [Fact]
    public async Task Request_has_the_credentials_the_query_and_the_host()
    {
        await using var server = new FakeHttpServer(FakeHttpServer.Status(200));

        await CheckAsync(new(Http: $"http://ann:p%40ss@{server.Endpoint}/health?token=a%20b", Host: "www.example.com"));

        Assert.StartsWith(
            $"GET /health?token=a%20b HTTP/1.1\nHost: www.example.com\nAuthorization: Basic {Convert.ToBase64String("ann:p@ss"u8)}\n",
            Assert.Single(server.Requests), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Password_and_token_come_from_a_secret_file_that_is_read_for_each_check()
    {
        await using var server = new FakeHttpServer(FakeHttpServer.Status(200));
        var file = Path.GetTempFileName();
        await File.WriteAllTextAsync(file, "p@ss/&\n");
        var secret = Settings.SecretReferences.Resolve("${secret_file:db.secret}", _ => file);
        var settings = new HealthSettings(Http: $"http://ann:{secret}@{server.Endpoint}/?token={secret}", Host: "h");

        Assert.Null(await CheckAsync(settings));
        File.Delete(file);

        Assert.StartsWith($"cannot read secret file {file}", await CheckAsync(settings), StringComparison.Ordinal);
        Assert.StartsWith(
            $"GET /?token=p%40ss%2F%26 HTTP/1.1\nHost: h\nAuthorization: Basic {Convert.ToBase64String("ann:p@ss/&"u8)}\n",
            Assert.Single(server.Requests), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Tcp_check_passes_only_while_the_port_is_open()
    {
        HealthSettings settings;
        await using (var server = new FakeHttpServer(null))
        {
            settings = new(Tcp: server.Endpoint);
            Assert.Null(await CheckAsync(settings));
        }

        Assert.Equal("connection refused", await CheckAsync(settings));
    }

    [Fact]
    public async Task Https_verifies_the_certificate_unless_that_is_switched_off()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = new CertificateRequest("CN=www.example.com", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
        await using var server = new FakeHttpServer(FakeHttpServer.Status(200), certificate);
        var settings = new HealthSettings(Https: $"https://{server.Endpoint}/", Host: "www.example.com");
        var caFile = Path.GetTempFileName();
        try
        {
            Assert.Equal($"ca_file {caFile} contains no PEM certificate", await CheckAsync(settings with { CaFile = caFile }));
            await File.WriteAllTextAsync(caFile, certificate.ExportCertificatePem());

            Assert.Equal("the certificate is not trusted; set ca_file, or verify: false", await CheckAsync(settings));
            Assert.Equal(
                "the certificate is not valid for 127.0.0.1; set host to a name in the certificate",
                await CheckAsync(settings with { CaFile = caFile, Host = null }));
            Assert.Null(await CheckAsync(settings with { CaFile = caFile }));
            Assert.Null(await CheckAsync(settings with { ConfiguredVerify = false, Host = null }));
        }
        finally
        {
            File.Delete(caFile);
        }
    }

    private async Task<string?> CheckAsync(HealthSettings settings)
    {
        var monitor = new HealthMonitor(ResourceFactory.CreateNetworkCheck(settings, _time), settings, _time, Assert.Fail);
        return (await monitor.CheckOnceAsync(CancellationToken.None).WaitAsync(WaitTimeout))?.Result;
    }
}
