using System.Buffers.Binary;
using System.Net.Sockets;
using Google.Protobuf;
using Membership.Daemon.Streams.FastPath;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Groups;

/// <summary>The other end of a session's lane, as group.proto describes it.</summary>
internal sealed class TestLane : IAsyncDisposable
{
    private readonly NetworkStream _stream;

    private TestLane(NetworkStream stream) => _stream = stream;

    /// <summary>Shows a ticket; null: it is of no use.</summary>
    public static async Task<TestLane?> TakeAsync(TestDaemon daemon, ByteString ticket)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await socket.ConnectAsync(new UnixDomainSocketEndPoint(daemon.Socket + FastPathListener.Suffix));
        var lane = new TestLane(new NetworkStream(socket, ownsSocket: true));
        await lane._stream.WriteAsync(ticket.Memory);
        if (await lane.ReadAsync(1) is [1]) return lane;
        await lane.DisposeAsync();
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

    /// <summary>Writes what may be no request at all.</summary>
    public ValueTask WriteAsync(byte[] bytes) => _stream.WriteAsync(bytes);

    /// <summary>The next response; null at the end.</summary>
    public Task<Proto.GroupResponse?> NextAsync() => NextAsync(Proto.GroupResponse.Parser);

    /// <summary>The same for sessions of another kind.</summary>
    public async Task<T?> NextAsync<T>(MessageParser<T> parser) where T : class, IMessage<T> =>
        await ReadAsync(4) is { } length && await ReadAsync(BinaryPrimitives.ReadInt32LittleEndian(length)) is { } response ? parser.ParseFrom(response) : null;

    public ValueTask DisposeAsync() => _stream.DisposeAsync();

    private async Task<byte[]?> ReadAsync(int count)
    {
        var bytes = new byte[count];
        try
        {
            await _stream.ReadExactlyAsync(bytes).AsTask().WaitAsync(TestDaemons.Limit);
            return bytes;
        }
        catch (IOException)
        {
            return null;
        }
    }
}
