using System.Net;
using Membership.Client;
using Membership.V1;
using Membership.Web;
using Microsoft.AspNetCore.Http;

namespace Membership.Page;

/// <summary>Answers the requests of an authenticated browser. It checks no role, because the daemon does that for every call.</summary>
/// <param name="timeout">How long to wait for the installation of a configuration.</param>
/// <param name="mayConfigure">False if the page must not read or change the configuration, even if the daemon would allow it.</param>
internal sealed class PageApi(TimeSpan timeout, bool mayConfigure)
{
    private const uint ResourceEventsMax = 6;

    /// <summary>The time that the daemon gets to fetch a resource's output from another node.</summary>
    private static readonly TimeSpan OutputFetchTime = TimeSpan.FromSeconds(10);

    private readonly PageRoutes _common = new(DaemonPageSource.Serializer, CancellationToken.None);

    public bool MayConfigure => mayConfigure;

    /// <summary>Returns the secret that the page sends with each request for data, or an empty string.</summary>
    public static string GetSecret(HttpRequest request) => request.Headers["X-Membership-Secret"].ToString();

    public async Task HandleAsync(HttpContext context, DaemonPageSource source)
    {
        var (request, cancellationToken) = (context.Request, context.RequestAborted);
        if (PageRoutes.Contains(request.Path.Value ?? ""))
        {
            await _common.ServeAsync(context, source);
            return;
        }

        var daemon = await source.Daemons.FindAsync(request.FindNumber("via"), cancellationToken);
        if (request is { Method: "POST", Path.Value: "/do" })
            await context.SendLineAsync(await RunAsync(daemon, request, cancellationToken));
        else await context.SendAsync(await ReadAsync(daemon, request, cancellationToken));
    }

    private static async Task<string> RunAsync(MembershipClient daemon, HttpRequest request, CancellationToken cancellationToken)
    {
        var table = await daemon.Resources.ListAsync(cancellationToken);
        var actions = PageAction.ParseAll(request.ListParameters(), table);
        if (actions.Count == 0) throw new RefusedRequestException(HttpStatusCode.BadRequest, "the request names no action");
        if (actions.Exists(static action => action.IsSimulated) && !await HasSameEffectAsync(daemon, request, table, cancellationToken))
            throw new RefusedRequestException(
                HttpStatusCode.Conflict, "The cluster has changed, and the earlier what-if result no longer holds. Nothing was done.");
        var result = "";
        // A tab that is closed meanwhile does not leave the actions half done.
        foreach (var action in actions) result = await action.Run(daemon, CancellationToken.None);
        return result;
    }

    /// <summary>Simulates the action again. A request with only a log position needs the cluster to be at that position.</summary>
    private static async Task<bool> HasSameEffectAsync(
        MembershipClient daemon, HttpRequest request, ResourceTable table, CancellationToken cancellationToken)
    {
        if (ActionEffect.FindDigest(request.GetText("place")) is not { } shown)
            return $"{table.Era}" == request.GetText("era") && $"{table.Place}" == request.GetText("place");
        var scenario = WhatIfQueryParser.Parse(request.ListParameters());
        return ActionEffect.GetDigest(scenario, await daemon.WhatIf.SimulateAsync(scenario.Suppositions, cancellationToken)) == shown;
    }

    /// <summary>Has a route of its own, so that a node that does not respond cannot delay the actions of a resource.</summary>
    private static async Task<PageOutput> ReadOutputAsync(MembershipClient daemon, string name, CancellationToken cancellationToken)
    {
        await using var patient = daemon.WithExtraTime(OutputFetchTime);
        var request = new GetResourceDetailsRequest { Name = name, WithOutput = true };
        var details = await patient.CallAsync(
            "Reading the output", call => patient.RawResourceService.GetResourceDetailsAsync(request, call), cancellationToken);
        var output = details.RecentOutput ?? new RecentOutput();
        return new PageOutput(output.NodeName, output.Lines, output.Unavailable, output.Failed);
    }

    private static async Task<PageDetails> DescribeResourceAsync(MembershipClient daemon, string name, CancellationToken cancellationToken)
    {
        var details = await daemon.CallAsync(
            "Reading the resource", call => daemon.RawResourceService.GetResourceDetailsAsync(new() { Name = name }, call),
            cancellationToken);
        var history = await daemon.History.GetAsync(
            new GetHistoryRequest { About = name, Last = ResourceEventsMax, FoldCrashLoops = true }, cancellationToken);
        return new PageDetails(
            details.Settings.Select(static setting => new[] { setting.Key, setting.Value }), history.Events.Select(PageEvent.From),
            PageOffer.ListForResource(name, details, await daemon.Resources.ListAsync(cancellationToken)));
    }

    private static async Task<PageDetails> DescribeNodeAsync(MembershipClient daemon, uint? node, CancellationToken cancellationToken)
    {
        var machine = (await daemon.Fencing.ListAsync(cancellationToken)).Machines.FirstOrDefault(each => each.Node == node);
        var devices = (machine?.Devices ?? []).Select(static device =>
            new[] { $"fence level {device.Level}", $"{device.Agent} {device.Address}".TrimEnd() });
        return new PageDetails(devices, [], machine is { Devices.Count: > 0 } ? [PageOffer.CreateFenceTest(machine)] : []);
    }

    private async Task<IPageJson> ReadAsync(MembershipClient daemon, HttpRequest request, CancellationToken cancellationToken) =>
        (request.Method, request.Path.Value) switch
        {
            ("GET", "/resource") => await DescribeResourceAsync(daemon, request.GetText("name"), cancellationToken),
            ("GET", "/output") => await ReadOutputAsync(daemon, request.GetText("name"), cancellationToken),
            ("GET", "/node") => await DescribeNodeAsync(daemon, request.FindNumber("id"), cancellationToken),
            ("GET", "/groups") => await ApplicationViews.ListGroupsAsync(daemon, request.GetText("prefix"), cancellationToken),
            ("GET", "/locks") => await ApplicationViews.ListLocksAsync(daemon, request.GetText("prefix"), cancellationToken),
            ("GET", "/checkpoints") => await ApplicationViews.ListCheckpointsAsync(daemon, request.GetText("prefix"), cancellationToken),
            ("POST", "/config/open" or "/config/edit" or "/config/try" or "/config/apply" or "/config/versions" or "/config/version") =>
                mayConfigure
                    ? await PageConfigurationApi.HandleAsync(new(daemon, timeout, TimeProvider.System), request, cancellationToken)
                    : throw new RefusedRequestException(HttpStatusCode.Forbidden, "this page may not read or change the configuration"),
            _ => throw new RefusedRequestException(HttpStatusCode.NotFound, "page not found"),
        };
}
