using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.Grpc.Errors;
using Membership.Grpc.Server;
using Membership.Grpc.Tls;
using Membership.V1;
using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.Web;

/// <summary>Implements LoginService (proto/membership/v1/login.proto).</summary>
/// <param name="save">Writes the sessions to the state directory.</param>
/// <param name="listUnaccounted">Returns the names of the absent nodes that may be running.</param>
internal sealed class LoginApi(
    AccessControl access, LoginAddresses addresses, string localNode, Action save, Func<IEnumerable<string>> listUnaccounted)
    : LoginService.LoginServiceBase, IDaemonModule
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    void IDaemonModule.MapServices(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    public override Task<CreateLoginResponse> CreateLogin(CreateLoginRequest request, ServerCallContext context)
    {
        var caller = access.Identify(context);
        if (caller is not (ApiCaller.Process or ApiCaller.Certificate)) throw Deny("only a local user or a certificate can log in.");
        if (access.Logins.Settings is not { } settings)
            throw RichError.Of(StatusCode.FailedPrecondition, "LOGIN_DISABLED", "the configuration has no api.login.").ToException();
        var granted = access.Roles.ResolveRole(caller);
        if (request.Role > granted.Role || request.Role < Role.Unspecified)
            throw Deny($"a login cannot have a higher role than your own, which is {RoleText.Format(granted.Role)}.");
        var role = request.Role == Role.Unspecified ? granted.Role : request.Role;
        var session = new LoginSession
        {
            User = access.GetUserName(caller),
            Role = role,
            Grant = granted.Grant ?? "",
            MayConfigure = caller.IsLocalRoot && role == Role.Admin && settings.AllowsConfiguring,
            Node = localNode,
        };
        var code = access.Logins.CreateLink(session) ?? throw RichError.Of(
            StatusCode.ResourceExhausted, "LOGIN_LIMIT",
            $"there are too many logins: a user may have {LoginSessions.PerUserMax} unused links and as many unexpired sessions, and "
            + $"all users together {LoginSessions.TotalMax}. Wait until one expires.").ToException();
        return Task.FromResult(new CreateLoginResponse
        {
            Url = $"{addresses.ListNodes(settings).First(node => node.Name == localNode).Url}#login={code}",
            ValidMs = (long)LoginSessions.LinkLifetime.TotalMilliseconds,
            User = session.User,
            Role = role,
            MayConfigure = session.MayConfigure,
        });
    }

    public override Task<RedeemLoginResponse> RedeemLogin(RedeemLoginRequest request, ServerCallContext context)
    {
        if (!access.Identify(context).MayServePage) throw Deny("only the page server of this node can redeem a link.");
        var (session, token) = access.Logins.Redeem(request.Code)
            ?? throw Deny($"the link has been used, has expired, or was not made on {localNode}, which serves this page.");
        access.LogLogin(session, context.Method);
        return Task.FromResult(new RedeemLoginResponse { Token = token });
    }

    public override Task<GetLoginResponse> GetLogin(GetLoginRequest request, ServerCallContext context)
    {
        if (access.Logins.Settings is not { } settings) return Task.FromResult(new GetLoginResponse());
        var (caller, listener) = (access.Identify(context), addresses.GetListener(settings));
        if (request.WithCertificate && !caller.MayServePage) throw Deny("only the page server of this node can read its certificate.");
        var browser = caller as ApiCaller.Browser;
        return Task.FromResult(new GetLoginResponse
        {
            Listener = listener,
            Certificate = request.WithCertificate ? ReadCertificate(listener, caller) : null,
            Hosts = { addresses.ListHostNames() },
            Nodes = { addresses.ListNodes(settings) },
            Session = browser?.Session is { } session ? Describe(session) : null,
            AwaitsMembers = browser?.AwaitsMembers ?? false,
        });
    }

    public override Task<ListLoginsResponse> ListLogins(ListLoginsRequest request, ServerCallContext context)
    {
        access.Logins.CollectReports();
        var visible = access.Logins.All.Where(static session => !session.Revoked).Where(SelectPermitted(access.Identify(context)));
        return Task.FromResult(new ListLoginsResponse { Sessions = { visible.Select(Describe) } });
    }

    public override async Task<RevokeLoginsResponse> RevokeLogins(RevokeLoginsRequest request, ServerCallContext context)
    {
        var isPermitted = SelectPermitted(access.Identify(context));
        var ended = access.Logins.Revoke(session =>
            isPermitted(session) && (request.Id is "" || request.Id == session.Id) && (request.User is "" || request.User == session.User));
        if (ended.Count == 0 && request.Id.Length > 0)
            throw RichError.Of(
                StatusCode.NotFound, "LOGIN_NOT_FOUND",
                $"there is no open session {Printable.Quote(request.Id)} that you may end. See mbr page sessions.").ToException();
        save();

        // A member that has just frozen holds the report up until it has left the view.
        while (request.Wait && !access.Logins.HaveRevocationsBeenSent)
            await Task.Delay(PollInterval, TimeProvider.System, context.CancellationToken);
        return new RevokeLoginsResponse { Sessions = { ended.Select(Describe) }, Unaccounted = { listUnaccounted() } };
    }

    /// <summary>The page server's account gets no key with which it would have a role of its own.</summary>
    private LoginCertificate? ReadCertificate(LoginListener listener, ApiCaller caller)
    {
        var file = listener.CertificateFile;
        if (!File.Exists(file)) return null;
        try
        {
            var chain = File.ReadAllText(file);
            using var certificate = X509Certificate2.CreateFromPem(chain);
            var granted = access.Roles.ResolveRole(new ApiCaller.Certificate(CertificateNames.Of(certificate)));
            return caller.IsLocalRoot || granted.Role == Role.Unspecified
                ? new() { ChainPem = chain, KeyPem = File.ReadAllText(listener.KeyFile) }
                : new() { Error = $"{file} would give the page server a role, because {granted.Reason}. Grant roles by name instead." };
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or CryptographicException)
        {
            return new() { Error = $"{file}: {error.Message}" };
        }
    }

    private static RpcException Deny(string message) =>
        RichError.Of(StatusCode.PermissionDenied, AccessControl.DeniedReason, message).ToException();

    private Func<LoginSession, bool> SelectPermitted(ApiCaller caller) =>
        caller is ApiCaller.Browser browser ? session => session.Digest == browser.Session?.Digest
        : access.Roles.ResolveRole(caller).Role == Role.Admin ? static _ => true
        : session => session.User == access.GetUserName(caller);

    private LoginSession Describe(LoginSession session) => new(session)
    {
        Role = access.Roles.GetRole(session),
        MayConfigure = session.MayConfigure && access.Logins.Settings is { AllowsConfiguring: true },
        Digest = "",
    };
}
