using System.Net;
using Grpc.Net.Client;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Witness;
using Membership.Daemon.Witness.Server;
using Membership.Grpc.Server;
using Membership.Grpc.Server.Tls;
using Membership.Grpc.Tls;
using Membership.Namespaces;
using Membership.V1;
using Microsoft.Extensions.Logging.Abstractions;

namespace Membership.Daemon.Tests.Witness;

/// <summary>Runs a real witness on loopback with its own test CA, and opens gRPC channels to it with any node's certificate.</summary>
internal sealed class TestWitnessServer : IAsyncDisposable
{
    public const string Cluster = "web";

    private readonly string _folder;
    private readonly TestCertificateAuthority _authority;
    private readonly List<GrpcChannel> _channels = [];
    private readonly CancellationTokenSource _stop;
    private readonly WitnessGrantStore _store;
    private readonly Task _running;
    private readonly GrpcServer _server;

    private TestWitnessServer(
        WitnessGrantStore store,
        Task running,
        GrpcServer server,
        string folder,
        TestCertificateAuthority authority,
        CancellationTokenSource stop)
    {
        (_store, _running, _server, _folder, _authority, _stop) = (store, running, server, folder, authority, stop);
        Port = new Uri(server.Addresses.Single()).Port;
    }

    public int Port { get; }

    /// <summary>
    /// The errors that the witness logged. Disposing the host throws if there is one that the test has not declared as expected.
    /// </summary>
    public required UnexpectedErrorCollector Errors { get; init; }

    public static async Task<TestWitnessServer> StartAsync(params WitnessedCluster[] clusters)
    {
        var folder = Directory.CreateTempSubdirectory("witness-server.").FullName;
        var authority = new TestCertificateAuthority();
        authority.WriteCaCertificate(Path.Combine(folder, "ca.pem"));
        authority.WriteServerCertificate(folder, "witness", IPAddress.Loopback);
        var files = TlsFilesFor(folder, "witness");
        var configuration =
            new WitnessServerConfiguration(new IPEndPoint(IPAddress.Loopback, 0), files, clusters.Length == 0 ? null : clusters);
        var store = WitnessGrantStore.Open(Path.Combine(folder, "state"));
        var loop = new WitnessLoop(store, new MonotonicClock(), NullLogger.Instance);
        var stop = new CancellationTokenSource();
        var running = loop.RunAsync(stop.Token);
        var errors = new UnexpectedErrorCollector();
        var settings = new GrpcServerSettings
        {
            LoggerFactory = UnexpectedErrorLogger.Create(errors),
            Tls = new TlsListener(configuration.Listen, TlsCredentials.Load(files)),
            Options = new GrpcServerOptions { MaxReceiveBytes = WitnessCodec.MessageBytesMax },
        };
        var server = await GrpcServer.StartAsync(
            settings, map => map.MapGrpcService(new WitnessApi(configuration, loop, new PeerRejectionLog(NullLogger.Instance))),
            CancellationToken.None);
        return new TestWitnessServer(store, running, server, folder, authority, stop) { Errors = errors };
    }

    /// <summary>Makes a cluster's saved state unreadable by creating a directory at the path of its state file.</summary>
    public void MakeStateUnreadable(string cluster) => Directory.CreateDirectory(Path.Combine(_folder, "state", $"cluster-{cluster}.0"));

    /// <summary>Issues a node certificate from this witness's CA and returns its files.</summary>
    public TlsFiles IssueCertificate(string cluster, string node)
    {
        _authority.WriteNodeCertificate(_folder, node, cluster, node);
        return TlsFilesFor(_folder, node);
    }

    /// <summary>Issues a node certificate from an unrelated CA and returns its files. The node still trusts this witness's CA.</summary>
    public TlsFiles IssueUntrustedCertificate(string node)
    {
        using var untrustedAuthority = new TestCertificateAuthority("somebody else");
        untrustedAuthority.WriteNodeCertificate(_folder, "stranger", Cluster, node);
        return TlsFilesFor(_folder, "stranger");
    }

    public WitnessService.WitnessServiceClient Connect(TlsFiles files)
    {
        var channel = TlsChannel.Open(new Uri($"https://127.0.0.1:{Port}"), files);
        _channels.Add(channel);
        return new WitnessService.WitnessServiceClient(channel);
    }

    public static WitnessHello CreateHello(uint node = 1, string name = "n1") => new()
    {
        Cluster = Cluster,
        Node = node,
        NodeName = name,
        Boot = node,
        ConfigDigest = "0123456789abcdef",
        Method = WitnessMethod.Ffsplit,
        Votes = 1,
        LeaseMs = 120_000,   // neither the startup wait nor a session ends during a test
        SettleMs = 50,
        LinkDownMs = 14,
        SaysTerms = true,
    };

    public static WitnessReport CreateReport(ulong number, uint node = 1) => new()
    {
        Number = number,
        Ring = new WitnessRing { Representative = node, Sequence = 8, Incarnation = node },
        Members = { new WitnessMember { Node = node, Boot = node, Votes = 1 } },
        TotalVotes = 2,
    };

    public async ValueTask DisposeAsync()
    {
        foreach (var channel in _channels) channel.Dispose();
        await _server.DisposeAsync();
        await _stop.CancelAsync();
        await _running;
        _stop.Dispose();
        _store.Dispose();
        _authority.Dispose();
        Directory.Delete(_folder, recursive: true);
        Errors.ThrowIfAny();
    }

    private static TlsFiles TlsFilesFor(string folder, string name) => new()
    {
        Authorities = Path.Combine(folder, "ca.pem"),
        Certificate = Path.Combine(folder, $"{name}.pem"),
        Key = Path.Combine(folder, $"{name}.key"),
    };
}
