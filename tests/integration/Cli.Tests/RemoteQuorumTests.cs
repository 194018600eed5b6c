using System.Net;
using Membership.Cli.Run;
using Membership.Grpc.Server;
using Membership.Grpc.Server.Tls;
using Membership.Grpc.Tls;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests the lease times shown for a daemon on another host, whose clock may drift relative to the local clock.</summary>
public sealed class RemoteQuorumTests : IDisposable
{
    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public async Task Lease_times_of_a_remote_daemon_allow_for_20_percent_clock_drift()
    {
        var quorum = new Quorum { Quorate = true, QuorateUntilNs = 9, ExclusiveFromNs = 8, QuorateForMs = 2000 };
        await using var server = await ServeAsync(quorum);
        var address = Assert.Single(server.Addresses);

        var now = await RunAsync(address, "check", "quorum", "--exclusive", "--json");
        var status = await RunAsync(address, "quorum", "status");
        quorum.ExclusiveInMs = 800;
        var later = await RunAsync(address, "check", "quorum", "--exclusive", "--json");

        Assert.Equal(("", 0, 1600), (now.Error, now.ExitCode, now.Json.GetProperty("values").GetProperty("for_ms").GetInt32()));
        Assert.Contains("no node outside this view can act for another 1.6s", status.Output, StringComparison.Ordinal);
        Assert.Equal((2, 960), (later.ExitCode, later.Json.GetProperty("values").GetProperty("in_ms").GetInt32()));
    }

    private async Task<GrpcServer> ServeAsync(Quorum quorum)
    {
        await RunCaCommandAsync("init");
        await RunCaCommandAsync("issue", "n1", "--node", "--san", "127.0.0.1");
        await RunCaCommandAsync("issue", "me");
        var listener = new TlsListener(new IPEndPoint(IPAddress.Loopback, 0), TlsCredentials.Load(TlsFilesFor("n1")));
        return await new FakeDaemon { QuorumStates = { quorum } }.ServeAsync(new GrpcServerSettings { Tls = listener });
    }

    private async Task RunCaCommandAsync(params string[] arguments)
    {
        var run = await MbrRun.RunWithSetupAsync(
            new MbrSetup(new FakeConnector()) { Time = TimeProvider.System }, ["ca", .. arguments, "--dir", _scratch["pki"]]);
        Assert.Equal("", run.Error);
    }

    private Task<MbrRun> RunAsync(string address, params string[] arguments)
    {
        var files = TlsFilesFor("me");
        var port = address[address.LastIndexOf(':')..].TrimEnd('/');
        return MbrRun.RunWithDaemonsAsync(
            new DaemonConnector(static _ => null),
            [
                .. arguments, "--timeout", "30s", "--socket", $"https://127.0.0.1{port}", "--tls-ca", files.Authorities, "--tls-cert",
                files.Certificate, "--tls-key", files.Key,
            ]);
    }

    private TlsFiles TlsFilesFor(string name) =>
        new() { Authorities = _scratch["pki/ca.pem"], Certificate = _scratch[$"pki/{name}.pem"], Key = _scratch[$"pki/{name}.key"] };
}
