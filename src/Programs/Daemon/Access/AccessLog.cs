using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Access;

/// <summary>
/// Log messages for access control and auditing: event ids 6030 to 6037, 6050 to 6055 and 6057. docs/reference/log-events.md explains each
/// one.
/// </summary>
internal static partial class AccessLog
{
    [LoggerMessage(EventId = 6030, Level = LogLevel.Information, Message = "audit: {Who} ({Role}) called {Method} {Arguments}: {Outcome}")]
    public static partial void StateChangingCall(ILogger logger, string who, string role, string method, string arguments, string outcome);

    [LoggerMessage(EventId = 6031, Level = LogLevel.Warning, Message =
        "audit: {Who} ({Role}) was denied {Method}, which requires the role {Needed}. "
        + "To allow the call, add the caller to api.roles.{Needed} and send SIGHUP; otherwise investigate the caller")]
    public static partial void CallDenied(ILogger logger, string who, string role, string method, string needed);

    [LoggerMessage(EventId = 6032, Level = LogLevel.Warning, Message = "audit: repeated denial: {What} (x {Count} in {Seconds} s)")]
    public static partial void DenialRepeated(ILogger logger, string what, long count, int seconds);

    [LoggerMessage(EventId = 6033, Level = LogLevel.Warning, Message =
        "audit: {Lost} denials were not logged because there were more than {Max} in one second. All of these attempts were rejected; "
        + "investigate their source")]
    public static partial void DenialsDropped(ILogger logger, long lost, int max);

    [LoggerMessage(EventId = 6034, Level = LogLevel.Warning, Message =
        "{Path} lists {Grantee}, but this host has no such account, so the entry has no effect here. "
        + "Create the account and send SIGHUP, or use its numeric id")]
    public static partial void UnknownGrantee(ILogger logger, string path, string grantee);

    [LoggerMessage(EventId = 6035, Level = LogLevel.Information, Message =
        "reloaded roles from {File} (entries: {Count}); they apply immediately, including to running calls")]
    public static partial void RolesReloaded(ILogger logger, string file, int count);

    [LoggerMessage(EventId = 6036, Level = LogLevel.Error, Message =
        "roles were not reloaded; the previous roles remain active: {Mistake}")]
    public static partial void RolesNotReloaded(ILogger logger, string mistake);

    [LoggerMessage(EventId = 6037, Level = LogLevel.Warning, Message =
        "api.roles grants roles to local users, but only the owner and group can access the socket directory {Directory}. "
        + "Run: chmod o+x {Directory}")]
    public static partial void SocketDirectoryInaccessible(ILogger logger, string directory);

    [LoggerMessage(EventId = 6050, Level = LogLevel.Information, Message =
        "listening for remote clients at {Address} with the certificate {Subject}, valid until {Until}")]
    public static partial void TcpListening(ILogger logger, string address, string subject, string until);

    [LoggerMessage(EventId = 6051, Level = LogLevel.Information, Message =
        "reloaded certificates: {Subject}, valid until {Until}; new connections use this certificate")]
    public static partial void CertificateReloaded(ILogger logger, string subject, string until);

    [LoggerMessage(EventId = 6052, Level = LogLevel.Error, Message =
        "certificates were not reloaded; the previous certificates remain active: {Mistake}")]
    public static partial void CertificateNotReloaded(ILogger logger, string mistake);

    [LoggerMessage(EventId = 6053, Level = LogLevel.Warning, Message =
        "the certificate {File} or one of its CA certificates expires in {Days} days, on {Until}; remote clients will then be rejected. "
        + "Issue a new certificate (mbr ca issue) and install it; no restart is needed")]
    public static partial void CertificateExpiring(ILogger logger, string file, int days, string until);

    [LoggerMessage(EventId = 6054, Level = LogLevel.Error, Message =
        "the certificate {File} or one of its CA certificates expired on {Until}; remote clients are rejected. "
        + "Issue a new certificate (mbr ca issue) and install it; no restart is needed")]
    public static partial void CertificateExpired(ILogger logger, string file, string until);

    [LoggerMessage(EventId = 6055, Level = LogLevel.Warning, Message = "rejected a connection from {Remote}: {Why}")]
    public static partial void ConnectionRefused(ILogger logger, string remote, string why);

    [LoggerMessage(EventId = 6057, Level = LogLevel.Warning, Message =
        "api.tcp specifies the network {Network}, but this host has no address in it yet; remote clients can connect once it has one. "
        + "Assign an address, or correct api.tcp")]
    public static partial void ListenAddressNotAssigned(ILogger logger, string network);

    [LoggerMessage(EventId = 6058, Level = LogLevel.Warning, Message =
        "listening on http://{Address} without encryption or authentication: {Audience} can read the status, take locks, "
        + "read and send group messages and serve resources (role app)")]
    public static partial void PlaintextListening(ILogger logger, string address, string audience);

    [LoggerMessage(EventId = 6059, Level = LogLevel.Warning, Message =
        "development mode: a single node without redundancy, not for production. {Connecting}")]
    public static partial void DevelopmentMode(ILogger logger, string connecting);
}
