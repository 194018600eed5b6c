using System.Globalization;
using Grpc.Core;
using Membership.Grpc.Errors;
using Membership.Requests;

namespace Membership.Daemon.Locks;

/// <summary>Creates the gRPC errors of the lock service. The error codes are part of the API.</summary>
internal static class LockErrors
{
    /// <summary>Creates the error for a client that has lost all its locks.</summary>
    public static RpcException LocksLost(string reason) => RichError.Of(StatusCode.Aborted, "LOCKS_LOST", reason).ToException();

    /// <summary>Creates the error that ends the session of a client which may reclaim its locks under its chosen lease.</summary>
    public static RpcException LocksReserved(string reason) => RichError.Of(StatusCode.Aborted, "LOCKS_RESERVED", reason).ToException();

    /// <summary>Creates the error for a chosen lease above the limit.</summary>
    public static RpcException LeaseTooLong(TimeSpan lease, TimeSpan limit) => RichError.Of(
        StatusCode.InvalidArgument, "LOCK_LEASE_TOO_LONG",
        string.Create(
            CultureInfo.InvariantCulture,
            $"a lease of {lease.TotalSeconds} s is above this cluster's limit of {limit.TotalSeconds} s (api.lock_lease_max)"),
        ("limit_ms", limit.TotalMilliseconds.ToString(CultureInfo.InvariantCulture))).ToException();

    /// <summary>Creates the error for a valid request that was rejected because too many are in flight. The client may retry.</summary>
    public static RpcException TooManyRequestsInFlight() =>
        RichError.Of(StatusCode.ResourceExhausted, "TOO_MANY_OPERATIONS", LockRequestHandler.TooManyInFlightMessage).ToException();

    /// <summary>Creates the error for a session name that no daemon of this cluster issued.</summary>
    public static RpcException UnknownSession() =>
        RichError
            .Of(StatusCode.InvalidArgument, "LOCK_SESSION_UNKNOWN", "unknown session name: it was not issued by a daemon of this cluster")
            .ToException();
}
