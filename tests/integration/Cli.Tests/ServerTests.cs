using System.Net.Sockets;
using Grpc.Core;
using Membership.Cli.Run;
using Membership.Grpc.Server;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests <c>mbr</c> over a real Unix socket and real gRPC. Each kind of connection failure must have its own error code.</summary>
public sealed class ServerTests : IDisposable
{
    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    private string Socket => _scratch["api.sock"];

    private Task<MbrRun> Run(params string[] arguments) =>
        MbrRun.RunWithSetupAsync(
            new MbrSetup(new DaemonConnector(static _ => null)),
            [.. arguments, "--socket", Socket, .. arguments.Contains("--timeout") ? Array.Empty<string>() : ["--timeout", "30s"]]);

    private Task<GrpcServer> Serve(FakeDaemon daemon) => daemon.ServeAsync(new GrpcServerSettings { SocketPath = Socket });

    [Fact]
    public async Task Status_is_read_over_a_Unix_socket()
    {
        await using var server = await Serve(new FakeDaemon { Status = SampleClusterStatuses.Healthy() });

        var run = await Run("status", "--json");

        Assert.Equal("", run.Error);
        Assert.Equal(0, run.ExitCode);
        Assert.Equal("healthy", run.Json.GetProperty("state").GetString());
    }

    [Fact]
    public async Task Socket_path_may_be_relative_to_the_working_directory()
    {
        await using var server = await Serve(new FakeDaemon { Status = SampleClusterStatuses.Healthy() });
        var relative = Path.GetRelativePath(Environment.CurrentDirectory, Socket);

        var run = await MbrRun.RunWithDaemonsAsync(
            new DaemonConnector(static _ => null), "status", "--socket", relative, "--timeout", "30s");

        Assert.Equal(("", 0), (run.Error, run.ExitCode));
    }

    [Fact]
    public async Task Ring_messages_and_receipts_arrive_over_a_Unix_socket()
    {
        var message = new RingEvent { Message = new RingMessage { RingId = "r", Boot = "b", Seq = 1, Sender = 1 } };
        await using var server = await Serve(new FakeDaemon
        {
            SubscribeResponses =
            {
                new SubscribeResponse { Events = { new RingEvent { View = SampleClusterStatuses.CreateView(1, [1]) }, message, message } },
            },
        });

        var send = await Run("ring", "send", "--json", "--count", "1000");
        var tail = await Run("ring", "tail", "--json", "--count", "2");

        Assert.Equal("", send.Error);
        Assert.Equal(Enumerable.Range(1, 1000), send.JsonLines.Select(static line => line.GetProperty("counter").GetInt32()));
        Assert.Equal("", tail.Error);
        Assert.Equal(["view", "message", "message"], tail.JsonLines.Select(static line => line.GetProperty("event").GetString()));
    }

    [Fact]
    public async Task Missing_socket_fails_with_MB1201()
    {
        await AssertStatusFails(3, "MB1201", Socket);
    }

    [Fact]
    public async Task Socket_without_a_listener_fails_with_MB1202()
    {
        using var bound = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        bound.Bind(new UnixDomainSocketEndPoint(Socket)); // The socket is bound but never listens.

        await AssertStatusFails(3, "MB1202", "connection refused");
    }

