using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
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

    private readonly PageHttpServer _listener;
    private readonly PageDaemonSet _daemons;
    private readonly string _accessToken = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(AccessTokenBytes));

    private LocalWebPageServer(PageHttpServer listener, PageDaemonSet daemons) => (_listener, _daemons) = (listener, daemons);

    /// <summary>The context in which the page changes the configuration, or null if it must not.</summary>
    public CommandContext? Configuring { get; set; }

    /// <summary>The page's URL without the access token. It grants no access.</summary>
    public string Url => $"http://{_listener.HostAndPort}/";

    /// <summary>The URL to open in a browser, including the access token. Anyone who has it can act with this user's permissions.</summary>
    public string UrlWithToken => $"{Url}#{_accessToken}";

    /// <summary>Starts listening on 127.0.0.1. Port 0 selects a free port.</summary>
    public static LocalWebPageServer StartListening(PageDaemonSet daemons, int port)
    {
        try
        {
            return new LocalWebPageServer(new PageHttpServer(new IPEndPoint(IPAddress.Loopback, port)), daemons);
        }
        catch (SocketException error)
        {
            throw new CliException(ErrorCatalogue.CannotWriteFile, error, ("file", $"http://127.0.0.1:{port}/"), ("detail", error.Message));
        }
    }

    /// <summary>Serves requests until cancelled.</summary>
    public Task RunAsync(CancellationToken cancellationToken) => _listener.RunAsync(HandleRequestAsync, cancellationToken);

    public void Dispose() => _listener.Dispose();

    private Task HandleRequestAsync(WebPageRequest request, WebPageResponse response, CancellationToken cancellationToken)
    {
        if (!HasValidHostAndOrigin(request))
            throw new RefusedRequestException(
                HttpStatusCode.MisdirectedRequest, "the Host or Origin header does not match this page's address");
        if (request.Method == "GET" && WebPageFiles.Find(request.Path) is var (text, type))
            return response.SendAsync(HttpStatusCode.OK, text, type, cancellationToken);
        if (!CryptographicOperations.FixedTimeEquals(Encoding.ASCII.GetBytes(request.Secret), Encoding.ASCII.GetBytes(_accessToken)))
            throw new RefusedRequestException(
                HttpStatusCode.Forbidden, "the access token is missing or wrong; open the full URL that mbr page printed");
        return PageErrors.ReportAsync(
            response,
            () => request is { Method: "GET", Path: "/session" }
                ? SendSessionAsync(response, cancellationToken)
                : new PageApi(_daemons, Configuring).HandleAsync(request, response, cancellationToken),
            cancellationToken);
    }

    private async Task SendSessionAsync(WebPageResponse response, CancellationToken cancellationToken)
    {
        var daemon = await _daemons.FindAsync(null, cancellationToken);
        var caller = await daemon.CallAsync(
            "Reading the role", call => daemon.RawAdminService.WhoAmIAsync(new WhoAmIRequest(), call), cancellationToken);
        var session = new LoginSession { Role = caller.Role, MayConfigure = Configuring is not null };
        await response.SendJsonAsync(PageActionJson.SerializeSession(session, []), cancellationToken);
    }

    /// <summary>Checks the Host and Origin headers, to reject DNS rebinding and requests from other sites.</summary>
    private bool HasValidHostAndOrigin(WebPageRequest request)
    {
        var expectedHost = new Uri(Url).Authority;   // Omits port 80, as browsers do.
        return request.Headers.GetValueOrDefault("Host") == expectedHost
            && (!request.Headers.TryGetValue("Origin", out var origin) || origin == $"http://{expectedHost}");
    }
}
