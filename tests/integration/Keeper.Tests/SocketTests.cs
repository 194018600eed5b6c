using System.Net.Sockets;
using System.Text;
using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the keeper's handling of invalid protocol lines, daemon reconnections and command-line arguments.</summary>
public class SocketTests
{
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    [Theory]
    [InlineData("no json")]
    [InlineData("{}")]
    [InlineData("null")]
    [InlineData("""{"message":"dance"}""")]
    [InlineData("""{"message":"start","name":"web"}""")]
    [InlineData("""{"message":"start","name":"web","hold":1,"type":"process","settings":"text","stop_timeout_ms":1}""")]
    [InlineData("""{"message":"stop","name":null,"hold":1}""")]
    public async Task A_line_that_is_wrong_is_rejected_and_the_next_one_counts(string line)
    {
        await using var keeper = await KeeperRun.StartAsync();
        using var socket = await ConnectAsync(keeper);
        await using var stream = new NetworkStream(socket);
        var answers = new LineReader(stream);

        await stream.WriteAsync(Encoding.UTF8.GetBytes(line + "\n{\"message\":\"hello\",\"node\":\"n1\",\"boot\":\"b\"}\n"));

        Assert.IsType<KeeperEvent.Rejected>(await NextAsync(answers));
        Assert.IsType<KeeperEvent.Inventory>(await NextAsync(answers));
    }

    [Fact]
    public async Task A_line_without_end_ends_the_connection_alone()
    {
        await using var keeper = await KeeperRun.StartAsync();
        using var socket = await ConnectAsync(keeper);
        await using var stream = new NetworkStream(socket);
        var answers = new LineReader(stream);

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
            while (await answers.ReadAsync(CancellationToken.None) is not null)
            {
            }

            throw new EndOfStreamException();
        });
        await using var daemon = await keeper.GreetAsync();
    }

    [Fact]
    public async Task The_daemon_that_said_hello_last_is_obeyed()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var first = await keeper.GreetAsync();
        await using var second = await keeper.GreetAsync();

        await Eventually.HoldsAsync("the first connection close", Deadline, () => first.IsLost);
        await second.StartScriptAsync("web", 1, "sleep 1000");

        await second.RunsAsync(1);
    }

    [Fact]
    public async Task A_keeper_of_a_shell_ends_when_it_is_not_needed()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await keeper.TerminateKeeperAsync();
        await keeper.StartKeeperAsync("--idle-exit");

        Assert.Equal(ExitCode.Ok, await keeper.ExitAsync());
    }

    [Theory]
    [InlineData(ExitCode.Ok, "usage:", "--help")]
    [InlineData(ExitCode.Ok, "membership-keeper ", "--version")]
    [InlineData(ExitCode.Usage, "unknown option --dirr", "--dirr", "x")]
    [InlineData(ExitCode.Usage, "--dir requires a directory", "--dir")]
    [InlineData(ExitCode.InputOutput, "cannot use directory", "--dir", "/proc/nowhere")]
    public async Task The_command_line_answers(int code, string text, params string[] arguments)
    {
        var (ended, output) = await KeeperRun.ExecuteAsync(arguments);

        Assert.Equal(code, ended);
        Assert.Contains(text, output, StringComparison.Ordinal);
    }

    private static async Task<Socket> ConnectAsync(KeeperRun keeper)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await socket.ConnectAsync(new UnixDomainSocketEndPoint(KeeperDirectory.GetSocketPath(keeper.Directory)));
        return socket;
    }

    private static async Task<KeeperEvent> NextAsync(LineReader lines)
    {
        using var limit = new CancellationTokenSource(Deadline);
        var line = await lines.ReadAsync(limit.Token) ?? throw new EndOfStreamException();
        Assert.True(KeeperJson.TryRead(line.Span, out KeeperEvent? told, out var error), error);
        return told;
    }
}
