using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Membership.Daemon.Configuration;
using Membership.Daemon.Counting;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams.Lanes;
using Membership.Grpc.Server;
using Membership.Grpc.Server.Tls;
using Membership.Grpc.Tls;
using Membership.Grpc.Unix;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Access;

/// <summary>Sets up client access to the API: the listeners, authentication, authorization and the audit log.</summary>
/// <remarks>Created before the server starts. The background loop and <see cref="Apply"/> may run on any thread.</remarks>
internal sealed class ClientAccess : IAbility
{
    /// <summary>A daily warning is logged for a certificate that expires within this period.</summary>
    public static readonly TimeSpan EndingWithin = TimeSpan.FromDays(14);

    private static readonly TimeSpan AuditPace = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan CertificatePace = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan WarnPace = TimeSpan.FromDays(1);

    private readonly ClusterConfiguration _configuration;
    private readonly string _socket;
    private readonly string _lanes;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly AuditLog _audit;
    private readonly TlsCredentials? _credentials;
    private readonly TlsListener? _tls;
    private long? _warned;

    private ClientAccess(ClusterConfiguration configuration, string socket, (IPEndPoint At, IPNetwork? Awaited)? tcp, TlsCredentials? credentials, ILogger logger, DaemonCounters counters, TimeProvider time)
    {
        (_configuration, _socket, _lanes, _credentials, _logger, _time) = (configuration, socket, socket + LaneDoor.Suffix, credentials, logger, time);
        _audit = new AuditLog(logger, _time, counters);
        Control = new AccessControl(MethodTable.Read(), ReadRoles(configuration.Api), _audit, configuration.File);
        if (tcp is not { } place || credentials is null) return;
        _tls = new TlsListener(place.At, credentials) { Refused = _audit.ConnectionRefused, Within = place.Awaited };
        credentials.Changed += identity => AccessLog.CertificateReloaded(_logger, identity.Certificate.Subject, Date(identity.ExpiresAt));
        credentials.Refused += refused => AccessLog.CertificateNotReloaded(_logger, refused.Message);
    }

    /// <summary>Decides which caller may call which method.</summary>
    public AccessControl Control { get; }

    /// <summary>The time until the TCP listener's certificate or one of its CA certificates expires. Negative after expiry, and null without a TCP listener.</summary>
    public TimeSpan? CertificateLeft => _credentials is null ? null : _credentials.Current.ExpiresAt - _time.GetUtcNow().UtcDateTime;

    /// <summary>Loads the roles and certificates and prepares the socket directory.</summary>
    /// <param name="configuration">The cluster configuration.</param>
    /// <param name="self">The local node.</param>
    /// <param name="socket">The path of the Unix socket for local clients.</param>
    /// <param name="logger">The logger, which also receives the audit log.</param>
    /// <param name="counters">Counts denied calls and dropped audit log lines.</param>
    /// <param name="time">The clock for flushing the audit log, polling the certificate files and checking their expiry.</param>
    /// <exception cref="StartException">Exit code 78: a certificate cannot be used. Exit code 74: the socket path cannot be used.</exception>
    public static ClientAccess Open(ClusterConfiguration configuration, NodeConfiguration self, string socket, ILogger logger, DaemonCounters counters, TimeProvider time)
    {
        var access = Make(configuration, self, socket, logger, counters, time);
        ApiSocket.Prepare(socket, access.Control.Roles.AdmitsOthers);
        access.CheckDirectory();
        return access;
    }

    /// <summary>Returns the gRPC server's settings and listeners. Every call is authorized by <see cref="Control"/> and counted in the metrics.</summary>
    public GrpcServerSettings Settings(GrpcServerOptions options, CallMetrics calls, ILoggerFactory loggers) => new()
    {
        SocketPath = _socket,
        SocketMode = ApiSocket.Mode(Control.Roles.AdmitsOthers),
        SocketRefused = _audit.ConnectionRefused,
        Tls = _tls,
        Options = calls.Measure(Control.Guard(options)),
        LoggerFactory = loggers,
    };

    /// <summary>Opens the fast-path socket for local sessions, with the same permissions as the API socket. Returns null if its path would be too long for a Unix socket.</summary>
    /// <exception cref="StartException">Exit code 74: the socket path cannot be used.</exception>
    public LaneDoor? OpenLanes(ClientSockets? sockets, int requestBytesMax)
    {
        if (sockets is null || Encoding.UTF8.GetByteCount(_lanes) > ConfigurationReader.SocketPathBytesMax) return null;
        ApiSocket.Prepare(_lanes, Control.Roles.AdmitsOthers);
        try
        {
            return new LaneDoor(_lanes, ApiSocket.Mode(Control.Roles.AdmitsOthers), sockets, requestBytesMax);
        }
        catch (Exception unusable) when (unusable is IOException or UnauthorizedAccessException or SocketException)
        {
            throw new StartException(ExitCode.InputOutput, $"{_lanes}: cannot listen on the fast-path socket for local sessions: {unusable.Message} Choose another socket with --socket PATH.");
        }
    }

