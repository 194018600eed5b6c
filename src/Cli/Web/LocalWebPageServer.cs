using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Membership.Client;
using Membership.V1;
using Membership.Web;

namespace Membership.Cli.Web;

/// <summary>
/// Serves the cluster web page to local browsers that present the access token. All actions go through the daemon's API, so its roles and
/// audit log apply.
/// </summary>
internal sealed class LocalWebPageServer : IDisposable
{
    private const int AccessTokenBytes = 16;
    private const string JsonContentType = "application/json; charset=utf-8";

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromMilliseconds(900);

    private readonly LoopbackHttpServer _listener;
    private readonly PageDaemonSet _daemons;
    private readonly string _accessToken = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(AccessTokenBytes));
    private readonly WebPageJsonSerializer _serializer = new(showsReasons: true);

    private LocalWebPageServer(LoopbackHttpServer listener, PageDaemonSet daemons) => (_listener, _daemons) = (listener, daemons);

    /// <summary>The page's URL without the access token. It grants no access.</summary>
    public string Url => $"http://{_listener.HostAndPort}/";

    /// <summary>The URL to open in a browser, including the access token. Anyone who has it can act with this user's permissions.</summary>
    public string UrlWithToken => $"{Url}#{_accessToken}";

    /// <summary>Starts listening on 127.0.0.1. Port 0 selects a free port.</summary>
    public static LocalWebPageServer StartListening(PageDaemonSet daemons, int port)
    {
        try
        {
            return new LocalWebPageServer(new LoopbackHttpServer(port), daemons);
        }
        catch (SocketException error)
        {
            throw new CliException(ErrorCatalogue.CannotWriteFile, error, ("file", $"http://127.0.0.1:{port}/"), ("detail", error.Message));
        }
    }

    /// <summary>Serves requests until cancelled.</summary>
    public Task RunAsync(CancellationToken cancellationToken) => _listener.RunAsync(HandleRequestAsync, cancellationToken);

    public void Dispose() => _listener.Dispose();

    private async Task HandleRequestAsync(WebPageRequest request, WebPageResponse response, CancellationToken cancellationToken)
    {
        try
        {
            if (!HasValidHostAndOrigin(request))
                await response.SendAsync(
                    HttpStatusCode.MisdirectedRequest, "the Host or Origin header does not match this page's address", cancellationToken);
            else if (request.Method == "GET" && WebPageFiles.Find(request.Path) is var (text, type))
                await response.SendAsync(HttpStatusCode.OK, text, type, cancellationToken);
            else if (!HasValidAccessToken(request))
                await response.SendAsync(
                    HttpStatusCode.Forbidden, "the access token is missing or wrong; open the full URL that mbr page printed",
                    cancellationToken);
            else
                await HandleApiRequestAsync(request, response, cancellationToken);
        }
        catch (MembershipException refused)
        {
            // An event stream that has already started simply ends. The page then shows that updates have stopped, and reconnects.
            if (!response.HasStarted) await response.SendAsync(HttpStatusCode.Conflict, refused.Message, cancellationToken);
        }
    }

    private async Task HandleApiRequestAsync(WebPageRequest request, WebPageResponse response, CancellationToken cancellationToken)
    {
        var scenario = WhatIfQueryParser.Parse(request.Query);
        // The page names the node that it shows, so that the history and the simulations match the diagram.
        uint? via = uint.TryParse(request.GetQueryParameter("via"), NumberStyles.None, CultureInfo.InvariantCulture, out var node)
            ? node
            : null;
        switch (request.Method, request.Path)
        {
            case ("GET", "/live"):
                await StreamUpdatesAsync(response, via, cancellationToken);
                break;
            case ("GET", "/history"):
                var history = await (await _daemons.FindAsync(via, cancellationToken)).History.GetAsync(
                    new GetHistoryRequest { Last = WebPageFiles.HistoryEventsMax }, cancellationToken);
                await response.SendAsync(HttpStatusCode.OK, _serializer.SerializeHistory(history), JsonContentType, cancellationToken);
                break;
            case ("GET", "/whatif"):
                var daemon = await _daemons.FindAsync(via, cancellationToken);
                var outcome = await daemon.WhatIf.SimulateAsync(scenario.Suppositions, cancellationToken);
                var command = await BuildCommandLineAsync(daemon, scenario, cancellationToken);
                await response.SendAsync(
                    HttpStatusCode.OK, _serializer.SerializeSimulation(outcome, command), JsonContentType, cancellationToken);
                break;
            case ("POST", "/do"):
                await ApplyActionsAsync(
                    await _daemons.FindAsync(via, cancellationToken), response, scenario, request.GetQueryParameter("era"),
                    request.GetQueryParameter("place"), cancellationToken);
                break;
            default:
                await response.SendAsync(HttpStatusCode.NotFound, "page not found", cancellationToken);
                break;
        }
    }

    /// <summary>Checks the Host and Origin headers, to reject DNS rebinding and requests from other sites.</summary>
    private bool HasValidHostAndOrigin(WebPageRequest request)
    {
        var expectedHost = new Uri(Url).Authority;   // Omits port 80, as browsers do.
        return request.Headers.GetValueOrDefault("Host") == expectedHost
            && (!request.Headers.TryGetValue("Origin", out var origin) || origin == $"http://{expectedHost}");
    }

    private bool HasValidAccessToken(WebPageRequest request) => CryptographicOperations.FixedTimeEquals(
        Encoding.ASCII.GetBytes(request.Headers.GetValueOrDefault("X-Membership-Secret", "")), Encoding.ASCII.GetBytes(_accessToken));

    private async Task StreamUpdatesAsync(WebPageResponse response, uint? wantedNode, CancellationToken cancellationToken)
    {
        await response.StartEventStreamAsync(cancellationToken);
        var time = TimeProvider.System;
        var lastSnapshot = "";
        uint? lastNode = null;
        long? lastHeartbeat = null;
        while (true)
        {
            var (status, resources, quorum, otherPartitions) = await _daemons.ReadAsync(wantedNode, lastNode, cancellationToken);
            lastNode = status.Node;
            var snapshot = _serializer.SerializeSnapshot(status, resources, quorum, otherPartitions);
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

    private static async Task ApplyActionsAsync(
        MembershipClient daemon, WebPageResponse response, SimulateRequest scenario, string? era, string? position,
        CancellationToken cancellationToken)
    {
        var current = await daemon.Resources.ListAsync(cancellationToken);
        if ($"{current.Era}" != era || $"{current.Place}" != position)
        {
            await response.SendAsync(
                HttpStatusCode.Conflict, "The cluster has changed since this what-if result was computed. Run the what-if again.",
                cancellationToken);
            return;
        }

        foreach (var each in scenario.Suppositions)
        {
            if (each.Standby is { } standby) await daemon.Resources.SetStandbyAsync(standby.Node, standby.Standby, cancellationToken);
            else if (each.Act is { Action: ResourceAction.Move } move)
                await daemon.Resources.MoveAsync(move.Name, move.Node, cancellationToken);
            else if (each.Act is { Action: ResourceAction.Stop } stop) await daemon.Resources.StopAsync(stop.Name, cancellationToken);
            else if (each.Act is { Action: ResourceAction.Start } start) await daemon.Resources.StartAsync(start.Name, cancellationToken);
        }

        await response.SendAsync(HttpStatusCode.OK, "done", cancellationToken);
    }

    /// <summary>
    /// Builds the <c>mbr</c> command line that applies all the what-if changes. Returns an empty string if any of them is not an operator
    /// action.
    /// </summary>
    private static async Task<string> BuildCommandLineAsync(
        MembershipClient daemon, SimulateRequest scenario, CancellationToken cancellationToken)
    {
        var table = await daemon.Resources.ListAsync(cancellationToken);
        var commands = scenario.Suppositions.Select(each => each switch
        {
            { Standby: { } standby } => $"mbr node {(standby.Standby ? "standby" : "online")} {GetNodeName(standby.Node)}",
            { Act: { Action: ResourceAction.Move } move } => $"mbr resource move {move.Name} {GetNodeName(move.Node)}",
            { Act: { } act } => $"mbr resource {act.Action.ToString().ToLowerInvariant()} {act.Name}",
            _ => "",
        }).ToList();
        return commands.Contains("") ? "" : string.Join(" && ", commands);

        string GetNodeName(uint node) => table.Nodes.FirstOrDefault(each => each.Node == node)?.Name ?? $"{node}";
    }
}
