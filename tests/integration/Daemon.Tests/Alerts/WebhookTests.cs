using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Membership.Configuration;
using Membership.Daemon.Alerts;
using Membership.Daemon.Alerts.Formats;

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
        var lines = await RespondAsync($"{status} T0KEN\r\nLocation: /other");

        Assert.Equal(error, (await sending).Error);
        Assert.Equal("POST /hook/T0KEN HTTP/1.1", lines[0]);
        Assert.Contains("X-Key: key T0KEN", lines);
        Assert.Contains($"Authorization: Basic {Convert.ToBase64String("me:p@ss"u8)}", lines);
    }

    [Fact]
    public async Task Server_that_never_answers_times_out() =>
        Assert.Equal("the server did not respond within 1s", (await SendAsync(TimeSpan.FromSeconds(1))).Error);

    [Fact]
    public async Task Missing_secret_file_is_named()
    {
        File.Delete(_secretFile);

        Assert.Contains(_secretFile, (await SendAsync(TimeSpan.FromSeconds(30))).Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("Retry-After: 120")]
    [InlineData("Date: Mon, 01 Jan 2001 00:00:00 GMT\r\nRetry-After: Mon, 01 Jan 2001 00:02:00 GMT")]
    public async Task Result_has_the_pause_that_the_server_asks_for(string headers)
    {
        var sending = SendAsync(TimeSpan.FromSeconds(30));
        await RespondAsync($"429 Too Many Requests\r\n{headers}");

        Assert.Equal(TimeSpan.FromMinutes(2), (await sending).RetryAfter);
    }

    [Theory]
    [InlineData(true, null)]
    [InlineData(false, "the TLS handshake failed")]
    public async Task Server_is_checked_against_the_ca_file(bool isItsAuthority, string? error)
    {
        using X509Certificate2 own = CreateCertificate(), other = CreateCertificate();
        await File.WriteAllTextAsync(_secretFile, (isItsAuthority ? own : other).ExportCertificatePem(), _limit.Token);

        var sending = SendAsync(CreateSecureTarget(), TimeSpan.FromSeconds(30));
        var refusal = await Record.ExceptionAsync(() => RespondAsync("204 No Content", own));

        Assert.Equal(error, (await sending).Error?.Split(':')[0]);
        Assert.Equal(isItsAuthority, refusal is null);
    }

    [Fact]
    public async Task Ca_file_without_a_certificate_is_named() => Assert.Equal(
        $"ca_file {_secretFile} contains no PEM certificate", (await SendAsync(CreateSecureTarget(), TimeSpan.FromSeconds(30))).Error);

    [Theory]
    [InlineData("https://prod-1.westeurope.logic.azure.com/workflows/1/triggers/manual/paths/invoke", "format: teams")]
    [InlineData("https://events.eu.pagerduty.com/v2/enqueue", "format: pagerduty")]
    [InlineData("http://monitor.example:9093/api/v2/alerts", "format: alertmanager")]
    [InlineData("https://hooks.example/services/1", @"\A\z")]
    public void Url_of_a_known_service_suggests_its_format(string url, string hint) =>
        Assert.Matches(hint, WebhookClient.SuggestFormat(new Uri(url)));

    public void Dispose()
    {
        _server.Dispose();
        _limit.Dispose();
        File.Delete(_secretFile);
    }

    private static X509Certificate2 CreateCertificate()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var (request, names) = (new CertificateRequest("CN=receiver", key, HashAlgorithmName.SHA256), new SubjectAlternativeNameBuilder());
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        return request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
    }

    private AlertTarget.Webhook CreateSecureTarget() =>
        new($"https://{_server.LocalEndpoint}/", new Dictionary<string, string>()) { CaFile = _secretFile };

    /// <summary>Answers one request, and returns its lines.</summary>
    private async Task<List<string>> RespondAsync(string statusAndHeaders, X509Certificate2? certificate = null)
    {
        using var connection = await _server.AcceptTcpClientAsync(_limit.Token);
        await using Stream stream = certificate is null ? connection.GetStream() : new SslStream(connection.GetStream());
        if (stream is SslStream secure)
            await secure.AuthenticateAsServerAsync(new SslServerAuthenticationOptions { ServerCertificate = certificate }, _limit.Token);
        using var reader = new StreamReader(stream);
        List<string> lines = [];
        while (lines is not [.., ['{', ..]]) lines.Add(await reader.ReadLineAsync(_limit.Token) ?? throw new EndOfStreamException());
        await stream.WriteAsync(Encoding.ASCII.GetBytes($"HTTP/1.1 {statusAndHeaders}\r\nContent-Length: 0\r\n\r\n"), _limit.Token);
        return lines;
    }

    private Task<DeliveryResult> SendAsync(TimeSpan timeout)
    {
        var secret = $"${{secret_file:{Uri.EscapeDataString(_secretFile)}}}";
        var target = new AlertTarget.Webhook(
            $"http://me:p%40ss@{_server.LocalEndpoint}/hook/{secret}", new Dictionary<string, string> { ["X-Key"] = $"key {secret}" });
        return SendAsync(target, timeout);
    }

    private Task<DeliveryResult> SendAsync(AlertTarget target, TimeSpan timeout)
    {
        var keeper = new KeeperAlertClient("", static () => Assert.Fail("a webhook needs no keeper"), TimeProvider.System);
        return new AlertTransport(keeper, TimeProvider.System)
            .SendAsync(AlertCluster.Ops with { Target = target, Timeout = timeout }, new AlertMessage("web", "n1", true, []), _limit.Token);
    }
}
