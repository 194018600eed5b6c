using System.Net;
using System.Security.Cryptography;
using System.Text;
using Membership.V1;
using Membership.Web;
using Microsoft.AspNetCore.Http;

namespace Membership.Page;

/// <summary>
/// Handles the requests of local browsers that present the access token. All actions go through the daemon's API, so its roles and audit
/// log apply.
/// </summary>
internal sealed class LocalPageHandler(PageDaemonSet daemons, PageApi api)
{
    private const int AccessTokenBytes = 16;

    /// <summary>Anyone who has this token can act with the permissions of this process's user.</summary>
    public string AccessToken { get; } = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(AccessTokenBytes));

    public async Task HandleAsync(HttpContext context)
    {
        if (!HasValidHostAndOrigin(context))
            throw new RefusedRequestException(
                HttpStatusCode.MisdirectedRequest, "the Host or Origin header does not match this page's address");
        if (await PageRoutes.TryServeFileAsync(context)) return;
        var secret = Encoding.UTF8.GetBytes(PageApi.GetSecret(context.Request));
        if (!CryptographicOperations.FixedTimeEquals(secret, Encoding.ASCII.GetBytes(AccessToken)))
            throw new RefusedRequestException(
                HttpStatusCode.Forbidden, "the access token is missing or wrong; open the full URL that mbr page printed");
        if (context.Request is { Method: "GET", Path.Value: "/session" }) await SendSessionAsync(context);
        else await api.HandleAsync(context, new DaemonPageSource(daemons, shared: null));
    }

    /// <summary>Checks the Host and Origin headers, to reject DNS rebinding and requests from other sites.</summary>
    private static bool HasValidHostAndOrigin(HttpContext context)
    {
        var expectedHost = new Uri($"http://{IPAddress.Loopback}:{context.Connection.LocalPort}/").Authority;   // Omits port 80.
        var headers = context.Request.Headers;
        return headers.Host == expectedHost && (headers.Origin.Count == 0 || headers.Origin == $"http://{expectedHost}");
    }

    private async Task SendSessionAsync(HttpContext context)
    {
        var daemon = await daemons.FindAsync(null, context.RequestAborted);
        var caller = await daemon.CallAsync(
            "Reading the role", call => daemon.RawAdminService.WhoAmIAsync(new WhoAmIRequest(), call), context.RequestAborted);
        await context.SendAsync(PageSession.From(new LoginSession { Role = caller.Role, MayConfigure = api.MayConfigure }, []));
    }
}
