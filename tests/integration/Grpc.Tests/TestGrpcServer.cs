using System.Net;
using System.Security.Cryptography.X509Certificates;
using Grpc.Net.Client;
using Membership.Grpc.Server;
using Membership.Grpc.Server.Tls;
using Membership.Grpc.Tests.Protos;
using Membership.Grpc.Tls;
using Membership.Grpc.Unix;

namespace Membership.Grpc.Tests;

/// <summary>
/// A test server that hosts <see cref="TestGrpcService"/> on its own Unix socket and TCP ports, and creates clients for it.
/// </summary>
internal sealed class TestGrpcServer : IAsyncDisposable
{
    private readonly GrpcServer _server;
    private readonly string _directory;
    private readonly List<IDisposable> _channels = [];

    private TestGrpcServer(GrpcServer server, TestGrpcService service, string directory, TlsFiles client)
    {
        ClientTlsFiles = client;
        _server = server;
        _directory = directory;
        Service = service;
    }

    public TestGrpcService Service { get; }

    public GrpcServer Server => _server;

    public string SocketPath => GetSocketPath(_directory);

    public Uri TcpAddress =>
        new(_server.Addresses.Single(
            address => address.StartsWith("http:", StringComparison.Ordinal) && !address.Contains("unix", StringComparison.Ordinal)));

    public Uri TlsAddress => new(_server.Addresses.Single(address => address.StartsWith("https:", StringComparison.Ordinal)));

    /// <summary>
    /// A client certificate that the server trusts, its key, and the certificate authority that issued the server's certificate.
    /// </summary>
    public TlsFiles ClientTlsFiles { get; }

    public static Task<TestGrpcServer> StartAsync(TestGrpcService service) => StartAsync(service, null, null);

    public static Task<TestGrpcServer> StartAsync(
        GrpcServerOptions? options = null, Action<Microsoft.AspNetCore.Routing.IEndpointRouteBuilder>? map = null) =>
        StartAsync(new TestGrpcService(), options, map);

    private static async Task<TestGrpcServer> StartAsync(
        TestGrpcService service, GrpcServerOptions? options, Action<Microsoft.AspNetCore.Routing.IEndpointRouteBuilder>? map)
    {
        string directory = Directory.CreateTempSubdirectory("grpc-").FullName;
        var (serverFiles, clientFiles) = MakeCertificates(directory);
        var settings = new GrpcServerSettings
        {
            SocketPath = GetSocketPath(directory),
            Tcp = new IPEndPoint(IPAddress.Loopback, 0),
            Tls = new TlsListener(new IPEndPoint(IPAddress.Loopback, 0), TlsCredentials.Load(serverFiles)),
            Options = options ?? new GrpcServerOptions(),
        };
        var server = await GrpcServer.StartAsync(
            settings,
            endpoints =>
            {
                endpoints.MapGrpcService(service);
                map?.Invoke(endpoints);
            },
            CancellationToken.None);
        return new TestGrpcServer(server, service, directory, clientFiles);
    }

    public GrpcChannel OpenChannel(Transport transport, int? maxReceiveBytes = null)
    {
        int limit = maxReceiveBytes ?? UnixChannel.DefaultMaxReceiveBytes;
        var channel = transport switch
        {
            Transport.Unix => UnixChannel.Open(SocketPath, maxReceiveBytes: limit),
            Transport.Tls => TlsChannel.Open(TlsAddress, ClientTlsFiles, limit),
            _ => GrpcChannel.ForAddress(TcpAddress, new GrpcChannelOptions { MaxReceiveMessageSize = limit }),
        };
        _channels.Add(channel);
        return channel;
    }

    public Probe.ProbeClient CreateClient(Transport transport = Transport.Unix, int? maxReceiveBytes = null) =>
        new(OpenChannel(transport, maxReceiveBytes));

    public async ValueTask DisposeAsync()
    {
        try
        {
            foreach (var channel in _channels) channel.Dispose();
            await _server.DisposeAsync();
        }
        finally
        {
            Directory.Delete(_directory, recursive: true);
        }
    }

    private static (TlsFiles Server, TlsFiles Client) MakeCertificates(string directory)
    {
        var authorityPem = CertificateAuthority.Create("probe authority", DateTimeOffset.UtcNow, TimeSpan.FromDays(1));
        using var authority = X509Certificate2.CreateFromPem(authorityPem.CertificatePem, authorityPem.KeyPem);
        string authorities = Path.Combine(directory, "ca.pem");
        File.WriteAllText(authorities, authorityPem.CertificatePem);
        return (Issue("server", CertificateUse.Node, ["127.0.0.1", "localhost"]), Issue("client", CertificateUse.Client, []));

        TlsFiles Issue(string name, CertificateUse use, string[] alternativeNames)
        {
            var issued = CertificateAuthority.Issue(authority, use, name, alternativeNames, DateTimeOffset.UtcNow, TimeSpan.FromDays(1));
            var files = new TlsFiles
            {
                Authorities = authorities,
                Certificate = Path.Combine(directory, $"{name}.pem"),
                Key = Path.Combine(directory, $"{name}.key"),
            };
            File.WriteAllText(files.Certificate, issued.CertificatePem);
            File.WriteAllText(files.Key, issued.KeyPem);
            File.SetUnixFileMode(files.Key, UnixFileMode.UserRead | UnixFileMode.UserWrite);
            return files;
        }
    }

    private static string GetSocketPath(string directory) => Path.Combine(directory, "api.sock");
}

/// <summary>The transport over which a test connects to its server.</summary>
public enum Transport
{
    Unix,
    Tcp,
    Tls,
}
