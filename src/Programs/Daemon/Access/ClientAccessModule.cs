using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Membership.Configuration;
using Membership.Daemon.Metrics;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams.FastPath;
using Membership.Grpc.Server;
using Membership.Grpc.Server.Tls;
using Membership.Grpc.Tls;
using Membership.Grpc.Unix;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Access;

/// <summary>Sets up client access to the API: the listeners, authentication, authorization and the audit log.</summary>
/// <remarks>Created before the server starts. The background loop and <see cref="ApplyApiConfiguration"/> may run on any thread.</remarks>
internal sealed class ClientAccessModule : IDaemonModule
{
    /// <summary>A daily warning is logged for a certificate that expires within this period.</summary>
    public static readonly TimeSpan ExpiryWarningPeriod = TimeSpan.FromDays(14);

    private static readonly TimeSpan AuditFlushInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan CertificateCheckInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ExpiryWarningInterval = TimeSpan.FromDays(1);

    private readonly ClusterConfiguration _configuration;
    private readonly string _socketPath;
    private readonly string _fastPathSocketPath;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly AuditLog _audit;
    private readonly TlsCredentials? _credentials;
    private readonly TlsListener? _tls;
    private IPEndPoint? _plaintextEndpoint;
    private long? _lastExpiryWarning;

    private ClientAccessModule(
        ClusterConfiguration configuration,
        string socket,
        (IPEndPoint At, IPNetwork? Awaited)? tcp,
        TlsCredentials? credentials,
        ILogger logger,
        DaemonCounters counters,
        TimeProvider time,
        Action<AuditedCall>? onChangeCompleted)
    {
        (_configuration, _socketPath, _fastPathSocketPath, _credentials, _logger, _time) =
            (configuration, socket, socket + FastPathListener.SocketPathSuffix, credentials, logger, time);
        _audit = new AuditLog(logger, _time, counters);
        AccessControl = new AccessControl(
            MethodAccessTable.CreateDefault(), ReadRoles(configuration.Api), _audit, configuration.FilePath, onChangeCompleted);
        AccessControl.Logins.Settings = configuration.Api.Login;
        if (tcp is not { } endpoint || credentials is null) return;
        _tls = new TlsListener(endpoint.At, credentials)
        {
            Refused = _audit.LogRejectedConnection,
            Within = endpoint.Awaited,
            AllowsTls12 = configuration.Api.AllowsTls12,
        };
        credentials.Changed +=
            identity => AccessLog.CertificateReloaded(_logger, identity.Certificate.Subject, FormatDate(identity.ExpiresAt));
        credentials.Refused += refused => AccessLog.CertificateNotReloaded(_logger, refused.Message);
    }

    /// <summary>Decides which caller may call which method.</summary>
    public AccessControl AccessControl { get; }

    /// <summary>
    /// The time until the TCP listener's certificate or one of its CA certificates expires. Negative after expiry, and null without a TCP
    /// listener.
    /// </summary>
    public TimeSpan? CertificateTimeRemaining =>
        _credentials is null ? null : _credentials.Current.ExpiresAt - _time.GetUtcNow().UtcDateTime;

    /// <summary>True if a user with a role, or the page server's account, must be able to open the API socket.</summary>
    private bool AdmitsOtherUsers =>
        AccessControl.Roles.AllowsOtherUsers || AccessControl is { Logins.Settings: not null, Roles.PageUserId: not null };

    /// <summary>Loads the roles and certificates and prepares the socket directory.</summary>
    /// <param name="configuration">The cluster configuration.</param>
    /// <param name="self">The local node.</param>
    /// <param name="socket">The path of the Unix socket for local clients.</param>
    /// <param name="logger">The logger, which also receives the audit log.</param>
    /// <param name="counters">Counts denied calls and dropped audit log lines.</param>
    /// <param name="time">The clock for flushing the audit log, polling the certificate files and checking their expiry.</param>
    /// <param name="onChangeCompleted">Called after each state-changing call.</param>
    /// <exception cref="DaemonStartException">
    /// Exit code 78: a certificate cannot be used. Exit code 74: the socket path cannot be used.
    /// </exception>
    public static ClientAccessModule Open(
        ClusterConfiguration configuration,
        NodeConfiguration self,
        string socket,
        ILogger logger,
        DaemonCounters counters,
        TimeProvider time,
        Action<AuditedCall>? onChangeCompleted = null)
    {
        var access = Create(configuration, self, socket, logger, counters, time, onChangeCompleted);
        ApiSocket.PreparePath(socket);
        access.CheckSocketDirectory();
        return access;
    }

