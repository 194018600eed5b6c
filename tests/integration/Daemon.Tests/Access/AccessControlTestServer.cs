using System.Net;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Grpc.Net.Client;
using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.Daemon.Metrics;
using Membership.Grpc.Server;
using Membership.Grpc.Server.Connections;
using Membership.Grpc.Server.Services;
using Membership.Grpc.Server.Tls;
using Membership.Grpc.Tls;
using Membership.Grpc.Unix;
using Membership.Namespaces;
using Membership.V1;

namespace Membership.Daemon.Tests.Access;

/// <summary>
/// A test gRPC server with access control. It listens on a Unix socket and with mutual TLS on loopback, and has its own CA.
/// </summary>
internal sealed class AccessControlTestServer : IAsyncDisposable
{
    public static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-access-");
    private readonly List<IDisposable> _owned = [];
    private GrpcServer? _server;

    private AccessControlTestServer(string[] roles)
    {
        Audit = new AuditLog(Log, TimeProvider.System, new DaemonCounters(TimeProvider.System));
        Control = new AccessControl(MethodAccessTable.CreateDefault(), CreateRoleAssignments(roles), Audit, "membership.yaml");
        Authority = CertificateAuthority.Create("test authority", DateTimeOffset.UtcNow, TimeSpan.FromDays(30));
        ReplaceFileAtomically("ca.pem", Authority.CertificatePem);
        var node = IssueCertificate(CertificateUse.Node, "n1", ["127.0.0.1", "localhost"]);
        ReplaceFileAtomically("node.pem", node.CertificatePem);
        ReplaceFileAtomically("node.key", node.KeyPem);
        ServerTlsFiles =
            new TlsFiles { Authorities = GetFilePath("ca.pem"), Certificate = GetFilePath("node.pem"), Key = GetFilePath("node.key") };
    }

    public RecordingLog Log { get; } = new();

    public AuditLog Audit { get; }

    public AccessControl Control { get; }

    public IssuedCertificate Authority { get; }

    public TlsFiles ServerTlsFiles { get; }

    public TlsListener Listener { get; private set; } = null!;   // StartAsync sets this and TcpAddress

    public Uri TcpAddress { get; private set; } = null!;

    /// <summary>Collects unexpected exceptions. Disposing the server throws if there are any that the test has not declared.</summary>
    public UnexpectedErrorCollector Errors { get; } = new();

    public StubMembershipService Services { get; } = new();

    public string Socket => GetFilePath("api.sock");

    /// <summary>
    /// Starts a server. Each role is written as ROLE=GRANTEE, for example <c>read=others</c>. If <paramref name="within"/> is given, the
    /// server listens on all addresses but accepts only connections to local addresses in that network.
    /// </summary>
    public static async Task<AccessControlTestServer> StartAsync(
        ConnectionLimits? limits = null, IPNetwork? within = null, params string[] roles)
    {
        var server = new AccessControlTestServer(roles);
        server.Listener = new TlsListener(
            new IPEndPoint(within is null ? IPAddress.Loopback : IPAddress.Any, 0), TlsCredentials.Load(server.ServerTlsFiles))
        {
            Refused = server.Audit.LogRejectedConnection,
            Limits = limits ?? new ConnectionLimits(),
            Within = within,
        };
        var settings = new GrpcServerSettings
        {
            SocketPath = server.Socket,
            Tls = server.Listener,
            Options = server.Control.WithAuthorization(new GrpcServerOptions()),
        };
        server._server = await GrpcServer.StartAsync(
            settings with { LoggerFactory = UnexpectedErrorLogger.Create(server.Errors) },
            map =>
            {
                map.MapGrpcService(new WhoAmIOnlyAdminService(server.Control));
                map.MapGrpcService(server.Services);
                map.MapGrpcService(new global::Grpc.HealthCheck.HealthServiceImpl());
                map.MapGrpcReflection([.. MethodAccessTable.GetDeclaredServices()]);
            },
            CancellationToken.None);
        server.TcpAddress = new Uri(server._server.Addresses.Single(address => address.StartsWith("https", StringComparison.Ordinal)));
        return server;
    }

    public RoleAssignments CreateRoleAssignments(params string[] roles) => new(
        roles.Select((text, index) =>
            RoleGrant.Parse(Enum.Parse<Role>(text.Split('=', 2)[0], ignoreCase: true), text.Split('=', 2)[1], $"api.roles[{index}]")!),
        LocalAccounts.Read(), UnixPeer.OwnUserId);

    public GrpcChannel ConnectLocal() => DisposeWithServer(UnixChannel.Open(Socket));

    /// <summary>Opens a TLS channel with a newly issued client certificate for the given name.</summary>
    public GrpcChannel ConnectRemote(string name, params string[] alternativeNames) =>
        ConnectRemote(IssueClientFiles(name, alternativeNames));

