using System.Collections.Concurrent;
using Grpc.Core;
using Membership.Configuration;
using Membership.Grpc;
using Membership.Grpc.Errors;
using Membership.Grpc.Server;
using Membership.V1;
using Status = Grpc.Core.Status;

namespace Membership.Daemon.Access;

/// <summary>Authorizes every call on every listener by comparing the caller's role with the role that the method requires.</summary>
/// <remarks>
/// Access is denied by default, both for a method that is not in the method table and for a caller that no rule matches. Thread-safe.
/// </remarks>
internal sealed class AccessControl
{
    /// <summary>The machine-readable error reason of a denied call.</summary>
    public const string DeniedReason = "PERMISSION_DENIED";

    private readonly MethodAccessTable _methods;
    private readonly AuditLog _audit;
    private readonly string _configurationFile;
    private readonly Action<AuditedCall>? _onChangeCompleted;
    private readonly ConcurrentDictionary<ServerCallContext, RunningCall> _runningCalls = new(ReferenceEqualityComparer.Instance);
    private volatile RoleAssignments _roles;
    private long _deniedCount;

    /// <param name="onChangeCompleted">Called after each state-changing call, whether or not it succeeded.</param>
    public AccessControl(
        MethodAccessTable methods,
        RoleAssignments roles,
        AuditLog audit,
        string configurationFile,
        Action<AuditedCall>? onChangeCompleted = null)
    {
        (_methods, _roles, _audit, _configurationFile) = (methods, roles, audit, configurationFile);
        _onChangeCompleted = onChangeCompleted;
    }

    /// <summary>The number of calls denied since the daemon started.</summary>
    public long DeniedCallCount => Interlocked.Read(ref _deniedCount);

    /// <summary>The current role assignments.</summary>
    public RoleAssignments Roles => _roles;

    /// <summary>The sessions of the web page.</summary>
    public LoginSessions Logins { get; } = new(TimeProvider.System);

    /// <summary>Identifies the caller of a call.</summary>
    public ApiCaller Identify(ServerCallContext context) => ApiCaller.From(context, Logins, _roles.PageUserId);

    /// <summary>Returns the name under which the history lists a caller.</summary>
    public string GetUserName(ApiCaller caller) => caller switch
    {
        ApiCaller.Process process => _roles.Accounts.GetUserName(process.Peer.UserId),
        ApiCaller.Browser { Session: { } session } => $"{Printable.Escape(session.User)} (web page)",
        _ => caller.Identity,
    };

    /// <summary>Writes the start of a session to the audit log. Failed attempts are left out, because anybody can make them.</summary>
    public void LogLogin(LoginSession session, string method) => _audit.LogCall(
        new ApiCaller.Browser(session, false).Identity, RoleText.Format(session.Role), method.TrimStart('/'), "", AuditLog.SuccessOutcome);

    /// <summary>Returns server options that route every call through this access check, the filter of replies and the audit log.</summary>
    public GrpcServerOptions WithAuthorization(GrpcServerOptions options) =>
        options with { Authorize = Authorize, RequestRead = OnRequestRead, FilterReply = FilterReply, Ended = OnCallEnded };

    /// <summary>Replaces the role assignments and terminates any running call that is no longer permitted.</summary>
    public void ReplaceRoles(RoleAssignments roles)
    {
        _roles = roles;
        foreach (var (context, call) in _runningCalls)
        {
            if (CheckPermission(roles, call.Caller, call.Method, context.Method, out _) is { } denial) context.Revoke(denial.Status);
        }
    }

    /// <summary>
    /// Returns the caller's identity, its role and the rule that grants the role. If a method name is given, also reports whether the
    /// caller may call that method.
    /// </summary>
    public WhoAmIResponse DescribeCaller(ServerCallContext context, string method)
    {
        var caller = Identify(context);
        var (role, because) = _roles.ResolveRole(caller);
        var response = new WhoAmIResponse { Identity = caller.Identity, Role = role, Because = because };
        response.Withholds = AsksToWithhold(context);
        if (method.Length == 0) return response;
        var queriedMethod = _methods.Find(method) ?? throw RichError.Of(StatusCode.NotFound, "UNKNOWN_METHOD",
            $"method {Printable.Quote(method)} not found. Use a name such as membership.v1.AdminService/SetVotes; "
            + $"the methods are defined in proto/membership/v1.",
            ("method", Printable.Escape(method))).ToException();
        response.Needed = queriedMethod.RequiredRole;
        response.Allowed = role >= queriedMethod.RequiredRole;
        return response;
    }

    /// <summary>Returns why a caller may not read the applications' secrets, or null. No session of the web page may.</summary>
    public RichError? CheckSecretAccess(ServerCallContext context)
    {
        var caller = Identify(context);
        var (role, because) = _roles.ResolveRole(caller);
        if (role >= Role.App && caller is not ApiCaller.Browser) return null;
        var message = caller is ApiCaller.Browser
            ? "the web page does not show secret checkpoints."
            : $"secret checkpoints require the role app; you are {caller.Identity} with the role {RoleText.Format(role)} ({because}). "
              + DescribeRemedy(caller, Role.App);
        return RichError.Of(StatusCode.PermissionDenied, DeniedReason, message,
            ("method", context.Method.TrimStart('/')), ("role_needed", RoleText.Format(Role.App)), ("role", RoleText.Format(role)),
            ("identity", caller.Identity), ("because", because));
    }