    /// <summary>Adds the development daemon's listener, whose callers have the role app. Call before the server starts.</summary>
    public void AddPlaintextListener(IPEndPoint endpoint)
    {
        _plaintextEndpoint = endpoint;
        AccessControl.ReplaceRoles(ReadRoles(_configuration.Api));
    }

    /// <summary>
    /// Returns the gRPC server's settings and listeners. Every call is authorized by <see cref="AccessControl"/> and counted in the
    /// metrics.
    /// </summary>
    public GrpcServerSettings CreateServerSettings(GrpcServerOptions options, CallMetrics calls, ILoggerFactory loggers) => new()
    {
        SocketPath = _socketPath,
        SocketMode = ApiSocket.GetSocketMode(AdmitsOtherUsers),
        SocketRefused = _audit.LogRejectedConnection,
        Tls = _tls,
        Tcp = _plaintextEndpoint,
        Options = calls.Instrument(AccessControl.WithAuthorization(options)),
        LoggerFactory = loggers,
    };

    /// <summary>
    /// Opens the fast-path socket for local sessions, with the same permissions as the API socket. Returns null if its path would be too
    /// long for a Unix socket.
    /// </summary>
    /// <exception cref="DaemonStartException">Exit code 74: the socket path cannot be used.</exception>
    public FastPathListener? OpenFastPathListener(ClientSocketPoller? sockets, int requestBytesMax)
    {
        if (sockets is null || Encoding.UTF8.GetByteCount(_fastPathSocketPath) > ConfigurationReader.SocketPathBytesMax) return null;
        ApiSocket.PreparePath(_fastPathSocketPath);
        try
        {
            return new FastPathListener(
                _fastPathSocketPath, ApiSocket.GetSocketMode(AccessControl.Roles.AllowsOtherUsers), sockets, requestBytesMax);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or SocketException)
        {
            throw new DaemonStartException(
                ExitCode.InputOutput,
                $"{_fastPathSocketPath}: cannot listen on the fast-path socket for local sessions: "
                + $"{error.Message} Choose another socket with --socket PATH.");
        }
    }

    /// <summary>Logs the address for remote clients. Called once the server is listening.</summary>
    public void LogStarted()
    {
        if (_plaintextEndpoint is { } plaintext)
            AccessLog.PlaintextListening(
                _logger, plaintext.ToString(),
                IPAddress.IsLoopback(plaintext.Address) ? "every user of this host" : "anyone who can reach this address");
        if (_tls is null || _credentials is null) return;
        var identity = _credentials.Current;
        if (_tls.Within is { } awaited) AccessLog.ListenAddressNotAssigned(_logger, awaited.ToString());
        AccessLog.TcpListening(_logger, _tls.Address.ToString(), identity.Certificate.Subject, FormatDate(identity.ExpiresAt));
        WarnIfCertificateExpiring();
    }

    /// <summary>
    /// Applies the roles of a reloaded configuration, updates the socket permissions to match, and reloads the certificates if they have
    /// changed.
    /// </summary>
    public void ApplyApiConfiguration(ApiConfiguration api)
    {
        var roles = ReadRoles(api);
        AccessControl.ReplaceRoles(roles);
        AccessControl.Logins.Settings = api.Login;
        if (File.Exists(_socketPath)) File.SetUnixFileMode(_socketPath, ApiSocket.GetSocketMode(AdmitsOtherUsers));
        if (File.Exists(_fastPathSocketPath)) File.SetUnixFileMode(_fastPathSocketPath, ApiSocket.GetSocketMode(roles.AllowsOtherUsers));
        CheckSocketDirectory();
        AccessLog.RolesReloaded(_logger, _configuration.FilePath, api.Roles.Count);
        _tls?.Refresh();
    }

