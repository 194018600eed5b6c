using Membership.Grpc.Tls;
using Membership.Namespaces;
using Xunit;

namespace Membership.Grpc.Tests;

/// <summary>Tests a real daemon's API with third-party gRPC clients: status, views, a group session, a denied call and an unknown group.</summary>
public sealed class ForeignDaemonTests : IAsyncLifetime, IAsyncDisposable
{
    private const int Cases = 13;
    private const string Nobody = "65534";   // the user that runs the daemon has full access to its socket, so use another one
    private const string Oneself = "-";
    private readonly LoopbackCluster _cluster = new(nodes: 1, "api: { tcp: \"{api}\", roles: { app: [\"cert:program\", \"others\"] } }\n");

    public Task InitializeAsync()
    {
        _cluster.MakeCertificates();
        File.SetUnixFileMode(_cluster.Folder, File.GetUnixFileMode(_cluster.Folder) | UnixFileMode.OtherExecute);   // lets other users reach the daemon's socket
        return _cluster.StartAllAsync();
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    Task IAsyncLifetime.DisposeAsync() => DisposeAsync().AsTask();

    [ForeignUserFact(Foreign.Grpcio)]
    public Task Grpcio_uses_a_daemon_over_its_socket() =>
        ForeignCases.PassAsync(Cases, Foreign.Grpcio, "daemon.py", $"unix:{_cluster.Socket(1)}", Nobody);

    [ForeignFact(Foreign.Grpcio)]
    public Task Grpcio_uses_a_daemon_over_mutual_tls() =>
        ForeignCases.PassAsync(Cases, Foreign.Grpcio, "daemon.py", [_cluster.Remote(1).Authority, Oneself, .. Files()]);

    [ForeignUserFact(Foreign.GrpcJs)]
    public Task Grpc_js_uses_a_daemon_over_its_socket() =>
        ForeignCases.PassAsync(Cases, Foreign.GrpcJs, "daemon.cjs", $"unix:{_cluster.Socket(1)}", ForeignCases.Protos, Nobody);

    [ForeignFact(Foreign.GrpcJs)]
    public Task Grpc_js_uses_a_daemon_over_mutual_tls() =>
        ForeignCases.PassAsync(Cases, Foreign.GrpcJs, "daemon.cjs", [_cluster.Remote(1).Authority, ForeignCases.Protos, Oneself, .. Files()]);

    private string[] Files()
    {
        TlsFiles files = _cluster.MakeClient("program");
        return [files.Authorities, files.Certificate, files.Key];
    }
}
