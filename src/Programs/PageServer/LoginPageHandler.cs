using System.Collections.Concurrent;
using System.Net;
using System.Text.RegularExpressions;
using Membership.Client;
using Membership.V1;
using Membership.Web;
using Microsoft.AspNetCore.Http;

namespace Membership.Page;

/// <summary>Handles the requests to the HTTPS page: it opens and ends sessions, and passes all else on with the session's rights.</summary>
/// <remarks>The token travels in a header and never in a cookie, so another site cannot make a browser send it.</remarks>
/// <param name="own">The server's own connection, which is used for nothing but redeeming links.</param>
/// <param name="getHosts">Returns the host names under which the page may be served.</param>
internal sealed partial class LoginPageHandler(MembershipClient own, PageApi api, Func<IEnumerable<string>> getHosts)
{
    private const string NoSession = "This browser has no open session.";

    /// <summary>How long a change waits for the members' reports after a change of view. They arrive within about a second.</summary>
    private static readonly TimeSpan ReportWait = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>One for each role, because what the daemon shows depends on the role.</summary>
    private readonly ConcurrentDictionary<Role, SharedSnapshot> _snapshots = [];

    public async Task HandleAsync(HttpContext context)
    {
        CheckHost(context.Request);
        if (await PageRoutes.TryServeFileAsync(context)) return;
        CheckOrigin(context.Request.Headers);
        var secret = PageApi.GetSecret(context.Request);
        if (!SecretPattern().IsMatch(secret)) throw new RefusedRequestException(HttpStatusCode.Unauthorized, NoSession);
        if (context.Request is { Method: "POST", Path.Value: "/login" }) await RedeemAsync(context, secret);
        else await HandleForSessionAsync(context, secret);
    }

    [GeneratedRegex(@"^[0-9a-f]{64}\z")]
    private static partial Regex SecretPattern();

    /// <summary>Rejects requests from other sites. A proxy may rewrite the Host header, so Sec-Fetch-Site is preferred.</summary>
    private static void CheckOrigin(IHeaderDictionary headers)
    {
        if (headers["Sec-Fetch-Site"] != "same-origin" && headers.Origin.Count > 0 && headers.Origin != $"https://{headers.Host}")
            throw new RefusedRequestException(HttpStatusCode.Forbidden, "requests from other sites are refused");
    }

    /// <summary>Rejects DNS rebinding.</summary>
    private void CheckHost(HttpRequest request)
    {
        if (!Uri.TryCreate($"https://{request.Headers.Host}/", UriKind.Absolute, out var url)
            || (url.HostNameType is not (UriHostNameType.IPv4 or UriHostNameType.IPv6)
                && !getHosts().Contains(url.Host.TrimEnd('.'), StringComparer.OrdinalIgnoreCase)))
            throw RefusedRequestException.ForUnknownHost();
    }

    private async Task RedeemAsync(HttpContext context, string code)
    {
        var redeemed = await own.CallAsync(
            "Logging in", call => own.RawLoginService.RedeemLoginAsync(new RedeemLoginRequest { Code = code }, call),
            context.RequestAborted);
        await context.SendLineAsync(redeemed.Token);
    }

    private async Task HandleForSessionAsync(HttpContext context, string token)
    {
        var (request, cancellationToken) = (context.Request, context.RequestAborted);
        await using var daemon = own.ForSession(token);
        var login = await ReadLoginAsync(daemon, cancellationToken);
        var began = TimeProvider.System.GetTimestamp();
        while (request.Method == "POST" && login.AwaitsMembers && TimeProvider.System.GetElapsedTime(began) < ReportWait)
        {
            await Task.Delay(PollInterval, TimeProvider.System, cancellationToken);
            login = await ReadLoginAsync(daemon, cancellationToken);
        }

        switch (request.Method, request.Path.Value)
        {
            case ("GET", "/session"):
                await context.SendAsync(PageSession.From(login.Session, login.Nodes));
                break;
            case ("POST", "/logout"):
                var ending = new RevokeLoginsRequest { Id = login.Session.Id };
                await daemon.CallAsync("Logging out", call => daemon.RawLoginService.RevokeLoginsAsync(ending, call), cancellationToken);
                await context.SendLineAsync("You have logged out.");
                break;
            default:
                var shared = login.AwaitsMembers ? null : _snapshots.GetOrAdd(login.Session.Role, static _ => new SharedSnapshot());
                await api.HandleAsync(context, new DaemonPageSource(new PageDaemonSet([daemon]), shared));
                break;
        }
    }

    private static async Task<GetLoginResponse> ReadLoginAsync(MembershipClient daemon, CancellationToken cancellationToken)
    {
        try
        {
            var login = await daemon.CallAsync(
                "Reading the session", call => daemon.RawLoginService.GetLoginAsync(new GetLoginRequest(), call), cancellationToken);
            // A daemon that ignored the token would have answered as to the server itself.
            return login.Session is null ? throw new RefusedRequestException(HttpStatusCode.Unauthorized, NoSession) : login;
        }
        catch (MembershipException denied) when (denied.Reason == MembershipReason.Denied)
        {
            throw new RefusedRequestException(HttpStatusCode.Unauthorized, "The session has expired or was revoked.");
        }
    }
}