    /// <summary>Applies the roles of a reloaded configuration file. If the file has errors, logs them and changes nothing.</summary>
    public void ApplyReloadedFile(ConfigurationResult file)
    {
        if (file.Configuration is { } read) ApplyApiConfiguration(read.Api);
        foreach (var error in file.Errors) AccessLog.RolesNotReloaded(_logger, error.ToString());
    }

    IEnumerable<Task> IDaemonModule.Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken)];

    /// <summary>
    /// Periodically flushes the audit log, reloads changed certificates and warns before they expire. Runs until cancelled.
    /// </summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var timer = new HousekeepingTimer(AuditFlushInterval, _time);
        var lastCheck = _time.GetTimestamp();
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken))
            {
                _audit.LogDueSummaries();
                if (_time.GetElapsedTime(lastCheck) < CertificateCheckInterval) continue;
                lastCheck = _time.GetTimestamp();
                _tls?.Refresh();
                WarnIfCertificateExpiring();
            }
        }
        catch (OperationCanceledException)
        {
            // The daemon is stopping.
        }
        _audit.LogAllSummaries();
    }

    private static ClientAccessModule Create(
        ClusterConfiguration configuration,
        NodeConfiguration self,
        string socket,
        ILogger logger,
        DaemonCounters counters,
        TimeProvider time,
        Action<AuditedCall>? onChangeCompleted)
    {
        if (configuration.Api.Tcp is not { } tcp)
            return new ClientAccessModule(configuration, socket, null, null, logger, counters, time, onChangeCompleted);
        var endpoint = TcpListenAddress.Resolve(tcp, ResolvedNames.None.GetAddresses(self), TcpListenAddress.GetHostAddresses());
        try
        {
            return new ClientAccessModule(
                configuration, socket, endpoint, TlsCredentials.Load(configuration.Api.Tls), logger, counters, time, onChangeCompleted);
        }
        catch (TlsFileException error)
        {
            throw new DaemonStartException(ExitCode.Configuration, $"{error.Message} (api.tls of {configuration.FilePath})");
        }
    }

    private RoleAssignments ReadRoles(ApiConfiguration api)
    {
        var roles = new RoleAssignments(api.Roles, LocalAccounts.Read(), UnixPeer.OwnUserId)
        {
            AdmitsAnonymous = _plaintextEndpoint is not null,
        };
        foreach (var unknown in roles.UnresolvedGrants) AccessLog.UnknownGrantee(_logger, unknown.Path, Printable.Escape(unknown.Text));
        return roles;
    }

    private void CheckSocketDirectory()
    {
        var directory = Path.GetDirectoryName(_socketPath)!;   // the path is absolute
        if (AdmitsOtherUsers && (File.GetUnixFileMode(directory) & UnixFileMode.OtherExecute) == 0)
            AccessLog.SocketDirectoryInaccessible(_logger, directory);
    }

    private void WarnIfCertificateExpiring()
    {
        if (_credentials is null || CertificateTimeRemaining is not { } remaining) return;
        var until = _credentials.Current.ExpiresAt;
        if (remaining > ExpiryWarningPeriod)
        {
            _lastExpiryWarning = null;
            return;
        }
        if (_lastExpiryWarning is { } before && _time.GetElapsedTime(before) < ExpiryWarningInterval) return;
        _lastExpiryWarning = _time.GetTimestamp();
        if (remaining <= TimeSpan.Zero) AccessLog.CertificateExpired(_logger, _configuration.Api.Tls.Certificate, FormatDate(until));
        else AccessLog.CertificateExpiring(_logger, _configuration.Api.Tls.Certificate, (int)remaining.TotalDays, FormatDate(until));
    }

    private static string FormatDate(DateTime utc) => utc.ToString("yyyy-MM-dd HH:mm 'UTC'", CultureInfo.InvariantCulture);
}
