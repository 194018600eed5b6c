using System.Collections.Concurrent;
using Grpc.Core;
using Membership.Daemon.Configuration;
using Membership.Grpc.Errors;
using Membership.Grpc.Server;
using Membership.V1;
using Status = Grpc.Core.Status;

namespace Membership.Daemon.Access;

/// <summary>Authorizes every call on every listener by comparing the caller's role with the role that the method requires.</summary>
/// <remarks>Access is denied by default, both for a method that is not in the method table and for a caller that no rule matches. Thread-safe.</remarks>
internal sealed class AccessControl
{
    /// <summary>The machine-readable error reason of a denied call.</summary>
    public const string DeniedReason = "PERMISSION_DENIED";

    private readonly MethodTable _methods;
    private readonly AuditLog _audit;
    private readonly string _configurationFile;
    private readonly ConcurrentDictionary<ServerCallContext, Running> _running = new(ReferenceEqualityComparer.Instance);
    private volatile RoleBook _roles;
    private long _denied;

    public AccessControl(MethodTable methods, RoleBook roles, AuditLog audit, string configurationFile)
    {
        (_methods, _roles, _audit, _configurationFile) = (methods, roles, audit, configurationFile);
    }

    /// <summary>The number of calls denied since the daemon started.</summary>
    public long DeniedCount => Interlocked.Read(ref _denied);

    /// <summary>The current role assignments.</summary>
    public RoleBook Roles => _roles;

    /// <summary>Returns server options that route every call through this access check and the audit log.</summary>
    public GrpcServerOptions Guard(GrpcServerOptions options) => options with { Authorize = Authorize, RequestRead = RequestRead, Ended = Ended };

    /// <summary>Replaces the role assignments and terminates any running call that is no longer permitted.</summary>
    public void Replace(RoleBook roles)
    {
        _roles = roles;
        foreach (var (context, call) in _running)
        {
            if (Refusal(roles, call.Caller, call.Method, context.Method, out _) is { } refusal) context.Revoke(refusal.Status);
        }
    }

    /// <summary>Returns the caller's identity, its role and the rule that grants the role. If a method name is given, also reports whether the caller may call that method.</summary>
    public WhoAmIResponse Describe(ServerCallContext context, string method)
    {
        var caller = Caller.Of(context);
        var (role, because) = _roles.Decide(caller);
        var answer = new WhoAmIResponse { Identity = caller.Identity, Role = role, Because = because };
        if (method.Length == 0) return answer;
        var asked = _methods.Find(method) ?? throw RichError.Of(StatusCode.NotFound, "UNKNOWN_METHOD",
            $"method {Printable.Value(method)} not found. Use a name such as membership.v1.AdminService/SetVotes; the methods are defined in proto/membership/v1.", ("method", Printable.Text(method))).ToException();
        answer.Needed = asked.Needed;
        answer.Allowed = role >= asked.Needed;
        return answer;
    }

    /// <summary>Called after each state-changing call with the caller, the method, the arguments and the outcome.</summary>
    public Action<string, string, string, string> Told { get; set; } = static (_, _, _, _) => { };

    private Status? Authorize(ServerCallContext context)
    {
        var caller = Caller.Of(context);
        var method = _methods.Find(context.Method);
        while (true)
        {
            var roles = _roles;
            if (Refusal(roles, caller, method, context.Method, out var role) is { } refusal) return Deny(context, caller, role, method, refusal);
            _running[context] = new Running(caller, role, method!);   // an unknown method was denied above
            if (ReferenceEquals(roles, _roles)) return null;          // otherwise check again: the role update may have missed this call
        }
    }

    private Status Deny(ServerCallContext context, Caller caller, Role role, MethodAccess? method, RichError refusal)
    {
        _running.TryRemove(context, out _);
        Interlocked.Increment(ref _denied);
        refusal.AddTo(context.ResponseTrailers);
        _audit.Denied(caller.Identity, RoleText.Of(role), context.Method.TrimStart('/'), method is null ? AuditLog.NoMethod : RoleText.Of(method.Needed));
        return refusal.Status;
    }

    private void RequestRead(ServerCallContext context, object request)
    {
        if (!_running.TryGetValue(context, out var call) || !call.Method.Mutates) return;
        call.Arguments = AuditLog.Arguments(request);
        call.OnlyLooks = request is ReloadRequest { Apply: false };
    }

    private void Ended(ServerCallContext context, Status status)
    {
        if (!_running.TryRemove(context, out var call) || !call.Method.Mutates || call.OnlyLooks) return;
        var outcome = AuditLog.Outcome(status);
        _audit.Called(call.Caller.Identity, RoleText.Of(call.Role), call.Method.Name, call.Arguments, outcome);
        Told(call.Caller.Identity, call.Method.Name, call.Arguments, outcome);
    }

    private RichError? Refusal(RoleBook roles, Caller caller, MethodAccess? method, string name, out Role role)
    {
        (role, var because) = roles.Decide(caller);
        if (method is not null && role >= method.Needed) return null;
        var wire = Printable.Text(name.TrimStart('/'), 200);
        var needed = method is null ? "none" : RoleText.Of(method.Needed);
        var message = method is null
            ? $"{wire} declares no role in its proto file, so all calls to it are denied. This is a bug; please report it."
            : $"{wire} requires the role {needed}; you are {caller.Identity} with the role {RoleText.Of(role)} ({because}). {Remedy(caller, method.Needed)}";
        return RichError.Of(StatusCode.PermissionDenied, DeniedReason, message,
            ("method", wire), ("role_needed", needed), ("role", RoleText.Of(role)), ("identity", caller.Identity), ("because", because));
    }

    private string Remedy(Caller caller, Role needed)
    {
        var entry = caller switch
        {
            Caller.Process process => $"user:{_roles.Accounts.NameOf(process.Peer.UserId)}",
            Caller.Certificate { Names: [var name, ..] } => $"cert:{Printable.Text(name, 200)}",
            Caller.Certificate => "a certificate that has a name",
            _ => "an identifiable caller (one that uses the Unix socket or a certificate)",
        };
        return $"To allow the call, add {entry} to api.roles.{RoleText.Of(needed)} in {_configurationFile} on this node and send SIGHUP to the daemon. The root user needs no entry.";
    }

    private sealed record Running(Caller Caller, Role Role, MethodAccess Method)
    {
        public string Arguments { get; set; } = "";

        /// <summary>True for a dry run: the method can change state, but this request does not ask it to.</summary>
        public bool OnlyLooks { get; set; }
    }
}
