using System.Globalization;
using System.Net;
using Grpc.Core;
using Grpc.Net.Client;
using Membership.Client;
using Membership.Namespaces;
using Membership.V1;
using Xunit;

namespace Membership.Samples.Tests.Installation;

/// <summary>Tests <c>membershipd --dev</c> and its discovery. The tests need root, to change users and to mount.</summary>
[Trait("Depth", "system")]
[Collection(nameof(Installation))]
public sealed class DevelopmentDaemonTests : IDisposable
{
    private const string PrintToken = "mbr lock run orders -- printenv MBR_LOCK_TOKEN";

    private readonly DevelopmentHost _host = new();

    public void Dispose() => _host.Dispose();

    [Fact]
    public async Task Tokens_increase_across_a_crash_and_a_clean_stop_removes_the_socket()
    {
        using var crashed = await _host.StartDaemonAsync();
        var before = ulong.Parse(_host.Run(PrintToken), CultureInfo.InvariantCulture);
        crashed.Kill();
        await crashed.WaitForExitAsync(DevelopmentHost.WaitLimit);

        using var restarted = await _host.StartDaemonAsync();

        Assert.True(ulong.Parse(_host.Run(PrintToken), CultureInfo.InvariantCulture) > before);
        restarted.Terminate();
        Assert.Equal(0, await restarted.WaitForExitAsync(DevelopmentHost.WaitLimit));
        Assert.False(File.Exists(_host.Socket));
    }

    [Fact]
    public async Task Second_daemon_needs_a_private_directory_of_its_own()
    {
        using var first = await _host.StartDaemonAsync();

        Assert.Contains($"(process {first.ProcessId})", _host.Run("membershipd --dev", 65), StringComparison.Ordinal);
        Assert.Contains("nobody else", _host.Run("mkdir -m 777 open; membershipd --dev --state-dir open", 65), StringComparison.Ordinal);
        using var second = await _host.StartDaemonAsync("membershipd --dev --state-dir second");
        Assert.Contains($"MBR_SOCKET={_host.Folder}/second/api.sock", second.Log, StringComparison.Ordinal);
        Assert.Matches("^[0-9]+$", _host.Run($"MBR_SOCKET=second/api.sock {PrintToken}"));
    }

    [Theory]
    [InlineData("mkdir /run/membership")]
    [InlineData("mount -t tmpfs none /etc; mkdir /etc/membership; touch /etc/passwd /etc/membership/membership.yaml")]
    public async Task Cluster_node_whose_daemon_is_down_does_not_fall_back(string makeClusterNode)
    {
        using var daemon = await _host.StartDaemonAsync();

        AssertUsesSystemSocket(makeClusterNode);
    }

    [Fact]
    public async Task Daemon_needs_no_root_and_is_found_only_by_its_own_user()
    {
        const string AsNobody = "setpriv --reuid 65534 --regid 65534 --clear-groups";
        _host.Run($"""
            cp -r '{Path.GetDirectoryName(ExecutablesUnderTest.DaemonPath)}/.' daemon
            cp -r '{Path.GetDirectoryName(ExecutablesUnderTest.CliPath)}/.' cli
            chown -R 65534 .
            """);

        using var daemon = await _host.StartDaemonAsync($"{AsNobody} daemon/membershipd --dev");

        Assert.Matches("^[0-9]+$", _host.Run($"{AsNobody} cli/{PrintToken}"));
        AssertUsesSystemSocket("true");
    }

    [Fact]
    public async Task Tcp_is_off_by_default_and_grants_only_the_role_app()
    {
        var address = FreePorts.AllocateEndpoint(IPAddress.Loopback);
        using var closed = await _host.StartDaemonAsync();
        using var open = await _host.StartDaemonAsync($"membershipd --dev --state-dir open --listen {address}");
        await using var client = MembershipClient.Create($"http://{address}");
        using var channel = GrpcChannel.ForAddress($"http://{address}", new() { HttpHandler = new HttpClientHandler { UseProxy = false } });

        await using var held = await client.Locks.AcquireAsync("orders");
        var denied = await Assert.ThrowsAsync<RpcException>(
            async () => await new AdminService.AdminServiceClient(channel).ReloadAsync(new ReloadRequest()));

        Assert.Equal(StatusCode.PermissionDenied, denied.StatusCode);
        Assert.Contains("with the role app", denied.Status.Detail, StringComparison.Ordinal);
        Assert.Contains("without encryption or authentication: every user of this host", open.Log, StringComparison.Ordinal);
        var listeners = _host.Run("ss --listening --tcp --numeric --processes");
        Assert.Contains($"pid={open.ProcessId},", listeners, StringComparison.Ordinal);
        Assert.DoesNotContain($"pid={closed.ProcessId},", listeners, StringComparison.Ordinal);
    }

    private void AssertUsesSystemSocket(string preparation) => Assert.Contains(
        "no socket at /run/membership/api.sock",
        _host.Run($"unshare --mount sh -ec 'mount -t tmpfs none /run; {preparation}; mbr lock list'", expectedCode: 3),
        StringComparison.Ordinal);
}
