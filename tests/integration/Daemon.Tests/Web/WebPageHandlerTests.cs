using System.Collections.Concurrent;
using System.Net;
using System.Text.Json;
using Membership.Daemon.History;
using Membership.Daemon.Tests.Telemetry;
using Membership.Daemon.Views;
using Membership.Daemon.Web;
using Membership.Daemon.WhatIf;
using Membership.Namespaces;
using Membership.V1;
using Membership.Web;
using Microsoft.Extensions.Logging.Abstractions;

namespace Membership.Daemon.Tests.Web;

/// <summary>
/// Tests the web page over a real socket: who may read it, and that a stale snapshot never appears live. Rendering is tested in
/// tests/system/EndToEnd/Browser.
/// </summary>
public sealed class WebPageHandlerTests : IAsyncLifetime, IDisposable
{
    private readonly CancellationTokenSource _shutdown = new();
    private readonly ConcurrentQueue<long> _stalledQueryTimesMs = new();
    private TelemetryTestNode _node = null!;   // set before each test
    private GetStatusResponse _status = new()
    {
        Cluster = "shop",
        NodeName = "n1",
        RingState = "operational",
        Quorate = true,
        State = ClusterState.Healthy,
        Problems =
        {
            new Problem
            {
                Id = "resource-down:db",
                About = "db",
                Text = "db runs nowhere: it said password=hunter2.",
                Level = ProblemLevel.Critical,
            },
            new Problem { Id = "disk-low:n1", Text = "The disk of n1 is almost full." },
        },
    };

    public async Task InitializeAsync()
    {
        _node = await TelemetryTestNode.StartAsync();
        InstallPageHandler(showsReasons: true);
    }

    public async Task DisposeAsync()
    {
        await _shutdown.CancelAsync();
        await _node.DisposeAsync();
    }

    public void Dispose() => _shutdown.Dispose();

