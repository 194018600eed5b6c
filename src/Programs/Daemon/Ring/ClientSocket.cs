using System.Net.Sockets;

namespace Membership.Daemon.Ring;

/// <summary>
/// A local client's non-blocking fast-path socket. Uses .NET's asynchronous I/O only when the send buffer is full, because from then on the
/// runtime also wakes up for every arrival, in addition to the ring thread.
/// </summary>
internal sealed class ClientSocket : IClientConnection
{
    /// <summary>The requested send buffer size, large enough that a few large messages need not wait. Most systems grant less.</summary>
    private const int SendBufferBytes = 1 << 20;

    private readonly Socket _socket;
    private readonly ClientSocketPoller _sockets;
    private int _isDisposed;

    public ClientSocket(Socket socket, ClientSocketPoller sockets)
    {
        (_socket, _sockets) = (socket, sockets);
        _socket.Blocking = false;
        _socket.SendBufferSize = SendBufferBytes;
    }

    public int? Receive(Span<byte> buffer)
    {
        var count = _socket.Receive(buffer, SocketFlags.None, out var error);
        return error switch
        {
            SocketError.Success => count,
            SocketError.WouldBlock => null,
            _ => 0,
        };
    }

    public int Send(ReadOnlySpan<byte> bytes)
    {
        var count = _socket.Send(bytes, SocketFlags.None, out var error);
        return error switch
        {
            SocketError.Success => count,
            SocketError.WouldBlock => 0,
            _ => throw new IOException($"the client has disconnected: {error}"),
        };
    }

    public async Task SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellationToken)
    {
        try
        {
            while (bytes.Length > 0) bytes = bytes[await _socket.SendAsync(bytes, SocketFlags.None, cancellationToken)..];
        }
        catch (SocketException socketError)
        {
            throw new IOException($"the client has disconnected: {socketError.SocketErrorCode}", socketError);
        }
    }

    public void NotifyWhenReadable(IRingClient client) => _sockets.NotifyWhenReadable(_socket.SafeHandle, client);

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0) return;   // The descriptor number may already have been reused.
        _sockets.Unregister(_socket.SafeHandle);
        _socket.Dispose();
    }
}