    [Fact]
    public async Task Regular_file_or_directory_at_the_socket_path_fails_with_MB1204()
    {
        await File.WriteAllTextAsync(Socket, "");

        await AssertStatusFails(3, "MB1204", "a regular file");
        var run = await MbrRun.RunWithSetupAsync(
            new MbrSetup(new DaemonConnector(static _ => null)), "status", "--socket", _scratch.Folder);
        Assert.Contains("a directory", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("SSH-2.0-OpenSSH_9.2\r\n")]
    [InlineData("HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n")]
    [InlineData("")]
    public async Task Socket_served_by_another_program_fails_with_MB1205(string greeting)
    {
        using var listener = Listen();
        var serving = GreetAsync(listener, greeting);

        await AssertStatusFails(3, "MB1205", "not a membership daemon");
        listener.Dispose();
        await serving;
    }

    [Fact]
    public async Task Socket_that_never_responds_times_out_with_MB1206()
    {
        using var listener = Listen();

        var run = await MbrRun.RunUntilTimeoutAsync(
            new MbrSetup(new DaemonConnector(static _ => null)), TimeSpan.FromMilliseconds(200),
            "status", "--socket", Socket, "--timeout", "200ms");

        Assert.Equal(6, run.ExitCode);
        Assert.Contains("MB1206", run.Error, StringComparison.Ordinal);
        Assert.Contains("within 200ms", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Socket_path_that_is_too_long_fails_with_MB1006()
    {
        var run = await MbrRun.RunWithSetupAsync(
            new MbrSetup(new DaemonConnector(static _ => null)), "status", "--socket", "/" + new string('x', 108));

        Assert.Equal(64, run.ExitCode);
        Assert.Contains("MB1006", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Non_numeric_MBR_DAEMON_UID_is_a_usage_error()
    {
        using var listener = Listen();

        var run = await MbrRun.RunWithSetupAsync(
            new MbrSetup(new DaemonConnector(static name => name == "MBR_DAEMON_UID" ? "alice" : null)), "status", "--socket", Socket);

        Assert.Equal(64, run.ExitCode);
        Assert.Contains("MBR_DAEMON_UID", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(StatusCode.PermissionDenied, 5, "MB1301")]
    [InlineData(StatusCode.Unauthenticated, 5, "MB1301")]
    [InlineData(StatusCode.NotFound, 4, "MB1302")]
    [InlineData(StatusCode.Unimplemented, 1, "MB1303")]
    [InlineData(StatusCode.FailedPrecondition, 65, "MB1304")]
    [InlineData(StatusCode.ResourceExhausted, 75, "MB1305")]
    [InlineData(StatusCode.Internal, 1, "MB1306")]
    [InlineData(StatusCode.Unavailable, 3, "MB1208")]
    [InlineData(StatusCode.DeadlineExceeded, 6, "MB1206")]
    public async Task Each_gRPC_status_maps_to_an_error_code_and_an_exit_code(StatusCode status, int exitCode, string code)
    {
        await using var server = await Serve(
            new FakeDaemon { ErrorForAllCalls = FakeDaemon.CreateRpcError(status, "because of the test") });

        foreach (var command in (string[])["status", "ring tail", "watch", "ring send --count 1", "group send g --count 1"])
        {
            var run = await Run([.. command.Split(' '), "--json"]);

            var error = System.Text.Json.JsonDocument.Parse(run.Error).RootElement.GetProperty("error");
            Assert.Equal(code, error.GetProperty("code").GetString());
            Assert.Equal(exitCode, error.GetProperty("exit").GetInt32());
            Assert.Equal(exitCode, run.ExitCode);
            Assert.Contains("because of the test", error.GetProperty("message").GetString(), StringComparison.Ordinal);
        }
    }

    private async Task AssertStatusFails(int exitCode, string code, string text)
    {
        var run = await Run("status", "--timeout", "10s");

        Assert.StartsWith(code + " ", run.Error, StringComparison.Ordinal);
        Assert.Equal(exitCode, run.ExitCode);
        Assert.Contains(text, run.Error, StringComparison.Ordinal);
        Assert.Contains("\n  cause: ", run.Error, StringComparison.Ordinal);
        Assert.Contains("\n  fix: ", run.Error, StringComparison.Ordinal);
        Assert.Empty(run.Output);
    }

    private Socket Listen()
    {
        var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(new UnixDomainSocketEndPoint(Socket));
        listener.Listen();
        return listener;
    }

    private static Task GreetAsync(Socket listener, string greeting) => FakeListener.ServeAsync(listener, async client =>
    {
        await client.SendAsync(System.Text.Encoding.ASCII.GetBytes(greeting));
        client.Shutdown(SocketShutdown.Send);
        await FakeListener.DrainAsync(client);
    });
}