    [Theory]
    [InlineData("127.0.0.1", HttpStatusCode.OK)]
    [InlineData("localhost", HttpStatusCode.OK)]
    [InlineData("n1", HttpStatusCode.OK)]
    [InlineData("evil.example", HttpStatusCode.MisdirectedRequest)]
    public async Task Unknown_host_name_is_rejected_to_prevent_DNS_rebinding(string host, HttpStatusCode expected)
    {
        foreach (var path in new[] { "", "live", "whatif?power=1" })
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, path) { Headers = { Host = host } };
            using var response = await _node.HttpPageClient.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);

            Assert.Equal(expected, response.StatusCode);
        }
    }

    [Fact]
    public async Task Page_allows_only_its_own_script_and_never_renders_text_as_html()
    {
        using var response = await _node.HttpPageClient.GetAsync(new Uri("", UriKind.Relative));
        var (page, script) = (await response.Content.ReadAsStringAsync(), (await _node.GetAsync("page.js")).Text);

        Assert.Contains(
            "default-src 'none'; script-src 'self'", Assert.Single(response.Headers.GetValues("Content-Security-Policy")),
            StringComparison.Ordinal);
        Assert.DoesNotContain("<style", page, StringComparison.Ordinal);
        Assert.DoesNotMatch("innerHTML|outerHTML|insertAdjacentHTML|document\\.write|eval\\(", script);
    }

    [Fact]
    public async Task Behind_a_reverse_proxy_events_are_not_buffered_and_no_path_leaves_the_prefix()
    {
        using var live = await _node.HttpPageClient.GetAsync(new Uri("live", UriKind.Relative), HttpCompletionOption.ResponseHeadersRead);

        Assert.Equal("no", Assert.Single(live.Headers.GetValues("X-Accel-Buffering")));
        Assert.DoesNotMatch("(href|src)=\"/", (await _node.GetAsync("")).Text);
        Assert.DoesNotMatch("(get|fetch)\\(['\"`]/", (await _node.GetAsync("page.js")).Text);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Snapshot_is_sent_only_on_change_and_heartbeats_only_while_the_ring_thread_responds()
    {
        using var live = await _node.HttpPageClient.GetStreamAsync(new Uri("live", UriKind.Relative))
            .ContinueWith(static stream => new StreamReader(stream.Result), TaskScheduler.Default);
        Assert.Equal("shop", (await ExpectEventAsync(live, "picture")).GetProperty("cluster").GetString());
        await ExpectEventAsync(live, "beat");
        await ExpectEventAsync(live, "beat");   // no second snapshot is sent in between

        _status = new GetStatusResponse(_status) { Cluster = "other" };
        var changed = await ReadEventAsync(live);
        while (changed.Kind == "beat") changed = await ReadEventAsync(live);   // Heartbeats may already be in flight.
        Assert.Equal(("picture", "other"), (changed.Kind, changed.Data.GetProperty("cluster").GetString()));

        _status = new GetStatusResponse(_status) { RingState = "stalled" };
        // The change causes one query. Each further query is made because a heartbeat is due.
        await Eventually.HoldsAsync("two queries during the stall", () => _stalledQueryTimesMs.Count >= 2);
        var resumedAtMs = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        _status = new GetStatusResponse(_status) { RingState = "operational" };
        long beatAtMs;
        while ((beatAtMs = (await ExpectEventAsync(live, "beat")).GetProperty("now").GetInt64()) < resumedAtMs)
            Assert.True(beatAtMs < _stalledQueryTimesMs.First(), "a heartbeat was sent during the stall");
    }

    [Fact]
    public async Task Page_without_reasons_hides_the_error_output_of_resources()
    {
        InstallPageHandler(showsReasons: false);
        using var live = new StreamReader(await _node.HttpPageClient.GetStreamAsync(new Uri("live", UriKind.Relative)));

        var problems = (await ExpectEventAsync(live, "picture"))
            .GetProperty("problems")
            .EnumerateArray()
            .Select(static problem => problem.GetProperty("text").GetString());

        Assert.Equal(["db is not running.", "The disk of n1 is almost full."], problems);
    }

    [Fact]
    public async Task Page_connections_above_the_limit_are_rejected_while_livez_still_responds()
    {
        List<HttpResponseMessage> open = [];
        try
        {
            for (var reader = 0; reader <= PageRoutes.LiveStreamsMax; reader++)
                open.Add(await _node.HttpPageClient.GetAsync(new Uri("live", UriKind.Relative), HttpCompletionOption.ResponseHeadersRead));

            Assert.Equal(
                [HttpStatusCode.ServiceUnavailable],
                open.Select(static response => response.StatusCode).Where(static status => status != HttpStatusCode.OK));
            Assert.Equal(HttpStatusCode.OK, (await _node.GetAsync("livez")).Status);
        }
        finally
        {
            open.ForEach(static response => response.Dispose());
        }
    }

    [Fact]
    public async Task Viewer_that_polls_holds_no_connection()
    {
        using var response = await _node.HttpPageClient.GetAsync(new Uri("live?seen=", UriKind.Relative));

        Assert.True(response.Headers.ConnectionClose);
        Assert.Matches("^event: picture\n.*\n\nevent: beat\n.*\n\n$", await response.Content.ReadAsStringAsync());
    }

    [Fact]
    public async Task What_if_queries_are_answered_and_the_page_is_read_only()
    {
        var (status, body) = await _node.GetAsync("whatif?power=1");
        using var posted = await _node.HttpPageClient.PostAsync(new Uri("whatif?power=1", UriKind.Relative), null);

        Assert.Equal(HttpStatusCode.OK, status);
        Assert.False(JsonDocument.Parse(body).RootElement.GetProperty("quorate").GetBoolean());
        Assert.Equal(HttpStatusCode.MethodNotAllowed, posted.StatusCode);
        Assert.Equal(HttpStatusCode.NotFound, (await _node.GetAsync("whatif?power=9")).Status);
        Assert.Equal(HttpStatusCode.BadRequest, (await _node.GetAsync("whatif?explode=1")).Status);
    }

    private void InstallPageHandler(bool showsReasons)
    {
        var current = _node.Identity.Configuration;
        var context = new DaemonContext(
            _node.Host, _node.Identity, new QuorumHistory(_node.Views), new QuorumProtoMapper(current, new ViewProtoMapper(current)),
            _node.Counters, _node.GetFilePath("state"), NullLogger.Instance);
        var json = new WebPageJsonSerializer(showsReasons);
        var file = new HistoryFile(_node.GetFilePath("state"), static () => { });
        var recorder = new HistoryRecorder(context.LocalNodeId, current, file, TimeProvider.System);
        var history = new HistoryModule(recorder, file, static _ => throw new NotSupportedException());
        var source = new PageSnapshotSource(context, QueryStatusAsync, _node.Resources, json, () => _status.GetHashCode());
        _node.WebPage =
            new WebPageHandler(source, new WhatIfApi(context, _node.Resources), history, json, current, _shutdown.Token).TryHandleAsync;
    }

    private Task<GetStatusResponse> QueryStatusAsync(CancellationToken cancellationToken)
    {
        var status = _status;
        if (status.RingState == "stalled") _stalledQueryTimesMs.Enqueue(DateTimeOffset.UtcNow.ToUnixTimeMilliseconds());
        return Task.FromResult(status);
    }

    private static async Task<JsonElement> ExpectEventAsync(StreamReader live, string kind)
    {
        var (found, data) = await ReadEventAsync(live).WaitAsync(TimeSpan.FromSeconds(20));
        Assert.Equal(kind, found);
        return data;
    }

    private static async Task<(string Kind, JsonElement Data)> ReadEventAsync(StreamReader live)
    {
        var lines = new[] { await live.ReadLineAsync(), await live.ReadLineAsync(), await live.ReadLineAsync() };
        // Not null: the stream stays open.
        return (lines[0]!["event: ".Length..], JsonDocument.Parse(lines[1]!["data: ".Length..]).RootElement);
    }
}
