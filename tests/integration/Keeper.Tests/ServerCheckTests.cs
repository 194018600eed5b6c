using System.Net;
using System.Net.Sockets;
using System.Text;
using Membership.Keeper.HealthChecks;

namespace Membership.Keeper.Tests;

/// <summary>Tests the DNS and SMTP checks of a balancer's servers against scripted servers on loopback.</summary>
public sealed class ServerCheckTests : IDisposable
{
    private const string Alias = "C00C 0005 0001 0000003C 0004 0162C00E", Address = "0162C00E 0001 0001 0000003C 0004 0A000005";

    private readonly CancellationTokenSource _limit = new(TimeSpan.FromMinutes(1));

    public void Dispose() => _limit.Dispose();

    [Theory]
    [InlineData(0, 0, "", null, null)]
    [InlineData(3, 0, "", null, "NXDOMAIN for a.example")]
    [InlineData(0, 2, Alias + Address, "10.0.0.5", null)]
    [InlineData(0, 2, Alias + Address, "10.0.0.6", "the answer for a.example lacks 10.0.0.6")]
    [InlineData(0, 9, "3F61", "10.0.0.5", "the answer for a.example lacks 10.0.0.5")]
    public async Task Name_server_is_judged_by_its_answer(byte code, byte count, string records, string? expected, string? failure)
    {
        using var server = new UdpClient(new IPEndPoint(IPAddress.Loopback, 0));
        var check = new DnsCheck((IPEndPoint)server.Client.LocalEndPoint!, new("a.example", "A", expected), TimeProvider.System);

        var result = check.RunAsync(_limit.Token);
        var query = await server.ReceiveAsync(_limit.Token);
        byte[] answer = [.. query.Buffer, .. Convert.FromHexString(records.Replace(" ", "", StringComparison.Ordinal))];
        (answer[2], answer[3], answer[7]) = (0x81, code, count);
        await server.SendAsync(query.Buffer, query.RemoteEndPoint, _limit.Token);   // An echo is no answer.
        await server.SendAsync(answer, query.RemoteEndPoint, _limit.Token);

        Assert.Equal("\u0001a\u0007example\0\0\u0001\0\u0001", Encoding.ASCII.GetString(query.Buffer.AsSpan(12)));
        Assert.Equal(failure, await result);
    }

    [Theory]
    [InlineData("220-first\r\n220 ready|250 hello|221 bye", "HELO lb.example|QUIT", null)]
    [InlineData("421 busy", "", "reply 421 busy, expected 220")]
    [InlineData("220 ready|550 go away", "HELO lb.example", "reply 550 go away, expected 250")]
    [InlineData("220-never finished", "", "the connection was closed before the reply 220")]
    public async Task Mail_server_is_judged_by_its_replies(string replies, string commands, string? failure)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();

        var result = new SmtpCheck(new Uri($"tcp://{listener.LocalEndpoint}"), "lb.example").RunAsync(_limit.Token);
        using var connection = await listener.AcceptTcpClientAsync(_limit.Token);
        using var reader = new StreamReader(connection.GetStream());
        List<string?> received = [];
        foreach (var (index, reply) in replies.Split('|').Index())
        {
            if (index > 0) received.Add(await reader.ReadLineAsync(_limit.Token));
            await connection.Client.SendAsync(Encoding.ASCII.GetBytes($"{reply}\r\n"), _limit.Token);
        }

        connection.Client.Shutdown(SocketShutdown.Send);

        Assert.Equal(failure, await result);
        Assert.Equal(commands, string.Join('|', received));
    }
}
