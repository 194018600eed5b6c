using Membership.Grpc.Tls;
using Membership.Namespaces;
using Xunit;

namespace Membership.Grpc.Tests;

/// <summary>
/// Tests a real daemon's API with third-party gRPC clients: status, views, a group session, a denied call and an unknown group.
/// </summary>
[Trait("Depth", "daemons")]
public sealed class DaemonInteropTests : IAsyncLifetime, IAsyncDisposable
{
    private const int CaseCount = 13;
    private const string NobodyUserId = "65534";   // the user that runs the daemon has full access to its socket, so use another one
    private const string CurrentUser = "-";
    private readonly LoopbackCluster _cluster =
        new(nodes: 1, "api: { tcp: \"{api}\", roles: { app: [\"cert:program\", \"others\"] } }\n", timing: "wan");

    public Task InitializeAsync()
    {
        _cluster.CreateCertificates();
        // Lets other users reach the daemon's socket.
        File.SetUnixFileMode(_cluster.Folder, File.GetUnixFileMode(_cluster.Folder) | UnixFileMode.OtherExecute);
        return _cluster.StartAllAsync();
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    Task IAsyncLifetime.DisposeAsync() => DisposeAsync().AsTask();

    [InteropAsOtherUserFact(GrpcImplementation.Grpcio)]
    public Task Grpcio_uses_a_daemon_over_its_socket() =>
        InteropScript.AssertPassesAsync(
            CaseCount, GrpcImplementation.Grpcio, "daemon.py", $"unix:{_cluster.GetSocketPath(1)}", NobodyUserId);

    [InteropFact(GrpcImplementation.Grpcio)]
    public Task Grpcio_uses_a_daemon_over_mutual_tls() =>
        InteropScript.AssertPassesAsync(
            CaseCount, GrpcImplementation.Grpcio, "daemon.py",
            [_cluster.GetRemoteApiUri(1).Authority, CurrentUser, .. CreateClientTlsFiles()]);

    [InteropAsOtherUserFact(GrpcImplementation.GrpcJs)]
    public Task Grpc_js_uses_a_daemon_over_its_socket() =>
        InteropScript.AssertPassesAsync(
            CaseCount, GrpcImplementation.GrpcJs, "daemon.cjs", $"unix:{_cluster.GetSocketPath(1)}", InteropScript.ProtoDirectory,
            NobodyUserId);

    [InteropFact(GrpcImplementation.GrpcJs)]
    public Task Grpc_js_uses_a_daemon_over_mutual_tls() =>
        InteropScript.AssertPassesAsync(
            CaseCount, GrpcImplementation.GrpcJs, "daemon.cjs",
            [_cluster.GetRemoteApiUri(1).Authority, InteropScript.ProtoDirectory, CurrentUser, .. CreateClientTlsFiles()]);

    private string[] CreateClientTlsFiles()
    {
        TlsFiles files = _cluster.IssueClientCertificate("program");
        return [files.Authorities, files.Certificate, files.Key];
    }
}
