using System.Net;
using System.Text;
using Membership.Configuration;
using Membership.Daemon.Configuration;
using Membership.Grpc.Server;
using Membership.Web;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Telemetry;

/// <summary>
/// The daemon's read-only HTTP endpoint. Serves /metrics, /livez, /readyz and /healthz, which expose no names from application data, plus
/// the paths that a fallback handler serves.
/// </summary>
/// <remarks>
/// There is no authentication, so anyone who can reach the address can read it. Bind it to loopback or a management network.
/// </remarks>
internal sealed class TelemetryHttpServer : IAsyncDisposable
{
    private static readonly TimeSpan KeepAliveTimeout = TimeSpan.FromSeconds(75);   // Longer than the usual scrape interval.

    private readonly WebApplication _app;
    private readonly HostHeaderAllowList _hostAllowList;
    private readonly bool _showsReasons;
    private readonly Func<HttpContext, Task<bool>>? _fallback;

    private TelemetryHttpServer(
        WebApplication app, IPEndPoint address, CurrentConfiguration current, Func<HttpContext, Task<bool>>? fallback)
    {
        _fallback = fallback;
        _app = app;
        _hostAllowList = HostHeaderAllowList.Create(current);
        _showsReasons = current.Value.Api.PageDetailLevel == PageDetailLevel.Reasons;
        Address = new Uri($"http://{address}/");
    }

    /// <summary>The base URL of the HTTP endpoint.</summary>
    public Uri Address { get; }

