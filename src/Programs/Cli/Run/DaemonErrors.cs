using System.Security;
using Grpc.Core;
using Membership.Client;

namespace Membership.Cli.Run;

/// <summary>Translates failures of daemon calls into errors from the catalogue.</summary>
internal static class DaemonErrors
{
    /// <summary>Returns the catalogue error that corresponds to <paramref name="failure"/>.</summary>
    /// <param name="failure">The exception thrown by the SDK.</param>
    /// <param name="socket">The daemon's socket path or remote address.</param>
    public static CliException Translate(MembershipException failure, string socket)
    {
        var detail = failure.Detail.TrimEnd('.');
        if (FindInnerException<SecurityException>(failure) is not null)
            return new CliException(ErrorCatalogue.UntrustedSocketOwner, failure, ("socket", socket), ("detail", detail));
        if (FindInnerException<RpcException>(failure) is not { } rpcError)
            return TranslateWithoutStatus(failure, socket, detail);
        // The server speaks HTTP/2 but not gRPC.
        if (rpcError.Status.Detail.StartsWith("Bad gRPC response", StringComparison.Ordinal))
            return new CliException(ErrorCatalogue.NotADaemon, failure, ("socket", socket), ("detail", detail));
        if (rpcError.StatusCode == StatusCode.Unavailable || rpcError.Status.DebugException is not null)
            return new CliException(ErrorCatalogue.ConnectionLost, failure, ("socket", socket), ("detail", detail));
        return rpcError.StatusCode == StatusCode.DeadlineExceeded
            ? new CliException(ErrorCatalogue.TimedOut, failure, ("socket", socket), ("timeout", "its deadline"), ("doing", detail))
            : new CliException(GetEntry(rpcError.StatusCode), failure, ("socket", socket), ("detail", $"{detail} ({rpcError.StatusCode})"));
    }

    // Handles failures without a gRPC status: the daemon closed a stream or reported the reason inside the stream.
    private static CliException TranslateWithoutStatus(MembershipException failure, string socket, string detail) => failure.Reason switch
    {
        MembershipReason.CutOff => new CliException(ErrorCatalogue.GroupReaderDisconnected, failure, ("detail", detail), ("from", "")),
        MembershipReason.TimedOut =>
            new CliException(ErrorCatalogue.TimedOut, failure, ("socket", socket), ("timeout", "its deadline"), ("doing", detail)),
        MembershipReason.Internal => new CliException(ErrorCatalogue.InvalidResponse, failure, ("socket", socket), ("detail", detail)),
        _ => new CliException(ErrorCatalogue.StreamEnded, failure, ("socket", socket)),
    };

    private static ErrorEntry GetEntry(StatusCode code) => code switch
    {
        StatusCode.PermissionDenied or StatusCode.Unauthenticated => ErrorCatalogue.PermissionDenied,
        StatusCode.NotFound or StatusCode.OutOfRange => ErrorCatalogue.NotFound,
        StatusCode.Unimplemented => ErrorCatalogue.Unsupported,
        StatusCode.FailedPrecondition or StatusCode.InvalidArgument or StatusCode.DataLoss => ErrorCatalogue.InvalidDaemonState,
        StatusCode.ResourceExhausted or StatusCode.Aborted => ErrorCatalogue.TemporarilyUnavailable,
        _ => ErrorCatalogue.DaemonFailed,
    };

    private static T? FindInnerException<T>(Exception? exception) where T : Exception
    {
        for (; exception is not null;
            exception = exception is RpcException rpcError ? rpcError.Status.DebugException : exception.InnerException)
            if (exception is T found)
                return found;
        return null;
    }
}
