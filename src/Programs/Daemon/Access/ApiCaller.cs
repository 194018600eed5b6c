using System.Globalization;
using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Membership.Grpc;
using Membership.Grpc.Server;
using Membership.Grpc.Tls;
using Membership.Grpc.Unix;
using Membership.V1;

namespace Membership.Daemon.Access;

/// <summary>
/// The identity of an API caller, as verified by the kernel, a certificate authority or a login. A claimed identity is never used.
/// </summary>
internal abstract record ApiCaller
{
    private static readonly ConditionalWeakTable<X509Certificate2, Certificate> CallersByCertificate = [];

    private ApiCaller()
    {
    }

    /// <summary>The caller's name in logs and errors. Safe to print on a terminal.</summary>
    public abstract string Identity { get; }

    /// <summary>A local process that connected through the Unix socket.</summary>
    public sealed record Process(UnixPeer Peer, IReadOnlyList<uint> Groups) : ApiCaller
    {
        public override string Identity => string.Create(CultureInfo.InvariantCulture, $"uid:{Peer.UserId} pid:{Peer.ProcessId}");
    }

    /// <summary>A client with a certificate issued by one of the configured certificate authorities.</summary>
    public sealed record Certificate(IReadOnlyList<string> Names) : ApiCaller
    {
        public override string Identity =>
            Names.Count == 0 ? "cert: (without a name)" : $"cert:{Printable.Escape(Names[0], MaxNameLength)}";
    }

    /// <summary>A user of the web page, for whom the page server makes the call.</summary>
    /// <param name="Session">The open session, or null if the token is unknown, revoked or expired.</param>
    /// <param name="AwaitsMembers">True if another member may know of a revocation that has not arrived yet.</param>
    public sealed record Browser(LoginSession? Session, bool AwaitsMembers) : ApiCaller
    {
        public static readonly Browser Unknown = new(null, false);

        public override string Identity => Session is null
            ? "a browser without a session"
            : Printable.Escape($"{Session.User} (web page, session {Session.Id})", MaxNameLength);
    }

    /// <summary>The page server's account without a session. It has no role, whatever <c>api.roles</c> grants.</summary>
    public sealed record PageServer : ApiCaller
    {
        public const string Account = "membership-page";

        public override string Identity => "the page server without a session";

        /// <summary>Returns true for the two methods that the page server needs before a session exists.</summary>
        public static bool MayCall(MethodAccess method) =>
            method.Name is "membership.v1.LoginService/GetLogin" or "membership.v1.LoginService/RedeemLogin";
    }

    /// <summary>A caller with neither Unix peer credentials nor a client certificate.</summary>
    public sealed record Anonymous : ApiCaller
    {
        public override string Identity => "unknown";
    }

    private const int MaxNameLength = 200;

    /// <summary>True for root and the daemon's own user on the Unix socket.</summary>
    public bool IsLocalRoot => this is Process { Peer.UserId: var user } && (user == 0 || user == UnixPeer.OwnUserId);

    /// <summary>True for the callers that may serve the web page: its own account, and root.</summary>
    public bool MayServePage => this is PageServer || IsLocalRoot;

    /// <summary>Identifies the caller of a gRPC call. A call with a session's token never has the rights of its sender.</summary>
    /// <param name="pageUser">The user id of <see cref="PageServer.Account"/>, or null if this host lacks that account.</param>
    public static ApiCaller From(ServerCallContext context, LoginSessions logins, uint? pageUser)
    {
        var sender = From(context);
        if (sender is Process { IsLocalRoot: false } process && process.Peer.UserId == pageUser) sender = new PageServer();
        return context.GetHttpContext().Request.Headers[LoginHeader.Name] is not { Count: > 0 } token ? sender
            : sender.MayServePage ? logins.Authenticate(token.ToString())
            : Browser.Unknown;
    }

    /// <summary>Identifies the process or certificate that has sent a call.</summary>
    public static ApiCaller From(ServerCallContext context)
    {
        if (context.GetUnixPeer() is { } peer) return new Process(peer, context.GetUnixGroups());
        if (context.GetClientCertificate() is { } certificate)
            return CallersByCertificate.GetValue(certificate, static found => new Certificate(CertificateNames.Of(found)));
        return new Anonymous();
    }
}
