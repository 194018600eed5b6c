using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;

namespace Membership.Keeper.HealthChecks;

/// <summary>Passes if a name server answers a query over UDP without an error. RFC 1035, "Messages", has the format.</summary>
internal sealed class DnsCheck(IPEndPoint server, DnsQuestion question, TimeProvider time) : IHealthCheck
{
    private const int HeaderBytes = 12, AnswerCountOffset = 6, RecordHeaderBytes = 10;
    private const byte IsResponse = 0x80, RecursionDesired = 1, InternetClass = 1, Pointer = 0xC0;

    /// <summary>One lost datagram must not fail the check.</summary>
    private static readonly TimeSpan RepeatInterval = TimeSpan.FromSeconds(1);

    public string Target => $"dns {server}";

    public async Task<string?> RunAsync(CancellationToken cancellationToken)
    {
        var (query, buffer) = (BuildQuery(), new byte[4096]);
        try
        {
            using var socket = new Socket(server.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            await socket.ConnectAsync(server, cancellationToken);
            while (true)
            {
                await socket.SendAsync(query, cancellationToken);
                if (await ReceiveAnswerAsync(socket, query, buffer, cancellationToken) is { } length)
                    return Judge(buffer.AsSpan(0, length), query.Length);
            }
        }
        catch (SocketException e)
        {
            return TcpCheck.Describe(e);
        }
    }

    /// <summary>Returns the length of the answer, or null if the query must be repeated.</summary>
    private async Task<int?> ReceiveAnswerAsync(Socket socket, byte[] query, byte[] buffer, CancellationToken cancellationToken)
    {
        using var repeat = new CancellationTokenSource(RepeatInterval, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(repeat.Token, cancellationToken);
        try
        {
            while (true)
            {
                var length = await socket.ReceiveAsync(buffer, either.Token);
                if (length >= HeaderBytes && buffer.AsSpan().StartsWith(query.AsSpan(0, 2)) && (buffer[2] & IsResponse) != 0) return length;
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return null;
        }
    }

    private byte[] BuildQuery()
    {
        var type = DnsQuestion.RecordTypes[question.Record];
        return
        [
            .. RandomNumberGenerator.GetBytes(2), RecursionDesired, 0, 0, 1, 0, 0, 0, 0, 0, 0,
            .. (DnsQuestion.SplitLabels(question.Name) ?? [])
                .SelectMany(static label => Encoding.ASCII.GetBytes((char)label.Length + label)),
            0, (byte)(type >> 8), (byte)(type & 0xFF), 0, InternetClass,
        ];
    }

    private string? Judge(ReadOnlySpan<byte> answer, int questionEnd) => (answer[3] & 0xF) switch
    {
        0 when question.Expect is not { } expected || Contains(answer, questionEnd, IPAddress.Parse(expected).GetAddressBytes()) => null,
        0 => $"the answer for {question.Name} lacks {question.Expect}",
        2 => $"SERVFAIL for {question.Name}",
        3 => $"NXDOMAIN for {question.Name}",
        5 => $"REFUSED for {question.Name}",
        var code => $"response code {code} for {question.Name}",
    };

    private bool Contains(ReadOnlySpan<byte> answer, int offset, ReadOnlySpan<byte> address)
    {
        for (int left = BinaryPrimitives.ReadUInt16BigEndian(answer[AnswerCountOffset..]); left > 0; left--)
        {
            while (offset < answer.Length && answer[offset] is > 0 and < Pointer) offset += 1 + answer[offset];
            offset += offset < answer.Length && answer[offset] >= Pointer ? 2 : 1;
            if (offset + RecordHeaderBytes > answer.Length) return false;
            var type = BinaryPrimitives.ReadUInt16BigEndian(answer[offset..]);
            offset += RecordHeaderBytes;
            if (type == DnsQuestion.RecordTypes[question.Record] && answer[offset..].StartsWith(address)) return true;
            offset += BinaryPrimitives.ReadUInt16BigEndian(answer[(offset - 2)..]);
        }

        return false;
    }
}
