using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Nodes;

/// <summary>The log messages about membership-corosync.</summary>
internal static partial class BridgeTieLog
{
    [LoggerMessage(EventId = 6170, Level = LogLevel.Information, Message =
        "This node serves corosync's clients, so it joins the cluster only with membership-corosync. Run: systemctl start corosync. "
        + "To run the node without it from now on, delete {Mark}.")]
    public static partial void Waiting(ILogger logger, string mark);

    [LoggerMessage(EventId = 6171, Level = LogLevel.Information, Message =
        "membership-corosync has started. From now on, the daemon stops when it stops.")]
    public static partial void Tied(ILogger logger);

    [LoggerMessage(EventId = 6172, Level = LogLevel.Warning, Message =
        "Cannot write {Mark}: {Reason} At its next start, the daemon may join the cluster without membership-corosync.")]
    public static partial void NotMarked(ILogger logger, string mark, string reason);
}
