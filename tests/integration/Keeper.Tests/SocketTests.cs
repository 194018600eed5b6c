using System.Net.Sockets;
using System.Text;
using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the keeper's handling of invalid protocol lines, daemon reconnections and command-line arguments.</summary>
[Trait("Depth", "daemons")]
public class SocketTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [Theory]
    [InlineData("no json")]
    [InlineData("{}")]
    [InlineData("null")]
    [InlineData("""{"message":"dance"}""")]
    [InlineData("""{"message":"start","name":"web"}""")]
    [InlineData("""{"message":"start","name":"web","hold":1,"type":"process","settings":"text","stop_timeout_ms":1}""")]
    [InlineData("""{"message":"stop","name":null,"hold":1}""")]
    public async Task Invalid_line_is_rejected_and_the_next_line_is_processed(string line)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        using var socket = await ConnectAsync(keeper);
        await using var stream = new NetworkStream(socket);
        var responses = new LineReader(stream);

        await stream.WriteAsync(Encoding.UTF8.GetBytes(line + "\n"));
        await stream.WriteAsync(KeeperJson.SerializeLine(new KeeperCommand.Hello("n1", "b", KeeperHandshake.OldestRelease)));

        Assert.IsType<KeeperEvent.Rejected>(await NextAsync(responses));
        Assert.IsType<KeeperEvent.Inventory>(await NextAsync(responses));
    }

    [Fact]
    public async Task Older_daemon_is_told_once_why_it_is_refused_and_changes_nothing()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartShellProcessAsync("web", 1, "exec sleep 1000");
        await daemon.WaitForRunningAsync(1);
        using var limit = new CancellationTokenSource(WaitTimeout);
        List<KeeperEvent> responses = [];

        for (var attempt = 0; attempt < 2; attempt++)
        {
            await using var older = await KeeperConnection.ConnectAsync(keeper.Directory, limit.Token);
            await older.SendAsync(new KeeperCommand.Hello("n1", "old", "0.2.0"), limit.Token);
            await older.SendAsync(new KeeperCommand.Stop("web", 1), limit.Token);
            responses.AddRange(await older.ReadAsync(limit.Token).ToListAsync(limit.Token));
        }

        var reason = Assert.IsType<KeeperEvent.Rejected>(Assert.Single(responses)).Reason;
        Assert.Contains("older than release 0.3.0", reason, StringComparison.Ordinal);
        await using var next = await keeper.ConnectDaemonAsync();
        Assert.Equal(RunState.Running, Assert.Single((await next.WaitForEventAsync<KeeperEvent.Inventory>()).Resources).State);
    }

    [Fact]
    public async Task Overlong_line_closes_the_connection_but_the_keeper_keeps_running()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        using var socket = await ConnectAsync(keeper);
        await using var stream = new NetworkStream(socket);
        var responses = new LineReader(stream);

        try
        {
            await stream.WriteAsync(new byte[KeeperDirectory.LineBytesMax * 3]);
        }
        catch (IOException)
        {
            // The keeper closed the connection during the write.
        }

        await Assert.ThrowsAnyAsync<Exception>(async () =>
        {
            while (await responses.ReadAsync(CancellationToken.None) is not null)
            {
            }

            throw new EndOfStreamException();
        });
        await using var daemon = await keeper.ConnectDaemonAsync();
    }

    [Fact]
    public async Task Newest_daemon_connection_replaces_the_previous_one()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var first = await keeper.ConnectDaemonAsync();
        await using var second = await keeper.ConnectDaemonAsync();

        await Eventually.HoldsAsync("the first connection close", WaitTimeout, () => first.IsDisconnected);
        await second.StartShellProcessAsync("web", 1, "sleep 1000");

        await second.WaitForRunningAsync(1);
    }

    [Fact]
    public async Task Keeper_with_idle_exit_exits_when_idle()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await keeper.TerminateKeeperAsync();
        await keeper.StartKeeperAsync("--idle-exit");

        Assert.Equal(ExitCode.Ok, await keeper.WaitForExitAsync());
    }

    [Theory]
    [InlineData(ExitCode.Ok, "usage:", "--help")]
    [InlineData(ExitCode.Ok, "membership-keeper ", "--version")]
    [InlineData(ExitCode.UsageError, "unknown option --dirr", "--dirr", "x")]
    [InlineData(ExitCode.UsageError, "--dir requires a directory", "--dir")]
    [InlineData(ExitCode.IoError, "cannot use directory", "--dir", "/proc/nowhere")]
    public async Task Command_line_produces_the_expected_exit_code_and_message(int expectedCode, string text, params string[] arguments)
    {
        var (exitCode, output) = await KeeperHarness.RunKeeperToExitAsync(arguments);

        Assert.Equal(expectedCode, exitCode);
        Assert.Contains(text, output, StringComparison.Ordinal);
    }

    private static async Task<Socket> ConnectAsync(KeeperHarness keeper)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await socket.ConnectAsync(new UnixDomainSocketEndPoint(KeeperDirectory.GetSocketPath(keeper.Directory)));
        return socket;
    }

    private static async Task<KeeperEvent> NextAsync(LineReader lines)
    {
        using var limit = new CancellationTokenSource(WaitTimeout);
        var line = await lines.ReadAsync(limit.Token) ?? throw new EndOfStreamException();
        Assert.True(KeeperJson.TryRead(line.Span, out KeeperEvent? keeperEvent, out var error), error);
        return keeperEvent;
    }
}
