using System.Net;
using System.Text.RegularExpressions;
using Membership.Client;
using Membership.Text;
using Membership.V1;
using Membership.Web;

namespace Membership.Cli.Web;

/// <summary>Handles the requests to the HTTPS page: it opens and ends sessions, and passes all else on with the session's rights.</summary>
/// <remarks>
/// The token travels in a header and never in a cookie, so another site cannot make a browser send it. The server's own connection has
/// the rights of root, and is used for nothing but redeeming links.
/// </remarks>
/// <param name="getHosts">Returns the host names under which the page may be served.</param>
internal sealed partial class LoginPageHandler(CommandContext context, MembershipClient root, Func<IEnumerable<string>> getHosts)
{
    private const string NoSession = "This browser has no open session.";

    /// <summary>How long a change waits for the members' reports after a change of view. They arrive within about a second.</summary>
    private static readonly TimeSpan ReportWait = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    public async Task HandleAsync(WebPageRequest request, WebPageResponse response, CancellationToken cancellationToken)
    {
        try
        {
            await RouteAsync(request, response, cancellationToken);
        }
        catch (Exception bug) when (bug is not (RefusedRequestException or IOException or OperationCanceledException))
        {
            // One user's request must not end the server for all.
            lock (context.Host) context.Host.Error.WriteLine($"internal error in {Escape.ForTerminal(request.Path)}: {bug}");
            if (!response.HasStarted)
                await response.SendAsync(
                    HttpStatusCode.InternalServerError, "internal error; see journalctl -u membership-page", cancellationToken);
        }
    }

    private Task RouteAsync(WebPageRequest request, WebPageResponse response, CancellationToken cancellationToken)
    {
        CheckHostAndOrigin(request);
        if (request.Method == "GET" && WebPageFiles.Find(request.Path) is var (text, type))
            return response.SendAsync(HttpStatusCode.OK, text, type, cancellationToken);
        if (!SecretPattern().IsMatch(request.Secret)) throw new RefusedRequestException(HttpStatusCode.Unauthorized, NoSession);
        return PageErrors.ReportAsync(
            response,
            () => request is { Method: "POST", Path: "/login" }
                ? RedeemAsync(request.Secret, response, cancellationToken)
                : HandleForSessionAsync(request, response, cancellationToken),
            cancellationToken);
    }

    [GeneratedRegex(@"^[0-9a-f]{64}\z")]
    private static partial Regex SecretPattern();

    /// <summary>Rejects DNS rebinding, and requests that another site has made.</summary>
    private void CheckHostAndOrigin(WebPageRequest request)
    {
        var authority = request.Headers.GetValueOrDefault("Host", "");
        if (!Uri.TryCreate($"https://{authority}/", UriKind.Absolute, out var url)
            || (url.HostNameType is not (UriHostNameType.IPv4 or UriHostNameType.IPv6)
                && !getHosts().Contains(url.Host.TrimEnd('.'), StringComparer.OrdinalIgnoreCase)))
            throw new RefusedRequestException(
                HttpStatusCode.MisdirectedRequest,
                "this page is not served under this host name: use its IP address, or add the name to api.page_hosts");
        if (request.Headers.TryGetValue("Origin", out var origin) && origin != $"https://{authority}")
            throw new RefusedRequestException(HttpStatusCode.Forbidden, "requests from other sites are refused");
    }

    private async Task RedeemAsync(string code, WebPageResponse response, CancellationToken cancellationToken)
    {
        var redeemed = await root.CallAsync(
            "Logging in", call => root.RawLoginService.RedeemLoginAsync(new RedeemLoginRequest { Code = code }, call), cancellationToken);
        await response.SendAsync(HttpStatusCode.OK, redeemed.Token, cancellationToken);
    }

    private async Task HandleForSessionAsync(WebPageRequest request, WebPageResponse response, CancellationToken cancellationToken)
    {
        await using var daemon = root.ForSession(request.Secret);
        var login = await ReadLoginAsync(daemon, cancellationToken);
        var began = context.Host.Time.GetTimestamp();
        while (request.Method == "POST" && login.AwaitsMembers && context.Host.Time.GetElapsedTime(began) < ReportWait)
        {
            await Task.Delay(PollInterval, context.Host.Time, cancellationToken);
            login = await ReadLoginAsync(daemon, cancellationToken);
        }

        switch (request.Method, request.Path)
        {
            case ("GET", "/session"):
                await response.SendJsonAsync(PageActionJson.SerializeSession(login.Session, login.Nodes), cancellationToken);
                break;
            case ("POST", "/logout"):
                var own = new RevokeLoginsRequest { Id = login.Session.Id };
                await daemon.CallAsync("Logging out", call => daemon.RawLoginService.RevokeLoginsAsync(own, call), cancellationToken);
                await response.SendAsync(HttpStatusCode.OK, "You have logged out.", cancellationToken);
                break;
            default:
                await new PageApi(new PageDaemonSet([daemon]), context).HandleAsync(request, response, cancellationToken);
                break;
        }
    }

    private static async Task<GetLoginResponse> ReadLoginAsync(MembershipClient daemon, CancellationToken cancellationToken)
    {
        try
        {
            var login = await daemon.CallAsync(
                "Reading the session", call => daemon.RawLoginService.GetLoginAsync(new GetLoginRequest(), call), cancellationToken);
            // A daemon that ignored the token would have answered as to root.
            return login.Session is null ? throw new RefusedRequestException(HttpStatusCode.Unauthorized, NoSession) : login;
        }
        catch (MembershipException denied) when (denied.Reason == MembershipReason.Denied)
        {
            throw new RefusedRequestException(HttpStatusCode.Unauthorized, "The session has expired or was revoked.");
        }
    }
}
