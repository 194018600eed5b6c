using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Alerts;

/// <summary>The log messages about alerts.</summary>
internal static partial class AlertLog
{
    [LoggerMessage(EventId = 6400, Level = LogLevel.Information, Message = "Node {Node}: sent an alert with {Events} to {Receiver}.")]
    public static partial void Sent(ILogger logger, string node, string events, string receiver);

    [LoggerMessage(EventId = 6401, Level = LogLevel.Warning, Message =
        "Node {Node}: cannot send an alert to {Receiver}: {Reason}. The members retry in turn. After a repair, run mbr alert test.")]
    public static partial void Failed(ILogger logger, string node, string receiver, string reason);

    [LoggerMessage(EventId = 6402, Level = LogLevel.Error, Message =
        "Node {Node}: gave up on {Events} for {Receiver}, whose delivery no member has reported. Run mbr history to see the events.")]
    public static partial void Dropped(ILogger logger, string node, string events, string receiver);
}
