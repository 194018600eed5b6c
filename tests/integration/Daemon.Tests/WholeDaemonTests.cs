using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Grpc.Core;
using Grpc.Net.Client;
using Membership.Daemon.Infrastructure;
using Membership.Grpc.Errors;
using Membership.Grpc.Tls;
using Membership.Grpc.Unix;
using Membership.Namespaces;
using Membership.V1;

namespace Membership.Daemon.Tests;

/// <summary>Tests how the daemon's components work together, using an in-process single-node daemon started from a command line.</summary>
public sealed class WholeDaemonTests : IAsyncLifetime
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-whole-");
    private readonly int _tcpPort = FreePorts.AllocateEndpoint(IPAddress.Loopback).Port;
    private readonly int _httpPort = FreePorts.AllocateEndpoint(IPAddress.Loopback).Port;
    private Task<int> _daemon = null!;   // these are set by InitializeAsync
    private GrpcChannel _localChannel = null!;

    private AdminService.AdminServiceClient AdminClient => new(_localChannel);

    public async Task InitializeAsync()
    {
        var authority = CertificateAuthority.Create("test authority", DateTimeOffset.UtcNow, TimeSpan.FromDays(1));
        Write("ca.pem", authority.CertificatePem);
        IssueCertificate(authority, CertificateUse.Node, "node", ["127.0.0.1"]);
        IssueCertificate(authority, CertificateUse.Client, "stranger", []);
        foreach (var role in new[] { "read", "app", "admin" }) IssueCertificate(authority, CertificateUse.Client, role, []);
        Write("k", $"1 active {Convert.ToBase64String(SHA256.HashData("k"u8))}\n");
        Write("m.yaml", $$"""
            cluster: lab
            key_file: k
            timing: wan
            nodes: [{ name: n1, id: 1, links: ["127.0.0.1:{{FreePorts.AllocateEndpoint(IPAddress.Loopback).Port}}"] }]
            api:
              tcp: "127.0.0.1:{{_tcpPort}}"
              tls: { ca: ca.pem, certificate: node.pem, key: node.key }
              roles: { read: ["cert:read"], app: ["cert:app"], admin: ["cert:admin"] }
            """);
        _daemon = DaemonProcess.RunAsync(CommandLine.Parse(
            [
                "--config", GetPath("m.yaml"), "--node", "n1", "--state-dir", GetPath("state"), "--socket", GetPath("api.sock"), "--page",
                $"127.0.0.1:{_httpPort}", "--log-level", "error",
            ]));
        _localChannel = UnixChannel.Open(GetPath("api.sock"));
        await Eventually.HoldsAsync("a listening daemon", async () =>
        {
            if (_daemon.IsCompleted) await _daemon;   // rethrows the startup error
            return await IsListeningAsync();
        });
    }

    public async Task DisposeAsync()
    {
        await AdminClient.LeaveAsync(new LeaveRequest());
        Assert.Equal(ExitCode.Ok, await _daemon.WaitAsync(WaitTimeout));
        _localChannel.Dispose();
        _directory.Delete(true);
    }

    [Fact]
    public async Task Denied_call_is_counted_once_with_its_method_and_the_callers_role()
    {
        using var channel = TlsChannel.Open(
            new Uri($"https://127.0.0.1:{_tcpPort}"),
            new TlsFiles { Authorities = GetPath("ca.pem"), Certificate = GetPath("stranger.pem"), Key = GetPath("stranger.key") });

        var refused = await Assert.ThrowsAsync<RpcException>(
            async () => await new AdminService.AdminServiceClient(channel).LeaveAsync(new LeaveRequest()));

        Assert.Equal(StatusCode.PermissionDenied, refused.StatusCode);
        Assert.Equal(
            ["membership_auth_denied_total{rpc=\"membership.v1.AdminService/Leave\",role=\"none\"} 1"],
            await GetMetricLinesAsync("membership_auth_denied_total"));
    }

    [Fact]
    public async Task Remote_client_cannot_open_a_session_for_another_process()
    {
        using var channel = TlsChannel.Open(
            new Uri($"https://127.0.0.1:{_tcpPort}"),
            new TlsFiles { Authorities = GetPath("ca.pem"), Certificate = GetPath("admin.pem"), Key = GetPath("admin.key") });
        using var session = new GroupService.GroupServiceClient(channel).Session();

        await session.RequestStream.WriteAsync(new GroupRequest { Open = new OpenSession { Pid = 1 } });

        var refused = await Assert.ThrowsAsync<RpcException>(() => session.ResponseStream.MoveNext(CancellationToken.None));
        Assert.Equal("ROOT_REQUIRED", RichError.From(refused)?.Reason);
    }

    [Theory]
    [InlineData("read", false)]
    [InlineData("app", true)]
    public async Task Secret_checkpoints_need_the_role_app(string role, bool isAllowed)
    {
        var owner = new CheckpointService.CheckpointServiceClient(_localChannel);
        await Eventually.HoldsAsync(
            "available checkpoints", async () => await Record.ExceptionAsync(async () => await owner.ListCheckpointsAsync(new())) is null);
        foreach (var name in new[] { "@secret/key", "@state/a" }) await owner.PutCheckpointAsync(new() { Name = name });
        using var channel = TlsChannel.Open(
            new Uri($"https://127.0.0.1:{_tcpPort}"),
            new TlsFiles { Authorities = GetPath("ca.pem"), Certificate = GetPath($"{role}.pem"), Key = GetPath($"{role}.key") });
        var client = new CheckpointService.CheckpointServiceClient(channel);

        var listed = await client.ListCheckpointsAsync(new() { Prefix = "@s" });
        Exception?[] refusals =
        [
            await Record.ExceptionAsync(async () => await client.GetCheckpointAsync(new() { Name = "@secret/key" })),
            await Record.ExceptionAsync(async () => await client.ListCheckpointsAsync(new() { Prefix = "@secret/" })),
        ];

        Assert.Equal(isAllowed ? ["@secret/key", "@state/a"] : ["@state/a"], listed.Checkpoints.Select(static each => each.Name));
        Assert.All(refusals, each => Assert.Equal(isAllowed ? null : StatusCode.PermissionDenied, (each as RpcException)?.StatusCode));
    }

    private async Task<bool> IsListeningAsync()
    {
        try
        {
            using var probe = new TcpClient();
            await probe.ConnectAsync(IPAddress.Loopback, _tcpPort);
            await AdminClient.WhoAmIAsync(new WhoAmIRequest());
            return true;
        }
        catch (Exception notYet) when (notYet is SocketException or RpcException { StatusCode: StatusCode.Unavailable })
        {
            return false;
        }
    }

    /// <summary>Returns the lines of one metric from the daemon's /metrics endpoint.</summary>
    private async Task<IEnumerable<string>> GetMetricLinesAsync(string name)
    {
        using var page = new HttpClient { BaseAddress = new Uri($"http://127.0.0.1:{_httpPort}"), Timeout = WaitTimeout };
        var text = await page.GetStringAsync(new Uri("metrics", UriKind.Relative));
        return text.Split('\n').Where(line => line.StartsWith(name, StringComparison.Ordinal));
    }

    private void IssueCertificate(IssuedCertificate authority, CertificateUse use, string name, string[] alternativeNames)
    {
        var issued = Access.AccessControlTestServer.IssueCertificate(authority, use, name, alternativeNames);
        Write($"{name}.pem", issued.CertificatePem);
        Write($"{name}.key", issued.KeyPem);
    }

    private string GetPath(string name) => Path.Combine(_directory.FullName, name);

    private void Write(string name, string text)
    {
        File.WriteAllText(GetPath(name), text);
        File.SetUnixFileMode(GetPath(name), UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }
}
