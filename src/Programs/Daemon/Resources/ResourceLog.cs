using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Resources;

/// <summary>The log messages that the resources of the keeper and those of clients share.</summary>
internal static partial class ResourceLog
{
    [LoggerMessage(EventId = 5004, Level = LogLevel.Warning, Message = "Node {Node}: resource {Resource} failed on this node: {Reason}")]
    public static partial void ResourceFailed(ILogger logger, string node, string resource, string reason);
}
