namespace Membership.Daemon.Access;

/// <summary>A state-changing API call that has ended.</summary>
/// <param name="User">The caller's user name, or the identity of its certificate.</param>
/// <param name="Identity">The caller as the audit log names it.</param>
/// <param name="Method">The full name of the gRPC method.</param>
/// <param name="Request">The request message, or null if the call ended before it was read.</param>
/// <param name="Error">Why the call failed, or null if it succeeded.</param>
internal sealed record AuditedCall(string User, string Identity, string Method, object? Request, string? Error)
{
    /// <summary>The caller is a user of the web page.</summary>
    public bool IsFromPage { get; init; }
}
