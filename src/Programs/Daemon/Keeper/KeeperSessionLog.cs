using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Keeper;

/// <summary>The log messages about the local keeper.</summary>
internal static partial class KeeperSessionLog
{
    [LoggerMessage(EventId = 5001, Level = LogLevel.Information, Message =
        "Node {Node}: connected to the keeper in {Directory}, which holds {Count} resources.")]
    public static partial void Connected(ILogger logger, string node, string directory, int count);

    [LoggerMessage(EventId = 5002, Level = LogLevel.Warning, Message =
        "Node {Node}: lost the connection to the keeper in {Directory}. Its resources keep running while this node's lease is valid. "
        + "Reconnecting.")]
    public static partial void ConnectionLost(ILogger logger, string node, string directory);

    [LoggerMessage(EventId = 5003, Level = LogLevel.Error, Message =
        "Node {Node}: no keeper is responding in {Directory}. No resource can start on this node, and its resources cannot move until the "
        + "keeper confirms that they have stopped. Start membership-keeper or read its log.")]
    public static partial void Unresponsive(ILogger logger, string node, string directory);

    [LoggerMessage(EventId = 5010, Level = LogLevel.Warning, Message = "Node {Node}: resource {Resource} is unhealthy: {Reason}")]
    public static partial void ResourceUnhealthy(ILogger logger, string node, string resource, string reason);

    [LoggerMessage(EventId = 5005, Level = LogLevel.Error, Message =
        "Node {Node}: the keeper rejected a command that it did not understand: {Reason}. "
        + "Run the same version of membershipd and membership-keeper.")]
    public static partial void CommandRejected(ILogger logger, string node, string reason);

    [LoggerMessage(EventId = 5009, Level = LogLevel.Information, Message =
        "Node {Node}: the keeper is shutting down and will not restart. Its resources are being stopped and will start on other nodes. "
        + "Run `systemctl start membership-keeper` to let this node run resources again.")]
    public static partial void ShuttingDown(ILogger logger, string node);

    [LoggerMessage(EventId = 5007, Level = LogLevel.Information, Message =
        "Node {Node}: resources keep running without a daemon for up to {Seconds} s, so that the restarted daemon can adopt them. "
        + "After that, other nodes start the non-exclusive resources.")]
    public static partial void ResourcesKeptRunning(ILogger logger, string node, int seconds);

    [LoggerMessage(EventId = 5008, Level = LogLevel.Information, Message =
        "Node {Node}: resources that an operator put on hold keep running here without a daemon. No other node will start them.")]
    public static partial void HeldResourcesKeptRunning(ILogger logger, string node);

    [LoggerMessage(EventId = 5011, Level = LogLevel.Information, Message =
        "Node {Node}: watchdog self-fencing is active, so other nodes can take over its exclusive resources without an operator if it is "
        + "isolated: {Reason}.")]
    public static partial void WatchdogArmed(ILogger logger, string node, string reason);

    [LoggerMessage(EventId = 5012, Level = LogLevel.Warning, Message =
        "Node {Node}: other nodes cannot rely on this node's watchdog for self-fencing: {Reason}.")]
    public static partial void WatchdogUnusable(ILogger logger, string node, string reason);

    [LoggerMessage(EventId = 5013, Level = LogLevel.Error, Message =
        "Node {Node}: the running keeper is older than release 0.3.0, and this daemon cannot use it. Run "
        + "`systemctl restart membership-keeper`, or without systemd send the keeper SIGTERM. Its resources keep running if it is "
        + "restarted before their lease ends.")]
    public static partial void KeeperTooOld(ILogger logger, string node);

    [LoggerMessage(EventId = 5014, Level = LogLevel.Warning, Message =
        "Node {Node}: the other nodes did not acknowledge within {Seconds} s that this node is stopping cleanly. They may treat it as "
        + "failed.")]
    public static partial void DepartureTimedOut(ILogger logger, string node, int seconds);

    [LoggerMessage(EventId = 5006, Level = LogLevel.Error, Message = "Node {Node}: failed to start the keeper: {Reason}")]
    public static partial void StartFailed(ILogger logger, string node, string reason);

    [LoggerMessage(EventId = 5015, Level = LogLevel.Information, Message =
        "Node {Node}: stopping this node's resources first, because {Resource} cannot run while the daemon restarts.")]
    public static partial void StoppingBeforeRestart(ILogger logger, string node, string resource);

    [LoggerMessage(EventId = 5020, Level = LogLevel.Information, Message =
        "Node {Node}: staying in the cluster until the resources that depend on this node's vote have stopped.")]
    public static partial void StayingForQuorum(ILogger logger, string node);

    [LoggerMessage(EventId = 5021, Level = LogLevel.Warning, Message =
        "Node {Node}: resources on other nodes have not stopped within their stop timeouts. This node leaves, and they lose their lease.")]
    public static partial void LeavingDespiteResources(ILogger logger, string node);

    [LoggerMessage(EventId = 5022, Level = LogLevel.Warning, Message =
        "Node {Node}: the other nodes cannot acknowledge this restart. Resources that the grace protects keep running, and the others "
        + "are stopped. Restart one daemon at a time to avoid this.")]
    public static partial void RestartingWithinGrace(ILogger logger, string node);

    [LoggerMessage(EventId = 5023, Level = LogLevel.Information, Message =
        "Node {Node} is about to fence another node. The daemon restarts when that is done, or after 45 s.")]
    public static partial void FencingBeforeRestart(ILogger logger, string node);
}
