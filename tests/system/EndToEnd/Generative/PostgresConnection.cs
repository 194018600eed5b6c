using System.Buffers.Binary;
using System.Text;

namespace Membership.EndToEnd.Generative;

/// <summary>PostgreSQL's simple query protocol without a password, on a socket that was opened in another network namespace.</summary>
internal static class PostgresConnection
{
    private const int HeaderBytes = 5, FirstColumnOffset = 6;

    public static Task LogInAsync(Stream stream, CancellationToken cancellationToken) =>
        ExchangeAsync(stream, "", "\0\u0003\0\0user\0postgres\0\0", cancellationToken);

    /// <summary>Runs a query that has at most one column, and returns its rows once the server has committed it.</summary>
    /// <exception cref="IOException">The server has reported an error, or the connection has ended.</exception>
    public static Task<List<string>> QueryAsync(Stream stream, string query, CancellationToken cancellationToken) =>
        ExchangeAsync(stream, "Q", $"{query}\0", cancellationToken);

    private static async Task<List<string>> ExchangeAsync(Stream stream, string type, string body, CancellationToken cancellationToken)
    {
        var request = Encoding.ASCII.GetBytes($"{type}SIZE{body}");
        BinaryPrimitives.WriteInt32BigEndian(request.AsSpan(type.Length), sizeof(int) + body.Length);
        await stream.WriteAsync(request, cancellationToken);
        List<string> rows = [];
        for (var header = new byte[HeaderBytes]; header[0] != 'Z';)
        {
            await stream.ReadExactlyAsync(header, cancellationToken);
            var message = new byte[BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(1)) - sizeof(int)];
            await stream.ReadExactlyAsync(message, cancellationToken);
            if (header[0] == 'E') throw new IOException(Encoding.ASCII.GetString(message));
            if (header[0] == 'D') rows.Add(Encoding.ASCII.GetString(message.AsSpan(FirstColumnOffset)));
        }

        return rows;
    }
}
