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
        if (Find<SecurityException>(failure) is not null)
            return new CliException(ErrorCatalogue.ForeignServer, failure, ("socket", socket), ("detail", detail));
        if (Find<RpcException>(failure) is not { } call)
            return WithoutStatus(failure, socket, detail);
        // The server speaks HTTP/2 but not gRPC.
        if (call.Status.Detail.StartsWith("Bad gRPC response", StringComparison.Ordinal))
            return new CliException(ErrorCatalogue.NotADaemon, failure, ("socket", socket), ("detail", detail));
        if (call.StatusCode == StatusCode.Unavailable || call.Status.DebugException is not null)
            return new CliException(ErrorCatalogue.ConnectionLost, failure, ("socket", socket), ("detail", detail));
        return call.StatusCode == StatusCode.DeadlineExceeded
            ? new CliException(ErrorCatalogue.TimedOut, failure, ("socket", socket), ("timeout", "its deadline"), ("doing", detail))
            : new CliException(EntryOf(call.StatusCode), failure, ("socket", socket), ("detail", $"{detail} ({call.StatusCode})"));
    }

    // Handles failures without a gRPC status: the daemon closed a stream or reported the reason inside the stream.
    private static CliException WithoutStatus(MembershipException failure, string socket, string detail) => failure.Reason switch
    {
        MembershipReason.CutOff => new CliException(ErrorCatalogue.GroupCutOff, failure, ("detail", detail), ("from", "")),
        MembershipReason.TimedOut => new CliException(ErrorCatalogue.TimedOut, failure, ("socket", socket), ("timeout", "its deadline"), ("doing", detail)),
        MembershipReason.Internal => new CliException(ErrorCatalogue.BadAnswer, failure, ("socket", socket), ("detail", detail)),
        _ => new CliException(ErrorCatalogue.StreamEnded, failure, ("socket", socket)),
    };

    private static ErrorEntry EntryOf(StatusCode code) => code switch
    {
        StatusCode.PermissionDenied or StatusCode.Unauthenticated => ErrorCatalogue.Refused,
        StatusCode.NotFound or StatusCode.OutOfRange => ErrorCatalogue.NotFound,
        StatusCode.Unimplemented => ErrorCatalogue.NotOffered,
        StatusCode.FailedPrecondition or StatusCode.InvalidArgument or StatusCode.DataLoss => ErrorCatalogue.WrongState,
        StatusCode.ResourceExhausted or StatusCode.Aborted => ErrorCatalogue.NotObtained,
        _ => ErrorCatalogue.DaemonFailed,
    };

    private static T? Find<T>(Exception? exception) where T : Exception
    {
        for (; exception is not null; exception = exception is RpcException call ? call.Status.DebugException : exception.InnerException)
            if (exception is T found)
                return found;
        return null;
    }
}