    /// <summary>Logs the address for remote clients. Called once the server is listening.</summary>
    public void Started()
    {
        if (_tls is null || _credentials is null) return;
        var identity = _credentials.Current;
        if (_tls.Within is { } awaited) AccessLog.NoAddressYet(_logger, awaited.ToString());
        AccessLog.TcpServed(_logger, _tls.Address.ToString(), identity.Certificate.Subject, Date(identity.ExpiresAt));
        WarnOfTheEnd();
    }

    /// <summary>Applies the roles of a reloaded configuration, updates the socket permissions to match, and reloads the certificates if they have changed.</summary>
    public void Apply(ApiConfiguration api)
    {
        var roles = ReadRoles(api);
        Control.Replace(roles);
        foreach (var socket in new[] { _socket, _lanes }.Where(File.Exists)) File.SetUnixFileMode(socket, ApiSocket.Mode(roles.AdmitsOthers));
        CheckDirectory();
        AccessLog.RolesReloaded(_logger, _configuration.File, api.Roles.Count);
        _tls?.Refresh();
    }

    /// <summary>Applies the roles of a reloaded configuration file. If the file has errors, logs them and changes nothing.</summary>
    public void Reload(ConfigurationResult file)
    {
        if (file.Configuration is { } read) Apply(read.Api);
        foreach (var mistake in file.Mistakes) AccessLog.RolesNotReloaded(_logger, mistake.ToString());
    }

    IEnumerable<Task> IAbility.Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken)];

    /// <summary>Periodically flushes the audit log, reloads changed certificates and warns before they expire. Runs until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(AuditPace, _time);
        var looked = _time.GetTimestamp();
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken))
            {
                _audit.Flush();
                if (_time.GetElapsedTime(looked) < CertificatePace) continue;
                looked = _time.GetTimestamp();
                _tls?.Refresh();
                WarnOfTheEnd();
            }
        }
        catch (OperationCanceledException)
        {
            // The daemon is stopping.
        }
        _audit.FlushAll();
    }

    private static ClientAccess Make(ClusterConfiguration configuration, NodeConfiguration self, string socket, ILogger logger, DaemonCounters counters, TimeProvider time)
    {
        if (configuration.Api.Tcp is not { } tcp) return new ClientAccess(configuration, socket, null, null, logger, counters, time);
        var place = TcpPlace.Resolve(tcp, self.Links.Select(link => link.Address), TcpPlace.OfThisMachine());
        try
        {
            return new ClientAccess(configuration, socket, place, TlsCredentials.Load(configuration.Api.Tls), logger, counters, time);
        }
        catch (TlsFileException unusable)
        {
            throw new StartException(ExitCode.Configuration, $"{unusable.Message} (api.tls of {configuration.File})");
        }
    }

    private RoleBook ReadRoles(ApiConfiguration api)
    {
        var roles = new RoleBook(api.Roles, LocalAccounts.Read(), UnixPeer.OwnUserId);
        foreach (var unknown in roles.Unknown) AccessLog.UnknownGrantee(_logger, unknown.Path, Printable.Text(unknown.Text));
        return roles;
    }

    private void CheckDirectory()
    {
        var directory = Path.GetDirectoryName(_socket)!;   // the path is absolute
        if (Control.Roles.AdmitsOthers && (File.GetUnixFileMode(directory) & UnixFileMode.OtherExecute) == 0) AccessLog.DirectoryClosed(_logger, directory);
    }

    private void WarnOfTheEnd()
    {
        if (_credentials is null || CertificateLeft is not { } left) return;
        var until = _credentials.Current.ExpiresAt;
        if (left > EndingWithin)
        {
            _warned = null;
            return;
        }
        if (_warned is { } before && _time.GetElapsedTime(before) < WarnPace) return;
        _warned = _time.GetTimestamp();
        if (left <= TimeSpan.Zero) AccessLog.CertificateEnded(_logger, _configuration.Api.Tls.Certificate, Date(until));
        else AccessLog.CertificateEnding(_logger, _configuration.Api.Tls.Certificate, (int)left.TotalDays, Date(until));
    }

    private static string Date(DateTime utc) => utc.ToString("yyyy-MM-dd HH:mm 'UTC'", CultureInfo.InvariantCulture);
}
