using Microsoft.Extensions.Logging;

namespace Membership.Grpc.Server.Calls;

/// <summary>The gRPC server's log messages, with event ids 6900 to 6919 in the daemon's range.</summary>
internal static partial class ServerLog
{
    [LoggerMessage(EventId = 6900, Level = LogLevel.Error, Message =
        "The call {Method} from {Peer} failed with an unexpected exception; the client received {Status}. "
        + "Please report this with the trace below.")]
    public static partial void HandlerFailed(ILogger logger, Exception exception, string method, string peer, string status);
}
