using System.Globalization;
using Grpc.Core;
using Membership.Daemon.Configuration;
using Membership.Daemon.History;
using Membership.Daemon.Ring;
using Membership.Daemon.Telemetry;
using Membership.Daemon.WhatIf;
using Membership.V1;
using Membership.Web;
using Microsoft.AspNetCore.Http;

namespace Membership.Daemon.Web;

/// <summary>
/// Serves the read-only web page at <c>/</c> of <c>api.page</c>. The page shows the live cluster state, marks that state when it is stale,
/// and runs what-if simulations.
/// </summary>
/// <param name="source">Provides the current cluster snapshot.</param>
/// <param name="whatIf">Runs what-if simulations.</param>
/// <param name="history">Provides the event history.</param>
/// <param name="json">Serializes simulation results and the event history.</param>
/// <param name="current">The active configuration. Its node names are accepted as host names in requests.</param>
/// <param name="stoppingToken">Cancelled when the daemon stops.</param>
internal sealed class WebPageHandler(
    PageSnapshotSource source,
    WhatIfApi whatIf,
    HistoryModule history,
    WebPageJsonSerializer json,
    CurrentConfiguration current,
    CancellationToken stoppingToken)
{
    /// <summary>The maximum number of concurrent live streams. The limit leaves server connections free for other requests.</summary>
    public const int LiveStreamsMax = 16;

    /// <summary>The minimum interval between two snapshots on a live stream.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);

    private const string UnknownHostMessage =
        "this page is not served under this host name: use its IP address, or add the name to api.page_hosts\n";

    private readonly HostHeaderAllowList _hostAllowList = HostHeaderAllowList.Create(current);
    private int _liveStreamCount;

    /// <summary>Handles one HTTP request. Returns false if the path does not belong to the page.</summary>
    public async Task<bool> TryHandleAsync(HttpContext context)
    {
        var path = context.Request.Path.Value ?? "";
        var file = WebPageFiles.Find(path);
        if (file is null && path is not ("/live" or "/whatif" or "/history")) return false;
        context.Response.Headers.ContentSecurityPolicy = WebPageFiles.ContentSecurityPolicy;
        context.Response.Headers["Referrer-Policy"] = "no-referrer";
        if (!await _hostAllowList.AllowsAsync(context.Request.Host.Host, context.RequestAborted))
            await WriteResponseAsync(context, StatusCodes.Status421MisdirectedRequest, UnknownHostMessage);
        else if (!HttpMethods.IsGet(context.Request.Method))
            await WriteResponseAsync(context, StatusCodes.Status405MethodNotAllowed, "this page is read-only\n");
        else if (path == "/live") await StreamSnapshotsAsync(context);
        else if (path == "/whatif") await HandleWhatIfAsync(context);
        else if (path == "/history")
            await WriteResponseAsync(
                context, StatusCodes.Status200OK,
                json.SerializeHistory(
                    await Task.Run(
                        () => history.ReadEvents(new GetHistoryRequest { Last = WebPageFiles.HistoryEventsMax }), context.RequestAborted)),
                "application/json; charset=utf-8");
        else if (file is var (text, type)) await WriteResponseAsync(context, StatusCodes.Status200OK, text, type);
        return true;
    }

    /// <summary>
    /// Streams a snapshot after each change, and a heartbeat every second while the ring thread responds. When the heartbeats stop, the
    /// page marks its state as stale.
    /// </summary>
    private async Task StreamSnapshotsAsync(HttpContext context)
    {
        try
        {
            if (Interlocked.Increment(ref _liveStreamCount) > LiveStreamsMax)
            {
                await WriteResponseAsync(
                    context, StatusCodes.Status503ServiceUnavailable,
                    string.Create(CultureInfo.InvariantCulture, $"too many open pages: the limit is {LiveStreamsMax}\n"));
                return;
            }

            context.Response.ContentType = "text/event-stream";
            context.Response.Headers.CacheControl = "no-store";
            context.Response.Headers["X-Accel-Buffering"] = "no";   // otherwise nginx holds the events back until its buffer is full
            using var streamCancellation = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, stoppingToken);
            var (lastSent, lastChangeCount) = ("", -1);
            for (var iteration = 0; ; iteration++)
            {
                if (iteration % 2 == 0 || source.ChangeCount != lastChangeCount)
                {
                    lastChangeCount = source.ChangeCount;
                    var snapshot = await source.GetSnapshotAsync();
                    if (snapshot.IsAlive && snapshot.StateJson != lastSent)
                        await SendEventAsync(context, "picture", lastSent = snapshot.StateJson, streamCancellation.Token);
                    if (snapshot.IsAlive && iteration % 2 == 0)
                        await SendEventAsync(context, "beat", snapshot.DurationsJson, streamCancellation.Token);
                }

                await Task.Delay(PollInterval, TimeProvider.System, streamCancellation.Token);
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException or IOException)
        {
            // The page was closed or the daemon is stopping. The browser detects the end of the stream.
        }
        finally
        {
            Interlocked.Decrement(ref _liveStreamCount);
        }
    }

    private static async Task SendEventAsync(HttpContext context, string kind, string data, CancellationToken cancellationToken)
    {
        await context.Response.WriteAsync($"event: {kind}\ndata: {data}\n\n", cancellationToken);
        await context.Response.Body.FlushAsync(cancellationToken);
    }

    private async Task HandleWhatIfAsync(HttpContext context)
    {
        var request = WhatIfQueryParser.Parse(
            context.Request.Query.SelectMany(static pair => pair.Value, static (pair, value) => (pair.Key, value ?? "")));
        try
        {
            await WriteResponseAsync(
                context, StatusCodes.Status200OK, json.SerializeSimulation(await whatIf.SimulateAsync(request, context.RequestAborted)),
                "application/json; charset=utf-8");
        }
        catch (RpcException exception)
        {
            await WriteResponseAsync(
                context, exception.StatusCode == StatusCode.NotFound ? StatusCodes.Status404NotFound : StatusCodes.Status400BadRequest,
                $"{exception.Status.Detail}\n");
        }
    }

    private static async Task WriteResponseAsync(HttpContext context, int status, string text, string type = "text/plain; charset=utf-8")
    {
        context.Response.StatusCode = status;
        context.Response.ContentType = type;
        context.Response.Headers.CacheControl = "no-store";
        context.Response.Headers.XContentTypeOptions = "nosniff";
        await context.Response.WriteAsync(text, context.RequestAborted);
    }
}
