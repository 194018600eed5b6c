using System.Net;
using System.Text;
using Membership.Daemon.Infrastructure;

namespace Membership.Daemon.Tests.Telemetry;

/// <summary>Tests the HTTP endpoints for metrics and health over a real socket.</summary>
public sealed class TelemetryEndpointTests
{
    [Fact]
    public async Task Node_without_quorum_is_live_and_ready_unless_readyz_requires_quorum()
    {
        await using var node = await TelemetryTestNode.StartAsync(nodes: 3);

        Assert.Equal(HttpStatusCode.OK, (await node.GetAsync("livez")).Status);
        Assert.Equal(HttpStatusCode.OK, (await node.GetAsync("readyz")).Status);
        var (status, text) = await node.GetAsync("readyz?quorum=required");
        Assert.Equal(HttpStatusCode.ServiceUnavailable, status);
        Assert.StartsWith("failed: not quorate: ", text, StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.BadRequest, (await node.GetAsync("readyz?quorum=maybe")).Status);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Frozen_ring_thread_fails_livez_while_metrics_serve_the_last_known_values()
    {
        await using var node = await TelemetryTestNode.StartAsync(queryTime: TimeProvider.System);
        await node.GetAsync("metrics");
        await node.Host.Freeze(TimeSpan.FromSeconds(4), CancellationToken.None);

        var live = await node.GetAsync("livez");
        var ready = await node.GetAsync("readyz");
        var (status, metrics) = await node.GetAsync("metrics");

        Assert.Equal(HttpStatusCode.ServiceUnavailable, live.Status);
        Assert.Contains("ring thread did not respond", live.Text, StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.ServiceUnavailable, ready.Status);
        Assert.Equal(HttpStatusCode.OK, status);
        Assert.Contains("\nmembership_ring_answering 0\n", metrics, StringComparison.Ordinal);
        Assert.Contains("\nmembership_members{state=\"member\"} 1\n", metrics, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Healthz_lists_the_individual_checks_only_in_verbose_mode()
    {
        await using var node = await TelemetryTestNode.StartAsync(
            "quorum: { witness: { address: \"127.0.0.9:5403\", algorithm: ffsplit, ca_file: a, certificate_file: b, key_file: c } }\n",
            nodes: 2);

        var (status, verbose) = await node.GetAsync("healthz?verbose");

        Assert.Equal(HttpStatusCode.ServiceUnavailable, status);
        var names = verbose.Split('\n', StringSplitOptions.RemoveEmptyEntries).SkipLast(1).Select(line => line.Split(' ', ':')[1]);
        Assert.Equal(["ring", "quorum", "witness", "links", "disk", "clock_stall", "keys_expiring", "clients_slow", "services"], names);
        Assert.Contains("[-] links: n2 has not joined the cluster yet.", verbose, StringComparison.Ordinal);
        Assert.Contains("[-] witness: The witness 127.0.0.9:5403 needs attention.", verbose, StringComparison.Ordinal);
        Assert.Contains("[+] ring: ", verbose, StringComparison.Ordinal);
        Assert.Equal("unhealthy\n", (await node.GetAsync("healthz")).Text);
    }

    [Theory]
    [InlineData("GET", "/", HttpStatusCode.NotFound)]
    [InlineData("GET", "/metrics/", HttpStatusCode.NotFound)]
    [InlineData("GET", "/../etc/passwd", HttpStatusCode.NotFound)]
    [InlineData("POST", "/metrics", HttpStatusCode.MethodNotAllowed)]
    [InlineData("DELETE", "/livez", HttpStatusCode.MethodNotAllowed)]
    [InlineData("HEAD", "/metrics", HttpStatusCode.OK)]
    public async Task Unknown_paths_and_methods_other_than_get_and_head_are_rejected(string method, string path, HttpStatusCode expected)
    {
        await using var node = await TelemetryTestNode.StartAsync();
        using var request = new HttpRequestMessage(new HttpMethod(method), new Uri(path, UriKind.Relative));

        using var response = await node.HttpPageClient.SendAsync(request);

        Assert.Equal(expected, response.StatusCode);
        Assert.Equal("nosniff", Assert.Single(response.Headers.GetValues("X-Content-Type-Options")));
    }

    [Theory]
    [InlineData("GET /{0} HTTP/1.1\r\nHost: x\r\n\r\n", 3000, "414")]
    [InlineData("GET /metrics HTTP/1.1\r\nHost: x\r\nX: {0}\r\n\r\n", 9000, "431")]
    [InlineData("POST /metrics HTTP/1.1\r\nHost: x\r\nContent-Length: {0}\r\n\r\n", 18, "405")]
    [InlineData("\u0000\u0001{0}\r\n\r\n", 10, "400")]
    public async Task Oversized_or_malformed_request_is_rejected_and_the_server_keeps_running(string template, int length, string status)
    {
        await using var node = await TelemetryTestNode.StartAsync();
        using var socket = new System.Net.Sockets.TcpClient();
        await socket.ConnectAsync(IPAddress.Loopback, node.HttpPageClient.BaseAddress!.Port);   // set by StartAsync

        await socket.GetStream().WriteAsync(
            Encoding.ASCII.GetBytes(string.Format(System.Globalization.CultureInfo.InvariantCulture, template, new string('1', length))));
        var response = new byte[12];
        await socket.GetStream().ReadExactlyAsync(response).AsTask().WaitAsync(TimeSpan.FromSeconds(30));

        Assert.Equal("HTTP/1.1 " + status, Encoding.ASCII.GetString(response));
        Assert.Equal(HttpStatusCode.OK, (await node.GetAsync("livez")).Status);
    }

    [Fact]
    public async Task Address_in_use_fails_startup_with_a_hint_to_choose_another()
    {
        await using var node = await TelemetryTestNode.StartAsync();
        var addressInUse = new IPEndPoint(IPAddress.Loopback, node.HttpPageClient.BaseAddress!.Port);   // set by StartAsync

        var refused = await Assert.ThrowsAsync<DaemonStartException>(() => Daemon.Telemetry.DaemonTelemetry.StartAsync(
            node.Identity, node.Source, node.Host.Clock, addressInUse,
            Microsoft.Extensions.Logging.Abstractions.NullLoggerFactory.Instance));

        Assert.Equal(ExitCode.InputOutput, refused.ExitCode);
        Assert.Contains("--page HOST:PORT", refused.Message, StringComparison.Ordinal);
    }
}
