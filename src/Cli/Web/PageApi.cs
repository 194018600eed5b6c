using System.Globalization;
using System.Net;
using Membership.Client;
using Membership.V1;
using Membership.Web;

namespace Membership.Cli.Web;

/// <summary>Answers the requests of an authenticated browser. It checks no role, because the daemon does that for every call.</summary>
/// <param name="daemons">The connections, which have the rights of the browser's user.</param>
/// <param name="configuring">The context in which the page changes the configuration, or null if it must not.</param>
internal sealed class PageApi(PageDaemonSet daemons, CommandContext? configuring)
{
    private const uint ResourceEventsMax = 6;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromMilliseconds(900);
    private static readonly WebPageJsonSerializer Serializer = new(showsReasons: true);

    public async Task HandleAsync(WebPageRequest request, WebPageResponse response, CancellationToken cancellationToken)
    {
        // The page names the node that it shows, so that the history and the simulations match the diagram.
        var via = ParseNumber(request.GetQueryParameter("via"));
        if (request is { Method: "GET", Path: "/live" })
        {
            await StreamUpdatesAsync(response, via, cancellationToken);
            return;
        }

        var daemon = await daemons.FindAsync(via, cancellationToken);
        if (request is { Method: "POST", Path: "/do" })
            await response.SendAsync(HttpStatusCode.OK, await RunAsync(daemon, request, cancellationToken), cancellationToken);
        else
            await response.SendJsonAsync(await ReadJsonAsync(daemon, request, cancellationToken), cancellationToken);
    }

    private static uint? ParseNumber(string? text) =>
        uint.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;

    private static async Task<string> SimulateAsync(MembershipClient daemon, WebPageRequest request, CancellationToken cancellationToken)
    {
        var scenario = WhatIfQueryParser.Parse(request.Query).Suppositions;
        var outcome = await daemon.WhatIf.SimulateAsync(scenario, cancellationToken);
        var actions = PageAction.ParseAll(request.Query, await daemon.Resources.ListAsync(cancellationToken));
        // A failure is no action, so a scenario that has one cannot be carried out.
        var canRun = actions.Count == scenario.Count && outcome.Refusal.Length == 0;
        return Serializer.SerializeSimulation(
            outcome, canRun ? string.Join(" && ", actions.Select(static action => action.Command)) : "");
    }

    private static async Task<string> RunAsync(MembershipClient daemon, WebPageRequest request, CancellationToken cancellationToken)
    {
        var table = await daemon.Resources.ListAsync(cancellationToken);
        var actions = PageAction.ParseAll(request.Query, table);
        if (actions.Count == 0) throw new RefusedRequestException(HttpStatusCode.BadRequest, "the request names no action");
        if (actions.Exists(static action => action.IsSimulated)
            && ($"{table.Era}" != request.GetQueryParameter("era") || $"{table.Place}" != request.GetQueryParameter("place")))
            throw new RefusedRequestException(
                HttpStatusCode.Conflict, "The cluster has changed since this what-if result was computed. Run the what-if again.");
        var result = "";
        foreach (var action in actions) result = await action.Run(daemon, cancellationToken);
        return result;
    }

    private static async Task<string> DescribeResourceAsync(MembershipClient daemon, string name, CancellationToken cancellationToken)
    {
        var details = await daemon.CallAsync(
            "Reading the resource", call => daemon.RawResourceService.GetResourceDetailsAsync(new() { Name = name }, call),
            cancellationToken);
        var history = await daemon.History.GetAsync(new GetHistoryRequest { About = name, Last = ResourceEventsMax }, cancellationToken);
        var offers = PageOffer.ListForResource(name, details, await daemon.Resources.ListAsync(cancellationToken));
        return PageActionJson.SerializeDetails(details.Settings, history.Events, offers);
    }

    private static async Task<string> DescribeNodeAsync(MembershipClient daemon, uint? node, CancellationToken cancellationToken)
    {
        var machine = (await daemon.Fencing.ListAsync(cancellationToken)).Machines.FirstOrDefault(each => each.Node == node);
        var devices = (machine?.Devices ?? []).Select(static device =>
            new ResourceSetting { Key = $"fence level {device.Level}", Value = $"{device.Agent} {device.Address}".TrimEnd() });
        return PageActionJson.SerializeDetails(devices, [], machine is { Devices.Count: > 0 } ? [PageOffer.CreateFenceTest(machine)] : []);
    }

    private async Task<string> ReadJsonAsync(MembershipClient daemon, WebPageRequest request, CancellationToken cancellationToken) =>
        (request.Method, request.Path) switch
        {
            ("GET", "/history") => Serializer.SerializeHistory(
                await daemon.History.GetAsync(new GetHistoryRequest { Last = WebPageFiles.HistoryEventsMax }, cancellationToken)),
            ("GET", "/whatif") => await SimulateAsync(daemon, request, cancellationToken),
            ("GET", "/resource") => await DescribeResourceAsync(daemon, request.GetQueryParameter("name") ?? "", cancellationToken),
            ("GET", "/node") => await DescribeNodeAsync(daemon, ParseNumber(request.GetQueryParameter("id")), cancellationToken),
            ("POST", "/config/open" or "/config/edit" or "/config/try" or "/config/apply") => configuring is null
                ? throw new RefusedRequestException(HttpStatusCode.Forbidden, "this page may not read or change the configuration")
                : await PageConfigurationApi.HandleAsync(configuring, daemon, request, cancellationToken),
            _ => throw new RefusedRequestException(HttpStatusCode.NotFound, "page not found"),
        };

    private async Task StreamUpdatesAsync(WebPageResponse response, uint? wantedNode, CancellationToken cancellationToken)
    {
        await response.StartEventStreamAsync(cancellationToken);
        var time = TimeProvider.System;
        var lastSnapshot = "";
        uint? lastNode = null;
        long? lastHeartbeat = null;
        while (true)
        {
            var (status, resources, quorum, otherPartitions) = await daemons.ReadAsync(wantedNode, lastNode, cancellationToken);
            lastNode = status.Node;
            var snapshot = Serializer.SerializeSnapshot(status, resources, quorum, otherPartitions);
            if (snapshot != lastSnapshot)
                await response.WriteAsync($"event: picture\ndata: {lastSnapshot = snapshot}\n\n", cancellationToken);
            if (!PageDaemonSet.IsStalled(status) && (lastHeartbeat is not { } sent || time.GetElapsedTime(sent) >= HeartbeatInterval))
            {
                lastHeartbeat = time.GetTimestamp();
                var durations = WebPageJsonSerializer.SerializeDurations(status, TimeSpan.Zero, time.GetUtcNow());
                await response.WriteAsync($"event: beat\ndata: {durations}\n\n", cancellationToken);
            }

            await Task.Delay(PollInterval, time, cancellationToken);
        }
    }
}
