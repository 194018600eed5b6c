using System.Net;
using System.Text;
using Membership.Configuration;
using Membership.Web;
using Microsoft.AspNetCore.Http;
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
    private readonly HostHeaderAllowList _hostAllowList;
    private readonly bool _showsReasons;
    private readonly Func<HttpContext, Task<bool>>? _fallback;
    private WebServer? _server;

    private TelemetryHttpServer(IPEndPoint address, CurrentConfiguration current, Func<HttpContext, Task<bool>>? fallback)
    {
        _fallback = fallback;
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
        var endpoint = new TelemetryHttpServer(address, current, fallback);
        endpoint._server = await WebServer.StartAsync(
            new WebListener(address) { ConnectionsMax = HttpRequestLimits.DaemonConnectionsMax, BodyBytesMax = 0 },
            context => endpoint.HandleRequestAsync(context, source), loggers);
        return endpoint;
    }

    public ValueTask DisposeAsync() => _server?.DisposeAsync() ?? ValueTask.CompletedTask;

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

    private static Task WriteAsync(HttpContext context, int status, string text, string type = "text/plain; charset=utf-8")
    {
        context.Response.StatusCode = status;
        context.Response.Headers.CacheControl = "no-store";
        context.Response.Headers.XContentTypeOptions = "nosniff";
        return context.SendAsync(text, type);
    }
}
