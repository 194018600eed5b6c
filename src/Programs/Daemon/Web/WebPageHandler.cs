using System.Net;
using Grpc.Core;
using Membership.Daemon.Access;
using Membership.Daemon.History;
using Membership.Daemon.Ring;
using Membership.Daemon.Telemetry;
using Membership.Daemon.WhatIf;
using Membership.V1;
using Membership.Web;
using Microsoft.AspNetCore.Http;

namespace Membership.Daemon.Web;

/// <summary>Serves the read-only web page at <c>/</c> of <c>api.page</c>, from this daemon's own state.</summary>
/// <param name="current">The active configuration. Its node names are accepted as host names in requests.</param>
/// <param name="stoppingToken">Cancelled when the daemon stops.</param>
internal sealed class WebPageHandler(
    PageSnapshotSource snapshots,
    WhatIfApi whatIf,
    HistoryModule history,
    WebPageJsonSerializer json,
    CurrentConfiguration current,
    CancellationToken stoppingToken) : IPageSource
{
    private readonly HostHeaderAllowList _hostAllowList = HostHeaderAllowList.Create(current);
    private readonly PageRoutes _routes = new(json, stoppingToken);

    /// <summary>Handles one HTTP request. Returns false if the path does not belong to the page.</summary>
    public async Task<bool> TryHandleAsync(HttpContext context)
    {
        if (!PageRoutes.Contains(context.Request.Path.Value ?? "")) return false;
        // The idle connections of browsers would use up those that the metrics and the health checks need.
        context.Response.Headers.Connection = "close";
        await context.AnswerAsync(async () =>
        {
            if (!await _hostAllowList.AllowsAsync(context.Request.Host.Host, context.RequestAborted))
                throw RefusedRequestException.ForUnknownHost();
            try
            {
                await _routes.ServeAsync(context, this);
            }
            catch (RingStoppedException)
            {
                throw new RefusedRequestException(HttpStatusCode.ServiceUnavailable, "the daemon is stopping");
            }
            catch (RpcException error)
            {
                throw new RefusedRequestException(
                    error.StatusCode == StatusCode.NotFound ? HttpStatusCode.NotFound : HttpStatusCode.BadRequest,
                    Disclosure.Withhold(error.Status.Detail));
            }
        });
        return true;
    }

    Task<PageSnapshot> IPageSource.ReadSnapshotAsync(uint? wanted, uint? previous, CancellationToken cancellationToken) =>
        snapshots.GetSnapshotAsync();

    Task<GetHistoryResponse> IPageSource.ReadHistoryAsync(uint? node, GetHistoryRequest request, CancellationToken cancellationToken) =>
        Task.Run(() => Disclosure.Withhold(history.ReadEvents(request)), cancellationToken);

    Task<GetStateAtResponse> IPageSource.ReadStateAsync(uint? node, GetStateAtRequest request, CancellationToken cancellationToken) =>
        Task.Run(() => history.ReadState(request), cancellationToken);

    async Task<(SimulateResponse Outcome, string Command)> IPageSource.SimulateAsync(
        uint? node, IReadOnlyList<(string Name, string Value)> query, CancellationToken cancellationToken) =>
        (Disclosure.Withhold(await whatIf.SimulateAsync(WhatIfQueryParser.Parse(query), cancellationToken)), "");
}
