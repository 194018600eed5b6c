using System.Net;
using Membership.Settings;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.HostNames;

/// <summary>The log messages about host names in links.</summary>
internal static partial class HostNameLog
{
    [LoggerMessage(EventId = 6150, Level = LogLevel.Information, Message = "using the address {Address} for {Link}")]
    public static partial void AddressChanged(ILogger logger, IPAddress address, LinkAddress link);

    [LoggerMessage(EventId = 6151, Level = LogLevel.Warning, Message = "{Fault}. Check DNS and /etc/hosts: getent ahosts {Host}")]
    public static partial void FaultFound(ILogger logger, string fault, string host);

    [LoggerMessage(EventId = 6152, Level = LogLevel.Warning, Message =
        "cannot read or write {Path}, so this node needs DNS to find its peers after a start: {Why}")]
    public static partial void FileUnusable(ILogger logger, string path, string why);

    [LoggerMessage(EventId = 6153, Level = LogLevel.Warning, Message =
        "cannot list the addresses of this host, so the links keep their addresses until the next attempt: {Why}")]
    public static partial void InterfacesUnreadable(ILogger logger, string why);
}
