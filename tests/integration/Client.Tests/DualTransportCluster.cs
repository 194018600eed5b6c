using Membership.Grpc.Tls;
using Membership.Namespaces;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>The transport over which a client connects to its daemon.</summary>
public enum Transport
{
    /// <summary>The local fast-path socket.</summary>
    FastPath,

    /// <summary>gRPC over mutual TLS.</summary>
    Tls,
}

/// <summary>A cluster of real daemons that accept both transports. Its leases are long, so that no lock is lost on a busy host.</summary>
public sealed class DualTransportCluster : IAsyncLifetime, IAsyncDisposable
{
    private const string ApiYaml = "api: { tcp: \"{api}\", roles: { app: [\"cert:program\"] } }\n";

    private readonly TlsFiles _certificate;

    public DualTransportCluster()
        : this(nodes: 2)
    {
    }

    internal DualTransportCluster(int nodes, string moreConfiguration = "")
    {
        Daemons = new LoopbackCluster(nodes, ApiYaml + moreConfiguration, timing: "wan");
        Daemons.CreateCertificates();
        _certificate = Daemons.IssueClientCertificate("program");
    }

    internal LoopbackCluster Daemons { get; }

    public Task InitializeAsync() => Daemons.StartAllAsync();

    public ValueTask DisposeAsync() => Daemons.DisposeAsync();

    Task IAsyncLifetime.DisposeAsync() => DisposeAsync().AsTask();

    internal MembershipClientOptions CreateClientOptions(Transport transport, int node) => new()
    {
        Endpoint = transport is Transport.FastPath
            ? Daemons.GetSocketPath(node)
            : Daemons.GetRemoteApiUri(node).GetLeftPart(UriPartial.Authority),
        Tls = _certificate,
        CallTimeout = TimeSpan.FromSeconds(30),
    };

    internal MembershipClient CreateClient(Transport transport, int node) => MembershipClient.Create(CreateClientOptions(transport, node));
}
