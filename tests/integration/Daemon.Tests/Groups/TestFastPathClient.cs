using System.Buffers.Binary;
using System.Net.Sockets;
using Google.Protobuf;
using Membership.Daemon.Streams.FastPath;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Groups;

/// <summary>The client end of a session's local fast-path socket, implemented as group.proto specifies it.</summary>
internal sealed class TestFastPathClient : IAsyncDisposable
{
    private readonly NetworkStream _stream;

    private TestFastPathClient(NetworkStream stream) => _stream = stream;

    /// <summary>Connects and presents a ticket. Returns null if the daemon rejects the ticket.</summary>
    public static async Task<TestFastPathClient?> ConnectAsync(InProcessDaemon daemon, ByteString ticket)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await socket.ConnectAsync(new UnixDomainSocketEndPoint(daemon.Socket + FastPathListener.SocketPathSuffix));
        var client = new TestFastPathClient(new NetworkStream(socket, ownsSocket: true));
        await client._stream.WriteAsync(ticket.Memory);
        if (await client.ReadAsync(1) is [1]) return client;
        await client.DisposeAsync();
        return null;
    }

    public async Task WriteAsync(IMessage request)
    {
        var size = request.CalculateSize();
        var bytes = new byte[4 + size];
        BinaryPrimitives.WriteInt32LittleEndian(bytes, size);
        request.WriteTo(bytes.AsSpan(4));
        await WriteAsync(bytes);
    }

    /// <summary>Writes raw bytes, which need not form a valid request.</summary>
    public ValueTask WriteAsync(byte[] bytes) => _stream.WriteAsync(bytes);

    /// <summary>Reads the next group response, or returns null if the connection is closed.</summary>
    public Task<Proto.GroupResponse?> NextResponseAsync() => NextResponseAsync(Proto.GroupResponse.Parser);

    /// <summary>Reads the next response of any type, such as that of a lock session, or returns null if the connection is closed.</summary>
    public async Task<T?> NextResponseAsync<T>(MessageParser<T> parser) where T : class, IMessage<T> =>
        await ReadAsync(4) is { } length && await ReadAsync(BinaryPrimitives.ReadInt32LittleEndian(length)) is { } response
            ? parser.ParseFrom(response)
            : null;

    public ValueTask DisposeAsync() => _stream.DisposeAsync();

    private async Task<byte[]?> ReadAsync(int count)
    {
        var bytes = new byte[count];
        try
        {
            await _stream.ReadExactlyAsync(bytes).AsTask().WaitAsync(InProcessCluster.WaitTimeout);
            return bytes;
        }
        catch (IOException)
        {
            return null;
        }
    }
}
