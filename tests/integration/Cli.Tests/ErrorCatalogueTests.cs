using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Membership.Cli.Run;
using Membership.Client;
using Membership.Namespaces;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>
/// Tests the error codes that need an unusual setup: another user's socket, a full disk, a signal, an invalid daemon response or a bug in
/// mbr.
/// </summary>
public sealed class ErrorCatalogueTests : IDisposable
{
    private readonly ScratchDirectory _scratch = new();

    private string Path => _scratch["api.sock"];

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public async Task Datagram_socket_fails_with_MB1207()
    {
        using var datagrams = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        datagrams.Bind(new UnixDomainSocketEndPoint(Path));

        var run = await MbrRun.RunWithDaemonsAsync(new DaemonConnector(static _ => null), "status", "--socket", Path);

        AssertFailed(run, 3, "MB1207", $"cannot reach the daemon at {Path}: ");
    }

    [Fact]
    public async Task Refused_or_reset_tcp_connection_fails_with_MB1207()
    {
        var today = new MbrSetup(new FakeConnector()) { Time = TimeProvider.System };   // TLS checks the expiry by the real clock
        await MbrRun.RunWithSetupAsync(today, "ca", "init", "--dir", _scratch["pki"]);
        await MbrRun.RunWithSetupAsync(today, "ca", "issue", "me", "--dir", _scratch["pki"]);
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var port = ((IPEndPoint)listener.LocalEndpoint).Port;
        var resetting = ResetConnectionsAsync(listener);

        var broken = await RunRemoteStatus(port);
        listener.Stop();
        await resetting;
        var refused = await RunRemoteStatus(FreePorts.AllocatePair());

        AssertFailed(broken, 3, "MB1207", $"cannot reach the daemon at https://127.0.0.1:{port}/: ");
        AssertFailed(refused, 3, "MB1207", "refused");
    }

    [RootFact("creates a socket owned by another user")]
    [Trait("Depth", "daemons")]
    public async Task Server_of_another_user_fails_with_MB1209_unless_that_user_is_trusted()
    {
        using var listener = ListenAs(65534);
        var serving = SendHttp2SettingsAsync(listener);

        var untrusted = await MbrRun.RunWithDaemonsAsync(new DaemonConnector(static _ => null), "status", "--socket", Path);
        var trusted = await MbrRun.RunWithDaemonsAsync(
            new DaemonConnector(static name => name == "MBR_DAEMON_UID" ? "65534" : null), "status", "--socket", Path, "--timeout", "1s");
        listener.Dispose();
        await serving;

        AssertFailed(untrusted, 5, "MB1209", "runs as user 65534");
        Assert.Contains("set MBR_DAEMON_UID to the numeric user ID", untrusted.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("MB1209", trusted.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Response_with_an_unknown_cluster_state_fails_with_MB1307()
    {
        var status = SampleClusterStatuses.Healthy();
        status.State = (ClusterState)99;

        var run = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(new FakeDaemon { Status = status }), "status");

        AssertFailed(run, 65, "MB1307", "99 is unknown");
    }

    [Fact]
    public async Task Command_interrupted_by_a_signal_fails_with_MB1504()
    {
        using var signal = new CancellationTokenSource();
        await signal.CancelAsync();

        var run = await MbrRun.RunWithSetupAsync(new MbrSetup(new UnresponsiveConnector()) { Cancellation = signal.Token }, "status");

        AssertFailed(run, 1, "MB1504", "interrupted before completion");
    }

    [Fact]
    public async Task Unwritable_output_fails_with_MB1605()
    {
        using var error = new MemoryStream();
        var host = new CliHost(Stream.Null, new FullDiskStream(), error)
        {
            Connector = FakeConnector.ForDaemon(new FakeDaemon { Status = SampleClusterStatuses.Healthy() }),
            Time = MbrSetup.CreateStoppedClock(),
        };

        var exit = await Mbr.RunAsync(["status"], host, CancellationToken.None);

        AssertFailed(new MbrRun(exit, "", System.Text.Encoding.UTF8.GetString(error.ToArray())), 74, "MB1605", "no space left");
    }

    [Fact]
    public async Task Internal_error_fails_with_MB1999_and_shows_the_stack_trace_only_with_MBR_DEBUG()
    {
        var run = await MbrRun.RunWithDaemonsAsync(new ThrowingConnector(), "status");
        var debugged = await MbrRun.RunWithSetupAsync(
            new MbrSetup(new ThrowingConnector()) { Environment = { ["MBR_DEBUG"] = "1" } }, "status");

        AssertFailed(run, 1, "MB1999", "unexpected FormatException: of the test");
        Assert.DoesNotContain(nameof(ThrowingConnector), run.Error, StringComparison.Ordinal);
        Assert.Contains($"{nameof(ThrowingConnector)}.{nameof(IDaemonConnector.ConnectAsync)}", debugged.Error, StringComparison.Ordinal);
    }

    private static void AssertFailed(MbrRun run, int exitCode, string code, string text)
    {
        Assert.StartsWith($"{code} ", run.Error, StringComparison.Ordinal);
        Assert.Equal(exitCode, run.ExitCode);
        Assert.Contains(text, run.Error, StringComparison.Ordinal);
        Assert.Contains("\n  fix: ", run.Error, StringComparison.Ordinal);
        Assert.Empty(run.Output);
    }

    private Task<MbrRun> RunRemoteStatus(int port) => MbrRun.RunWithDaemonsAsync(
        new DaemonConnector(static _ => null), "status", "--socket", $"https://127.0.0.1:{port}",
        "--tls-ca", _scratch["pki/ca.pem"], "--tls-cert", _scratch["pki/me.pem"], "--tls-key", _scratch["pki/me.key"]);

    private static Task ResetConnectionsAsync(TcpListener listener) => FakeListener.ServeAsync(listener.Server, static async client =>
    {
        await client.ReceiveAsync(new byte[1]);   // the first byte of the TLS handshake
        client.Close(0);
    });

    // The peer credentials of a socket come from the thread that called listen. The raw system call changes the user of that thread only,
    // and the change ends with the thread.
    private Socket ListenAs(int user)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        socket.Bind(new UnixDomainSocketEndPoint(Path));
        long result = -1;
        var thread = new Thread(() =>
        {
            result = ChangeUser(RuntimeInformation.ProcessArchitecture == Architecture.X64 ? 117 : 147, -1, user, -1);   // setresuid(2)
            socket.Listen();
        });
        thread.Start();
        thread.Join();
        Assert.Equal(0, result);
        return socket;
    }

    // Sends the initial HTTP/2 SETTINGS frame, which is all that the client needs before it checks the server's user.
    private static Task SendHttp2SettingsAsync(Socket listener) => FakeListener.ServeAsync(listener, static async client =>
    {
        await client.SendAsync(new byte[] { 0, 0, 0, 4, 0, 0, 0, 0, 0 });
        await FakeListener.DrainAsync(client);
    });

    [DllImport("libc", EntryPoint = "syscall", SetLastError = true)]
    private static extern long ChangeUser(long number, long real, long effective, long saved);

    private sealed class ThrowingConnector : IDaemonConnector
    {
        public Task<MembershipClient> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken) =>
            throw new FormatException("of the test");

        public int? GetListenerProcessId(string socket) => null;
    }

    private sealed class FullDiskStream : MemoryStream
    {
        public override void Write(ReadOnlySpan<byte> buffer) => throw new IOException("no space left");

        public override void Write(byte[] buffer, int offset, int count) => throw new IOException("no space left");
    }
}