    private Status? Authorize(ServerCallContext context)
    {
        var caller = Identify(context);
        var method = _methods.Find(context.Method);
        while (true)
        {
            var roles = _roles;
            if (CheckPermission(roles, caller, method, context.Method, out var role) is { } denial)
                return Deny(context, caller, role, method, denial);
            _runningCalls[context] = new RunningCall(caller, role, method!);   // an unknown method was denied above
            if (ReferenceEquals(roles, _roles)) return null;          // otherwise check again: the role update may have missed this call
        }
    }

    private Status Deny(ServerCallContext context, ApiCaller caller, Role role, MethodAccess? method, RichError denial)
    {
        _runningCalls.TryRemove(context, out _);
        Interlocked.Increment(ref _deniedCount);
        denial.AddTo(context.ResponseTrailers);
        if (caller is ApiCaller.Browser { Session: null })
            _audit.LogRejectedConnection("a browser", "its session is unknown, has expired or was revoked");
        else
            _audit.LogDenial(
                caller.Identity, RoleText.Format(role), context.Method.TrimStart('/'),
                method is null ? AuditLog.UnknownMethodRole : RoleText.Format(method.RequiredRole));
        return denial.Status;
    }

    private void OnRequestRead(ServerCallContext context, object request)
    {
        if (!_runningCalls.TryGetValue(context, out var call) || !call.IsAudited) return;
        call.Arguments = AuditLog.FormatArguments(request);
        call.Request = request;
        call.IsDryRun = request is ReloadRequest { Apply: false } or ApplyConfigurationRequest { DryRun: true };
    }

    /// <summary>The role is resolved for each reply, because a stream may outlast it.</summary>
    private object FilterReply(ServerCallContext context, object reply) =>
        Disclosure.Filter(reply, () => AsksToWithhold(context) ? Role.Read : _roles.ResolveRole(Identify(context)).Role);

    private static bool AsksToWithhold(ServerCallContext context) =>
        context.GetHttpContext().Request.Headers[WithholdHeader.Name].Count > 0;

    private void OnCallEnded(ServerCallContext context, Status status)
    {
        if (!_runningCalls.TryRemove(context, out var call) || !call.IsAudited || call.IsDryRun) return;
        var outcome = AuditLog.FormatOutcome(status);
        _audit.LogCall(call.Caller.Identity, RoleText.Format(call.Role), call.Method.Name, call.Arguments, outcome);
        // Callers that cannot change the cluster could otherwise push its events out of the history with their logins.
        if (call.Role < Role.Operate) return;
        var error = status.StatusCode == StatusCode.OK ? null : outcome;
        _onChangeCompleted?.Invoke(new AuditedCall(GetUserName(call.Caller), call.Caller.Identity, call.Method.Name, call.Request, error)
        {
            IsFromPage = call.Caller is ApiCaller.Browser,
        });
    }

    private RichError? CheckPermission(RoleAssignments roles, ApiCaller caller, MethodAccess? method, string name, out Role role)
    {
        (role, var because) = roles.ResolveRole(caller);
        if (method is not null && (role >= method.RequiredRole || (caller is ApiCaller.PageServer && ApiCaller.PageServer.MayCall(method))))
            return null;
        var methodName = Printable.Escape(name.TrimStart('/'), 200);
        var needed = method is null ? "none" : RoleText.Format(method.RequiredRole);
        var message = method is null
            ? $"{methodName} declares no role in its proto file, so all calls to it are denied. This is a bug; please report it."
            : methodName.Contains(".ConfigurationService/", StringComparison.Ordinal) && caller is not ApiCaller.Browser
            ? $"only root on a node may read or change the managed configuration; you are {caller.Identity}."
            : $"{methodName} requires the role {needed}; you are {caller.Identity} with the role {RoleText.Format(role)} ({because}). "
              + $"{DescribeRemedy(caller, method.RequiredRole)}";
        return RichError.Of(StatusCode.PermissionDenied, DeniedReason, message,
            ("method", methodName), ("role_needed", needed), ("role", RoleText.Format(role)), ("identity", caller.Identity),
            ("because", because));
    }

    private string DescribeRemedy(ApiCaller caller, Role needed)
    {
        if (_roles.AdmitsAnonymous && caller is ApiCaller.Anonymous) return "Use the daemon's Unix socket for this call.";
        if (caller is ApiCaller.PageServer) return "This account acts only for the sessions of the web page.";
        if (caller is ApiCaller.Browser browser)
            return browser.AwaitsMembers ? "Try again in a moment." : "Run mbr page login as a user who has that role.";
        var entry = caller switch
        {
            ApiCaller.Process process => $"user:{_roles.Accounts.GetUserName(process.Peer.UserId)}",
            ApiCaller.Certificate { Names: [var name, ..] } => $"cert:{Printable.Escape(name, 200)}",
            ApiCaller.Certificate => "a certificate that has a name",
            _ => "an identifiable caller (one that uses the Unix socket or a certificate)",
        };
        return $"To allow the call, add {entry} to api.roles.{RoleText.Format(needed)} in {_configurationFile} on this node and send "
            + $"SIGHUP to the daemon. The root user needs no entry.";
    }

    private sealed record RunningCall(ApiCaller Caller, Role Role, MethodAccess Method)
    {
        /// <summary>From the web page, a test of fence devices is recorded too, although it changes nothing.</summary>
        public bool IsAudited => Method.Mutates || (Caller is ApiCaller.Browser && Method.RequiredRole == Role.Operate);

        public string Arguments { get; set; } = "";

        public object? Request { get; set; }

        /// <summary>True for a dry run: the method can change state, but this request does not ask it to.</summary>
        public bool IsDryRun { get; set; }
    }
}
