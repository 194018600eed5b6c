using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Configuration.Install;

/// <summary>Log messages of the managed configuration. docs/reference/log-events.md explains each one.</summary>
internal static partial class DistributionLog
{
    [LoggerMessage(EventId = 6080, Level = LogLevel.Information, Message =
        "installed version {Version} of the configuration, applied by {Author}, as {File}")]
    public static partial void Installed(ILogger logger, ulong version, string author, string file);

    [LoggerMessage(EventId = 6081, Level = LogLevel.Error, Message =
        "cannot install the desired version of the configuration, and will keep trying: {Reason}")]
    public static partial void NotInstalled(ILogger logger, string reason);
}
