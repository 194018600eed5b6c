using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Witness;

/// <summary>
/// The log events about the witness: ids 2100 to 2119 on the witness, and 2120 to 2139 on a node. Ids are never reused.
/// docs/reference/log-events.md explains each one.
/// </summary>
internal static partial class WitnessLog
{
    [LoggerMessage(EventId = 2100, Level = LogLevel.Information, Message =
        "witness {Version} ready at {Address} for {Clusters}; grants are stored in {Directory}")]
    public static partial void Ready(ILogger logger, string version, string address, string clusters, string directory);

    [LoggerMessage(EventId = 2101, Level = LogLevel.Information, Message =
        "cluster {Cluster}: node {Node} ({NodeId}) started a session, algorithm {Algorithm}")]
    public static partial void SessionStarted(ILogger logger, string cluster, string node, int nodeId, string algorithm);

    [LoggerMessage(EventId = 2102, Level = LogLevel.Information, Message =
        "cluster {Cluster}: the session of node {Node} ended: {Why}. Any grant stays valid until its lease expires")]
    public static partial void SessionEnded(ILogger logger, string cluster, string node, string why);

    [LoggerMessage(EventId = 2103, Level = LogLevel.Information, Message = "cluster {Cluster}: grant {Epoch} for ring {Ring}: {Reason}")]
    public static partial void Granted(ILogger logger, string cluster, ulong epoch, string ring, string reason);

    [LoggerMessage(EventId = 2104, Level = LogLevel.Warning, Message = "{Warning}")]
    public static partial void GrantUnreadable(ILogger logger, string warning);

    [LoggerMessage(EventId = 2105, Level = LogLevel.Warning, Message = "rejected {Remote}: {Why}")]
    public static partial void Refused(ILogger logger, string remote, string why);

    [LoggerMessage(EventId = 2106, Level = LogLevel.Information, Message =
        "{Signal}: the witness is stopping; its grants stay valid until their leases expire")]
    public static partial void Stopping(ILogger logger, string signal);

    [LoggerMessage(EventId = 2107, Level = LogLevel.Critical, Message = "the witness is stopping with exit code {Code}: {Why}")]
    public static partial void Failed(ILogger logger, int code, string why);

    [LoggerMessage(EventId = 2108, Level = LogLevel.Warning, Message = "certificates were not reloaded: {Why}")]
    public static partial void CertificatesNotReloaded(ILogger logger, string why);

    [LoggerMessage(EventId = 2109, Level = LogLevel.Information, Message = "certificates reloaded; the earliest expiry is {ExpiresAt}")]
    public static partial void CertificatesReloaded(ILogger logger, string expiresAt);

    [LoggerMessage(EventId = 2110, Level = LogLevel.Warning, Message =
        "{Lost} rejections were not logged, because there were more than {Max} per second; find out which host is connecting")]
    public static partial void RejectionsSuppressed(ILogger logger, long lost, int max);

    [LoggerMessage(EventId = 2111, Level = LogLevel.Warning, Message =
        "cannot notify the service manager that the witness is ready: {Why}")]
    public static partial void NotifyFailed(ILogger logger, string why);

    [LoggerMessage(EventId = 2120, Level = LogLevel.Information, Message = "witness {Address}: session started")]
    public static partial void Connected(ILogger logger, string address);

    [LoggerMessage(EventId = 2121, Level = LogLevel.Warning, Message =
        "witness {Address}: no session: {Why}. Any votes already granted stay valid for {RestMs} ms; retrying every {RetryMs} ms")]
    public static partial void Unreachable(ILogger logger, string address, string why, long restMs, long retryMs);

    [LoggerMessage(EventId = 2122, Level = LogLevel.Information, Message = "witness {Address}: ring {Ring}: {Verdict}: {Reason}")]
    public static partial void ResponseReceived(ILogger logger, string address, string ring, string verdict, string reason);

    [LoggerMessage(EventId = 2123, Level = LogLevel.Warning, Message =
        "witness {Address}: the grant for ring {Ring} expired without renewal, so the witness's votes no longer count. "
        + "Check that the witness is running and reachable")]
    public static partial void LeaseExpired(ILogger logger, string address, string ring);

    [LoggerMessage(EventId = 2124, Level = LogLevel.Warning, Message =
        "heuristics: {Command} {Outcome}; this lowers the score of this node's partition at the witness")]
    public static partial void HeuristicFailed(ILogger logger, string command, string outcome);

    [LoggerMessage(EventId = 2125, Level = LogLevel.Information, Message = "heuristics: all commands succeeded")]
    public static partial void HeuristicsPassed(ILogger logger);
}
