using System.Net;
using Membership.V1;
using Microsoft.AspNetCore.Http;

namespace Membership.Web;

/// <summary>Provides what every form of the page shows. A failure is a <see cref="RefusedRequestException"/>.</summary>
/// <remarks>Only the demo reads from several nodes. The other sources ignore the node that a request names.</remarks>
public interface IPageSource
{
    /// <param name="wanted">The node that the user chose.</param>
    /// <param name="previous">The node of the viewer's previous snapshot.</param>
    Task<PageSnapshot> ReadSnapshotAsync(uint? wanted, uint? previous, CancellationToken cancellationToken);

    Task<GetHistoryResponse> ReadHistoryAsync(uint? node, GetHistoryRequest request, CancellationToken cancellationToken);

    Task<GetStateAtResponse> ReadStateAsync(uint? node, GetStateAtRequest request, CancellationToken cancellationToken);

    /// <summary>Returns the outcome of a scenario, and the command that would carry it out from this page or an empty string.</summary>
    Task<(SimulateResponse Outcome, string Command)> SimulateAsync(
        uint? node, IReadOnlyList<(string Name, string Value)> query, CancellationToken cancellationToken);
}

/// <summary>The routes that the read-only page, the login page, <c>mbr page</c> and the demo have in common. Thread-safe.</summary>
/// <param name="stoppingToken">Ends the event streams.</param>
public sealed class PageRoutes(WebPageJsonSerializer json, CancellationToken stoppingToken)
{
    /// <summary>The maximum number of concurrent event streams. The limit leaves connections free for other requests.</summary>
    public const int LiveStreamsMax = 16;

    private const uint EventsPerPage = 60;
    private const string EventStreamType = "text/event-stream";

    private static readonly TimeSpan StreamInterval = TimeSpan.FromMilliseconds(500);

    private int _liveStreamCount;

    /// <summary>Returns whether <see cref="ServeAsync"/> serves the path.</summary>
    public static bool Contains(string path) => path is "/live" or "/whatif" or "/history" or "/state" || WebPageFiles.Contains(path);

    /// <summary>Serves one of the static files, which need no login. Returns false if the request is for something else.</summary>
    public static async Task<bool> TryServeFileAsync(HttpContext context)
    {
        if (context.Request.Method is not ("GET" or "HEAD") || WebPageFiles.Find(context.Request.Path.Value ?? "") is not { } file)
            return false;
        await context.SendAsync(file.Content, file.Type);
        return true;
    }

    public async Task ServeAsync(HttpContext context, IPageSource source)
    {
        var (request, cancellationToken) = (context.Request, context.RequestAborted);
        // The page names the node that it shows, so that the history and the simulations match the diagram.
        var via = request.FindNumber("via");
        switch (request.Method, request.Path.Value)
        {
            case ("GET", "/live") when request.Query.ContainsKey("seen"):
                var snapshot = await source.ReadSnapshotAsync(via, request.FindNumber("from"), cancellationToken);
                await context.SendAsync(FormatEvents(snapshot, request.GetText("seen"), hasHeartbeat: true), EventStreamType);
                break;
            case ("GET", "/live"):
                await StreamAsync(context, source, via);
                break;
            case ("GET", "/history"):
                var history = await source.ReadHistoryAsync(via, ParseHistoryQuery(request), cancellationToken);
                await context.SendJsonAsync(json.SerializeHistory(history));
                break;
            case ("GET", "/state"):
                var state = await source.ReadStateAsync(via, new() { Position = request.GetText("position") }, cancellationToken);
                await context.SendJsonAsync(WebPageJsonSerializer.SerializeState(state));
                break;
            case ("GET", "/whatif"):
                var query = request.ListParameters();
                var (outcome, command) = await source.SimulateAsync(via, query, cancellationToken);
                var effect = command.Length > 0 ? ActionEffect.GetDigest(WhatIfQueryParser.Parse(query), outcome) : "";
                await context.SendJsonAsync(json.SerializeSimulation(outcome, command, effect));
                break;
            default:
                if (!await TryServeFileAsync(context))
                    throw new RefusedRequestException(HttpStatusCode.MethodNotAllowed, "this address is read-only");
                break;
        }
    }

    private static GetHistoryRequest ParseHistoryQuery(HttpRequest request) => new()
    {
        Last = EventsPerPage,
        Before = request.GetText("before"),
        About = request.GetText("about"),
        OnlyFaults = request.FindNumber("faults") == 1,
        FoldCrashLoops = request.FindNumber("fold") == 1,
    };

    /// <summary>Returns the state unless the viewer has it, and a heartbeat. Without those, the page marks its state as stale.</summary>
    private static string FormatEvents(PageSnapshot snapshot, string seenDigest, bool hasHeartbeat) =>
        PageSnapshot.IsStalled(snapshot.Status)
            ? ""
            : (snapshot.Digest == seenDigest ? "" : $"event: picture\ndata: {snapshot.Json}\n\n")
                + (hasHeartbeat ? $"event: beat\ndata: {WebPageJsonSerializer.SerializeHeartbeat(snapshot)}\n\n" : "");

    /// <summary>Serves other programs. The page itself polls, because a browser opens only six HTTP/1 connections to one server.</summary>
    private async Task StreamAsync(HttpContext context, IPageSource source, uint? wanted)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, stoppingToken);
        try
        {
            if (Interlocked.Increment(ref _liveStreamCount) > LiveStreamsMax)
                throw new RefusedRequestException(
                    HttpStatusCode.ServiceUnavailable, $"too many event streams: the limit is {LiveStreamsMax}");
            context.Response.ContentType = EventStreamType;
            context.Response.Headers["X-Accel-Buffering"] = "no";   // Otherwise nginx holds the events back until its buffer is full.
            PageSnapshot? sent = null;
            for (var hasHeartbeat = true; ; hasHeartbeat = !hasHeartbeat)
            {
                var snapshot = await source.ReadSnapshotAsync(wanted, sent?.Status.Node, end.Token);
                await context.Response.WriteAsync(FormatEvents(snapshot, sent?.Digest ?? "", hasHeartbeat), end.Token);
                await context.Response.Body.FlushAsync(end.Token);
                if (!PageSnapshot.IsStalled(snapshot.Status)) sent = snapshot;
                await Task.Delay(StreamInterval, TimeProvider.System, end.Token);
            }
        }
        catch (OperationCanceledException) when (end.IsCancellationRequested)
        {
            // The reader has left, or the server is stopping.
        }
        finally
        {
            Interlocked.Decrement(ref _liveStreamCount);
        }
    }
}