    public GrpcChannel ConnectRemote(TlsFiles files, string? host = null) =>
        DisposeWithServer(TlsChannel.Open(host is null ? TcpAddress : new UriBuilder(TcpAddress) { Host = host }.Uri, files));

    public TlsFiles IssueClientFiles(string name, params string[] alternativeNames) =>
        WriteTlsFiles(name, IssueCertificate(CertificateUse.Client, name, alternativeNames), GetFilePath("ca.pem"));

    public TlsFiles WriteTlsFiles(string name, IssuedCertificate issued, string authorities)
    {
        ReplaceFileAtomically($"{name}.pem", issued.CertificatePem);
        ReplaceFileAtomically($"{name}.key", issued.KeyPem);
        return new TlsFiles { Authorities = authorities, Certificate = GetFilePath($"{name}.pem"), Key = GetFilePath($"{name}.key") };
    }

    public IssuedCertificate IssueCertificate(CertificateUse use, string name, string[] alternativeNames, TimeSpan? lifetime = null) =>
        IssueCertificate(Authority, use, name, alternativeNames, lifetime);

    public static IssuedCertificate IssueCertificate(
        IssuedCertificate authority, CertificateUse use, string name, string[] alternativeNames, TimeSpan? lifetime = null)
    {
        using var signer = X509Certificate2.CreateFromPem(authority.CertificatePem, authority.KeyPem);
        return CertificateAuthority.Issue(signer, use, name, alternativeNames, DateTimeOffset.UtcNow, lifetime ?? TimeSpan.FromDays(1));
    }

    public string GetFilePath(string name) => System.IO.Path.Combine(_directory.FullName, name);

    /// <summary>Replaces a file atomically, as an operator would: writes a new file and renames it into place.</summary>
    public void ReplaceFileAtomically(string name, string text)
    {
        var temporary = GetFilePath($"{name}.new");
        File.WriteAllText(temporary, text);
        File.SetUnixFileMode(temporary, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        File.Move(temporary, GetFilePath(name), overwrite: true);
    }

    public async ValueTask DisposeAsync()
    {
        try
        {
            foreach (var each in _owned) each.Dispose();
            if (_server is not null) await _server.DisposeAsync();
        }
        finally
        {
            _directory.Delete(true);
        }

        Errors.ThrowIfAny();
    }

    private GrpcChannel DisposeWithServer(GrpcChannel channel)
    {
        _owned.Add(channel);
        return channel;
    }
}

/// <summary>Stub implementations of a few methods that require different roles.</summary>
internal sealed class StubMembershipService : MembershipService.MembershipServiceBase
{
    private readonly TaskCompletionSource _subscribeStarted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _subscribeEnded = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes when <see cref="Subscribe"/> has been called.</summary>
    public Task SubscribeStarted => _subscribeStarted.Task;

    /// <summary>Completes when a call to <see cref="Subscribe"/> has ended.</summary>
    public Task SubscribeEnded => _subscribeEnded.Task;

    public override Task<GetStatusResponse> GetStatus(GetStatusRequest request, ServerCallContext context) =>
        Task.FromResult(new GetStatusResponse());

    public override async Task WatchViews(
        WatchViewsRequest request, IServerStreamWriter<WatchViewsResponse> responseStream, ServerCallContext context)
    {
        await responseStream.WriteAsync(new WatchViewsResponse(), context.CancellationToken);
        await Task.Delay(Timeout.Infinite, context.CancellationToken);
    }

    /// <summary>Sends responses endlessly, as fast as the client reads them.</summary>
    public override async Task Subscribe(
        SubscribeRequest request, IServerStreamWriter<SubscribeResponse> responseStream, ServerCallContext context)
    {
        var largeResponse = new SubscribeResponse
        {
            Events = { new RingEvent { Message = new RingMessage { Payload = Google.Protobuf.ByteString.CopyFrom(new byte[64 * 1024]) } } },
        };
        _subscribeStarted.TrySetResult();
        try
        {
            while (true) await responseStream.WriteAsync(largeResponse, context.CancellationToken);
        }
        finally
        {
            _subscribeEnded.TrySetResult();
        }
    }

    public override async Task Multicast(
        IAsyncStreamReader<MulticastRequest> requestStream,
        IServerStreamWriter<MulticastResponse> responseStream,
        ServerCallContext context)
    {
        while (await requestStream.MoveNext(context.CancellationToken))
            await responseStream.WriteAsync(new MulticastResponse(), context.CancellationToken);
    }
}

/// <summary>
/// An admin service that implements only WhoAmI. The tests need no other method, because authorization runs before the method does.
/// </summary>
internal sealed class WhoAmIOnlyAdminService(AccessControl control) : AdminService.AdminServiceBase
{
    public override Task<WhoAmIResponse> WhoAmI(WhoAmIRequest request, ServerCallContext context) =>
        Task.FromResult(control.DescribeCaller(context, request.Can));
}
