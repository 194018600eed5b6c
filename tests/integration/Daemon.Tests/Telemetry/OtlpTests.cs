using System.Collections.Concurrent;
using System.Net;
using System.Text;
using Membership.Namespaces;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;

namespace Membership.Daemon.Tests.Telemetry;

/// <summary>
/// Tests that telemetry reaches an OTLP collector over both gRPC and HTTP. The fake collector accepts every request and stores its bytes.
/// </summary>
public sealed class OtlpTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    [Theory]
    [Trait("Depth", "daemons")]
    [InlineData(
        "grpc", "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export",
        "/opentelemetry.proto.collector.trace.v1.TraceService/Export")]
    [InlineData("http", "/v1/metrics", "/v1/traces")]
    public async Task Collector_receives_metrics_and_the_span_of_a_view_change(string protocol, string metricsPath, string tracesPath)
    {
        await using var collector = await FakeOtlpCollector.StartAsync(protocol == "grpc" ? HttpProtocols.Http2 : HttpProtocols.Http1);
        Environment.SetEnvironmentVariable("OTEL_RESOURCE_ATTRIBUTES", "site=north,membership.cluster.name=of the environment");

        await using (var node = await TelemetryTestNode.StartAsync(
            $"telemetry: {{ otlp: \"{collector.Address}\", protocol: {protocol}, interval: 1s }}\n", nodes: 2, timing: "fast"))
        {
            using var stop = new CancellationTokenSource();
            var running = Task.WhenAll(node.Telemetry!.Start(stop.Token));   // set by StartAsync
            var metrics = await collector.WaitForBodyAsync(metricsPath, "membership.view.duration");
            Assert.Contains("membership.ring.token.losses", metrics, StringComparison.Ordinal);
            Assert.Contains("dotnet.gc.collections", metrics, StringComparison.Ordinal);
            Assert.Contains("membership.cluster.name", metrics, StringComparison.Ordinal);
            Assert.Contains("north", metrics, StringComparison.Ordinal);
            Assert.DoesNotContain("of the environment", metrics, StringComparison.Ordinal);
            var views = node.Views.LastRevision;
            // Much longer than a short stall, so the node forms a new ring.
            await node.Host.Freeze(TimeSpan.FromSeconds(1), CancellationToken.None);
            await node.Views.WaitForNewerRevisionAsync(views, CancellationToken.None).AsTask().WaitAsync(WaitTimeout);
            var spans = await collector.WaitForBodyAsync(tracesPath, Daemon.Telemetry.ViewChangeTracer.SpanName);
            Assert.Contains("gather", spans, StringComparison.Ordinal);
            Assert.Contains("OwnStall", spans, StringComparison.Ordinal);
            await stop.CancelAsync();
            await running;
        }
    }

    [Fact]
    public async Task Unreachable_collector_is_logged_and_does_not_affect_the_daemon()
    {
        await using var node = await TelemetryTestNode.StartAsync(
            $"telemetry: {{ otlp: \"http://127.0.0.1:{FreePorts.AllocateEndpoint(IPAddress.Loopback).Port}\", interval: 1s }}\n");
        using var stop = new CancellationTokenSource();

        var running = Task.WhenAll(node.Telemetry!.Start(stop.Token));   // set by StartAsync
        for (var attempt = 0; attempt < 3; attempt++) Assert.Equal(HttpStatusCode.OK, (await node.GetAsync("livez")).Status);

        Assert.Contains(
            "over Grpc; data is lost until the export works again", await node.Log.WaitForFirstLineAsync(6041).WaitAsync(WaitTimeout),
            StringComparison.Ordinal);
        Assert.False(running.IsFaulted);
        await stop.CancelAsync();
        await running.WaitAsync(WaitTimeout);
    }

    /// <summary>A fake OTLP collector that listens on loopback.</summary>
    private sealed class FakeOtlpCollector : IAsyncDisposable
    {
        private readonly WebApplication _app;
        private readonly ConcurrentQueue<(string Path, string Body)> _received = new();

        private FakeOtlpCollector(HttpProtocols protocols)
        {
            var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
            builder.Services.AddLogging();
            var port = FreePorts.AllocateEndpoint(IPAddress.Loopback).Port;
            Address = new Uri($"http://127.0.0.1:{port}");
            builder.WebHost.UseKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, port, listen => listen.Protocols = protocols));
            _app = builder.Build();
            _app.Run(HandleRequestAsync);
        }

        public Uri Address { get; }

        public static async Task<FakeOtlpCollector> StartAsync(HttpProtocols protocols)
        {
            var collector = new FakeOtlpCollector(protocols);
            await collector._app.StartAsync();
            return collector;
        }

        /// <summary>Waits for the first request to the given path whose body contains the text, and returns that body.</summary>
        public async Task<string> WaitForBodyAsync(string path, string text)
        {
            await Eventually.HoldsAsync(
                $"a request to {path} that contains {text}", () => _received.Any(Matches),
                () => $"paths {string.Join(' ', _received.Select(static request => request.Path).Distinct())}");
            return _received.First(Matches).Body;

            bool Matches((string Path, string Body) request) =>
                request.Path == path && request.Body.Contains(text, StringComparison.Ordinal);
        }

        public ValueTask DisposeAsync() => _app.DisposeAsync();

        private async Task HandleRequestAsync(HttpContext context)
        {
            using var body = new MemoryStream();
            await context.Request.Body.CopyToAsync(body);
            _received.Enqueue((context.Request.Path.Value ?? "", Encoding.Latin1.GetString(body.ToArray())));
            if (context.Request.ContentType != "application/grpc") return;
            context.Response.ContentType = "application/grpc";
            await context.Response.Body.WriteAsync(new byte[5]);   // an empty message
            context.Response.AppendTrailer("grpc-status", "0");
        }
    }
}
