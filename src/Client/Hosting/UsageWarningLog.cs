using Microsoft.Extensions.Logging;

namespace Membership.Client;

/// <summary>The default destination of <see cref="MembershipClientOptions.Warning"/> in a host.</summary>
internal static partial class UsageWarningLog
{
    [LoggerMessage(EventId = 5121, Level = LogLevel.Warning, Message = "{Warning}")]
    public static partial void LogUsageWarning(this ILogger logger, string warning);
}
