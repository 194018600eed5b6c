using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Membership.Client;
using Membership.Daemon.Browser;
using Membership.V1;

namespace Membership.Cli.Page;

/// <summary>Serves the cluster web page to local browsers that present the access token. All actions go through the daemon's API, so its roles and audit log apply.</summary>
internal sealed class OwnPage : IDisposable
{
    private const int SecretBytes = 16;
    private const string Json = "application/json; charset=utf-8";

    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(500);

    private readonly PageListener _listener;
    private readonly MembershipClient _daemon;
    private readonly string _secret = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(SecretBytes));
    private readonly PictureJson _json = new(showsReasons: true);

    private OwnPage(PageListener listener, MembershipClient daemon) => (_listener, _daemon) = (listener, daemon);

    /// <summary>The page's URL without the access token. It grants no access.</summary>
    public string Address => $"http://{_listener.Authority}/";

    /// <summary>The URL to open in a browser, including the access token. Anyone who has it can act with this user's permissions.</summary>
    public string AddressWithSecret => $"{Address}#{_secret}";

    /// <summary>Starts listening on 127.0.0.1. Port 0 selects a free port.</summary>
    public static OwnPage Open(MembershipClient daemon, int port)
    {
        try
        {
            return new OwnPage(new PageListener(port), daemon);
        }
        catch (SocketException taken)
        {
            throw new CliException(ErrorCatalogue.CannotWrite, taken, ("file", $"http://127.0.0.1:{port}/"), ("detail", taken.Message));
        }
    }

    /// <summary>Serves requests until cancelled.</summary>
    public Task RunAsync(CancellationToken cancellationToken) => _listener.RunAsync(AnswerAsync, cancellationToken);

    public void Dispose() => _listener.Dispose();

    private async Task AnswerAsync(PageRequest request, PageResponse response, CancellationToken cancellationToken)
    {
        try
        {
            if (!IsMeant(request))
                await response.SendAsync(
                    HttpStatusCode.MisdirectedRequest, "the Host or Origin header does not match this page's address", cancellationToken);
            else if (request.Method == "GET" && PageFiles.Find(request.Path) is var (text, type))
                await response.SendAsync(HttpStatusCode.OK, text, type, cancellationToken);
            else if (!KnowsSecret(request))
                await response.SendAsync(HttpStatusCode.Forbidden, "the access token is missing or wrong; open the full URL that mbr page printed", cancellationToken);
            else
                await AskDaemonAsync(request, response, cancellationToken);
        }
        catch (MembershipException refused)
        {
            // An event stream that has already started simply ends. The page then shows that updates have stopped, and reconnects.
            if (!response.HasStarted) await response.SendAsync(HttpStatusCode.Conflict, refused.Message, cancellationToken);
        }
    }

    private async Task AskDaemonAsync(PageRequest request, PageResponse response, CancellationToken cancellationToken)
    {
        var asked = PictureQuestion.Read(request.Query);
        switch (request.Method, request.Path)
        {
            case ("GET", "/live"):
                await LiveAsync(response, cancellationToken);
                break;
            case ("GET", "/history"):
                var history = await _daemon.History.GetAsync(new GetHistoryRequest { Last = PageFiles.EventsMax }, cancellationToken);
                await response.SendAsync(HttpStatusCode.OK, _json.Of(history), Json, cancellationToken);
                break;
            case ("GET", "/whatif"):
                var outcome = await _daemon.WhatIf.SimulateAsync(asked.Suppositions, cancellationToken);
                var command = await CommandAsync(asked, cancellationToken);
                await response.SendAsync(HttpStatusCode.OK, _json.Of(outcome, command), Json, cancellationToken);
                break;
            case ("POST", "/do"):
                await DoAsync(response, asked, request.Parameter("era"), request.Parameter("place"), cancellationToken);
                break;
            default:
                await response.SendAsync(HttpStatusCode.NotFound, "page not found", cancellationToken);
                break;
        }
    }

    /// <summary>Checks the Host and Origin headers, to reject DNS rebinding and requests from other sites.</summary>
    private bool IsMeant(PageRequest request)
    {
        var own = new Uri(Address).Authority;   // Omits port 80, as browsers do.
        return request.Headers.GetValueOrDefault("Host") == own
            && (!request.Headers.TryGetValue("Origin", out var origin) || origin == $"http://{own}");
    }

    private bool KnowsSecret(PageRequest request) => CryptographicOperations.FixedTimeEquals(
        Encoding.ASCII.GetBytes(request.Headers.GetValueOrDefault("X-Membership-Secret", "")), Encoding.ASCII.GetBytes(_secret));

    private async Task LiveAsync(PageResponse response, CancellationToken cancellationToken)
    {
        await response.StartEventsAsync(cancellationToken);
        var shown = "";
        for (var turn = 0; ; turn++)
        {
            var status = await _daemon.GetStatusAsync(cancellationToken);
            var picture = _json.Of(status, await _daemon.Resources.ListAsync(cancellationToken), await _daemon.GetQuorumAsync(cancellationToken));
            var text = new StringBuilder();
            if (picture != shown) text.Append(CultureInfo.InvariantCulture, $"event: picture\ndata: {shown = picture}\n\n");
            if (turn % 2 == 0 && status.RingState != "stalled") text.Append(CultureInfo.InvariantCulture, $"event: beat\ndata: {PictureJson.Ages(status, TimeSpan.Zero, TimeProvider.System.GetUtcNow())}\n\n");
            await response.WriteAsync(text.ToString(), cancellationToken);
            await Task.Delay(Pace, TimeProvider.System, cancellationToken);
        }
    }

    private async Task DoAsync(
        PageResponse response, SimulateRequest asked, string? era, string? place, CancellationToken cancellationToken)
    {
        var now = await _daemon.Resources.ListAsync(cancellationToken);
        if ($"{now.Era}" != era || $"{now.Place}" != place)
        {
            await response.SendAsync(
                HttpStatusCode.Conflict, "The cluster has changed since this what-if result was computed. Run the what-if again.", cancellationToken);
            return;
        }

        foreach (var each in asked.Suppositions)
        {
            if (each.Standby is { } standby) await _daemon.Resources.SetStandbyAsync(standby.Node, standby.Standby, cancellationToken);
            else if (each.Act is { Action: ResourceAction.Move } move) await _daemon.Resources.MoveAsync(move.Name, move.Node, cancellationToken);
            else if (each.Act is { Action: ResourceAction.Stop } stop) await _daemon.Resources.StopAsync(stop.Name, cancellationToken);
            else if (each.Act is { Action: ResourceAction.Start } start) await _daemon.Resources.StartAsync(start.Name, cancellationToken);
        }

        await response.SendAsync(HttpStatusCode.OK, "done", cancellationToken);
    }

    /// <summary>Builds the <c>mbr</c> command line that applies all the what-if changes. Returns an empty string if any of them is not an operator action.</summary>
    private async Task<string> CommandAsync(SimulateRequest asked, CancellationToken cancellationToken)
    {
        var table = await _daemon.Resources.ListAsync(cancellationToken);
        var commands = asked.Suppositions.Select(each => each switch
        {
            { Standby: { } standby } => $"mbr node {(standby.Standby ? "standby" : "online")} {NameOf(standby.Node)}",
            { Act: { Action: ResourceAction.Move } move } => $"mbr resource move {move.Name} {NameOf(move.Node)}",
            { Act: { } act } => $"mbr resource {act.Action.ToString().ToLowerInvariant()} {act.Name}",
            _ => "",
        }).ToList();
        return commands.Contains("") ? "" : string.Join(" && ", commands);

        string NameOf(uint node) => table.Nodes.FirstOrDefault(each => each.Node == node)?.Name ?? $"{node}";
    }
}
