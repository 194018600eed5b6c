using System.Buffers.Binary;
using System.Text;

namespace Membership.EndToEnd.Generative;

/// <summary>Enough of MariaDB's client protocol to log in without a password, and to read one column of short values.</summary>
internal static class MariaDbConnection
{
    private const byte Query = 3, Ok = 0, EndOfRows = 0xfe, Error = 0xff;
    private const int Protocol41 = 0x200, SecureConnection = 0x8000, LoginHeaderBytes = 32;

    public static async Task LogInAsync(Stream stream, CancellationToken cancellationToken)
    {
        await ReadAsync(stream, cancellationToken);
        var header = new byte[LoginHeaderBytes];
        BinaryPrimitives.WriteInt32LittleEndian(header, Protocol41 | SecureConnection);
        await WriteAsync(stream, sequence: 1, [.. header, .. "lab\0\0"u8], cancellationToken);
        await ReadAsync(stream, cancellationToken);
    }

    /// <exception cref="IOException">The server reported an error or closed the connection.</exception>
    public static async Task<List<string>> QueryAsync(Stream stream, string query, CancellationToken cancellationToken)
    {
        await WriteAsync(stream, sequence: 0, [Query, .. Encoding.ASCII.GetBytes(query)], cancellationToken);
        if (await ReadAsync(stream, cancellationToken) is [Ok, ..]) return [];
        await ReadRowsAsync(stream, cancellationToken);   // The description of the column.
        return await ReadRowsAsync(stream, cancellationToken);
    }

    private static async Task<List<string>> ReadRowsAsync(Stream stream, CancellationToken cancellationToken)
    {
        List<string> rows = [];
        while (await ReadAsync(stream, cancellationToken) is [not EndOfRows, .. var value]) rows.Add(Encoding.ASCII.GetString(value));
        return rows;
    }

    private static ValueTask WriteAsync(Stream stream, byte sequence, byte[] payload, CancellationToken cancellationToken) =>
        stream.WriteAsync((byte[])[checked((byte)payload.Length), 0, 0, sequence, .. payload], cancellationToken);

    private static async Task<byte[]> ReadAsync(Stream stream, CancellationToken cancellationToken)
    {
        var header = new byte[sizeof(int)];
        await stream.ReadExactlyAsync(header, cancellationToken);
        var payload = new byte[BinaryPrimitives.ReadInt32LittleEndian(header) & 0xffffff];
        await stream.ReadExactlyAsync(payload, cancellationToken);
        return payload is [Error, _, _, .. var message] ? throw new IOException(Encoding.ASCII.GetString(message)) : payload;
    }
}
