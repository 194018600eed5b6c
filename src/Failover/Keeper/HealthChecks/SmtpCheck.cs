using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Membership.Keeper.HealthChecks;

/// <summary>Passes if a mail server greets and accepts HELO. RFC 5321, "Session Initiation", has the dialogue.</summary>
/// <param name="name">The name for HELO. Empty means this node's host name.</param>
internal sealed class SmtpCheck(Uri url, string name) : IHealthCheck
{
    private const int ReplyBytesMax = 16 * 1024;

    public string Target => $"smtp {url.Host}:{url.Port}";

    public async Task<string?> RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            using var socket = await TcpCheck.ConnectAsync(url, cancellationToken);
            var failure = await ExchangeAsync(socket, null, "220", cancellationToken)
                ?? await ExchangeAsync(socket, $"HELO {(name.Length > 0 ? name : Dns.GetHostName())}", "250", cancellationToken);

            // The reply is awaited only so that the server logs no lost connection.
            if (failure is null) _ = await ExchangeAsync(socket, "QUIT", "221", cancellationToken);
            return failure;
        }
        catch (SocketException e)
        {
            return TcpCheck.Describe(e);
        }
    }

    /// <summary>Sends a command, if there is one, and reads the reply. Returns null if it has the expected code.</summary>
    private static async Task<string?> ExchangeAsync(Socket socket, string? command, string code, CancellationToken cancellationToken)
    {
        if (command is not null) await socket.SendAsync(Encoding.ASCII.GetBytes($"{command}\r\n"), cancellationToken);
        var (buffer, length) = (new byte[ReplyBytesMax], 0);
        while (length < buffer.Length)
        {
            var received = await socket.ReceiveAsync(buffer.AsMemory(length), cancellationToken);
            if (received == 0) return $"the connection was closed before the reply {code}";
            length += received;

            // Each line of a reply but the last has a hyphen after the code.
            if (Encoding.ASCII.GetString(buffer, 0, length).Split('\n') is [.., not [_, _, _, '-', ..] and var last, ""])
                return last.StartsWith(code, StringComparison.Ordinal) ? null : $"reply {last.TrimEnd()}, expected {code}";
        }

        return $"the reply has more than {ReplyBytesMax} bytes";
    }
}