    /// <summary>Starts the HTTP server on the given address.</summary>
    /// <exception cref="IOException">The address is in use or is not assigned to this host.</exception>
    public static async Task<TelemetryHttpServer> StartAsync(
        IPEndPoint address,
        TelemetrySource source,
        CurrentConfiguration current,
        ILoggerFactory loggers,
        Func<HttpContext, Task<bool>>? fallback = null)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Services.AddSingleton(loggers);
        builder.Services.AddLogging();
        builder.Services.AddSingleton<IHostLifetime, NoOpHostLifetime>();
        builder.WebHost.UseKestrel(kestrel => ConfigureKestrel(kestrel, address));
        builder.Services.Configure<SocketTransportOptions>(static transport => transport.CreateBoundListenSocket = GrpcListeners.BindTcp);
        var app = builder.Build();
        try
        {
            var server = new TelemetryHttpServer(app, address, current, fallback);
            app.Run(context => server.HandleRequestAsync(context, source));
            await app.StartAsync();
            return server;
        }
        catch
        {
            await app.DisposeAsync();
            throw;
        }
    }

    public async ValueTask DisposeAsync()
    {
        using var now = new CancellationTokenSource();
        await now.CancelAsync();
        await _app.StopAsync(now.Token);
        await _app.DisposeAsync();
    }

    private static void ConfigureKestrel(KestrelServerOptions kestrel, IPEndPoint address)
    {
        kestrel.AddServerHeader = false;
        kestrel.Limits.MaxConcurrentConnections = HttpRequestLimits.ConnectionsMax;
        kestrel.Limits.MaxConcurrentUpgradedConnections = 0;
        kestrel.Limits.MaxRequestBodySize = 0;
        kestrel.Limits.MaxRequestLineSize = HttpRequestLimits.RequestLineBytesMax;
        kestrel.Limits.MaxRequestHeadersTotalSize = HttpRequestLimits.HeaderBytesMax;
        kestrel.Limits.MaxRequestHeaderCount = HttpRequestLimits.HeadersMax;
        kestrel.Limits.RequestHeadersTimeout = HttpRequestLimits.HeadersTimeout;
        kestrel.Limits.KeepAliveTimeout = KeepAliveTimeout;
        kestrel.Listen(address, static listen => listen.Protocols = HttpProtocols.Http1);
    }

    private async Task HandleRequestAsync(HttpContext context, TelemetrySource source)
    {
        var path = context.Request.Path.Value;
        if (path is not ("/metrics" or "/livez" or "/readyz" or "/healthz"))
        {
            if (_fallback is null || !await _fallback(context))
                await WriteAsync(
                    context, StatusCodes.Status404NotFound, "not found; the available paths are /metrics, /livez, /readyz and /healthz\n");
            return;
        }
        if (!HttpMethods.IsGet(context.Request.Method) && !HttpMethods.IsHead(context.Request.Method))
        {
            context.Response.Headers.Allow = "GET, HEAD";
            await WriteAsync(context, StatusCodes.Status405MethodNotAllowed, "this endpoint is read-only; use GET or HEAD\n");
            return;
        }
        var snapshot = await source.TakeSnapshotAsync(context.RequestAborted);
        await (path switch
        {
            "/metrics" => snapshot is null
                ? WriteAsync(context, StatusCodes.Status503ServiceUnavailable, "the ring thread has not responded yet\n")
                : WriteAsync(context, StatusCodes.Status200OK, PrometheusText.Write(MetricTable.All, snapshot), PrometheusText.ContentType),
            "/livez" => WriteAsync(context, HealthChecks.CheckLiveness(snapshot)),
            "/readyz" => HandleReadinessAsync(context, snapshot),
            _ => HandleHealthAsync(context, snapshot),
        });
    }

    private static Task HandleReadinessAsync(HttpContext context, TelemetrySnapshot? snapshot) =>
        context.Request.Query["quorum"].ToString() switch
        {
            "" => WriteAsync(context, HealthChecks.CheckReadiness(snapshot, requiresQuorum: false)),
            "required" => WriteAsync(context, HealthChecks.CheckReadiness(snapshot, requiresQuorum: true)),
            _ => WriteAsync(context, StatusCodes.Status400BadRequest, "the only valid value of the quorum parameter is \"required\"\n"),
        };

    // Health probes send arbitrary Host headers, so the header never affects the status code. For a host name that is not allowed, the
    // details are omitted.
    private async Task HandleHealthAsync(HttpContext context, TelemetrySnapshot? snapshot)
    {
        var checks = HealthChecks.EvaluateAll(snapshot, _showsReasons);
        var isHealthy = checks.All(static check => check.IsHealthy);
        var text = new StringBuilder();
        if (context.Request.Query.ContainsKey("verbose"))
        {
            var isAllowed = await _hostAllowList.AllowsAsync(context.Request.Host.Host, context.RequestAborted);
            foreach (var check in checks)
            {
                var detail = isAllowed ? check.Detail
                    : check.IsHealthy ? "ok" : "failed (no details under this host name; see api.page_hosts)";
                text.Append($"[{(check.IsHealthy ? '+' : '-')}] {check.Name}: {detail}\n");
            }
        }

        text.Append(isHealthy ? "healthy\n" : "unhealthy\n");
        await WriteAsync(context, isHealthy ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable, text.ToString());
    }

    private static Task WriteAsync(HttpContext context, HealthCheckOutcome check) => WriteAsync(
        context, check.IsHealthy ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable,
        $"{(check.IsHealthy ? "ok" : "failed")}: {check.Detail}\n");

    private static async Task WriteAsync(HttpContext context, int status, string text, string type = "text/plain; charset=utf-8")
    {
        var bytes = Encoding.UTF8.GetBytes(text);
        context.Response.StatusCode = status;
        context.Response.ContentType = type;
        context.Response.ContentLength = bytes.Length;
        context.Response.Headers.CacheControl = "no-store";
        context.Response.Headers.XContentTypeOptions = "nosniff";
        if (!HttpMethods.IsHead(context.Request.Method)) await context.Response.Body.WriteAsync(bytes, context.RequestAborted);
    }

    /// <summary>A host lifetime that does nothing, so that the daemon handles process signals instead of ASP.NET Core.</summary>
    private sealed class NoOpHostLifetime : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
