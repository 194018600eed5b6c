using System.Net.Sockets;
using System.Text;

namespace Membership.Grpc.Tests;

/// <summary>Makes one gRPC call with an empty request, and then neither sends anything nor closes the connection (RFC 9113).</summary>
internal sealed class SilentHttp2Client(Socket socket) : IAsyncDisposable
{
    private const byte Data = 0, Headers = 1, Settings = 4, GoAway = 7;
    private const byte EndStream = 1, EndHeaders = 4;

    private readonly NetworkStream _stream = new(socket);

    public async Task CallAsync(string path)
    {
        byte[] headers =
        [
            .. Header(":method", "POST"), .. Header(":scheme", "http"), .. Header(":path", path), .. Header(":authority", "localhost"),
            .. Header("content-type", "application/grpc"),
        ];
        byte[] request =
        [
            .. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, .. Frame(Settings, 0, 0, []), .. Frame(Headers, EndHeaders, 1, headers),
            .. Frame(Data, EndStream, 1, new byte[5]),
        ];
        await _stream.WriteAsync(request);
    }

    public async Task WaitForGoAwayAsync()
    {
        var header = new byte[9];
        do
        {
            await _stream.ReadExactlyAsync(header);
            await _stream.ReadExactlyAsync(new byte[(header[1] << 8) | header[2]]);
        }
        while (header[3] != GoAway);
    }

    public ValueTask DisposeAsync() => _stream.DisposeAsync();

    private static byte[] Frame(byte type, byte flags, byte stream, byte[] payload) =>
        [0, 0, checked((byte)payload.Length), type, flags, 0, 0, 0, stream, .. payload];

    private static byte[] Header(string name, string value) =>
        [0, (byte)name.Length, .. Encoding.ASCII.GetBytes(name), (byte)value.Length, .. Encoding.ASCII.GetBytes(value)];
}
