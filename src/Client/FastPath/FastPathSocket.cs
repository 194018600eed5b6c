using System.Buffers.Binary;
using System.Diagnostics;
using System.Net.Sockets;
using Google.Protobuf;
using Google.Protobuf.WellKnownTypes;
using Grpc.Core;
using Membership.Grpc.Unix;

namespace Membership.Client;

/// <summary>The address of a local daemon's fast-path socket, which bypasses HTTP/2 (SessionOpened.lane in group.proto).</summary>
/// <param name="Path">The socket path.</param>
/// <param name="TrustedUsers">The user ids that the daemon may run as, in addition to root and the current user.</param>
internal sealed record FastPathAddress(string Path, IReadOnlyCollection<uint> TrustedUsers)
{
    /// <summary>Returns the fast-path address for an endpoint, or null if the endpoint is remote or lists several daemons.</summary>
    public static FastPathAddress? FromEndpoint(Endpoint endpoint, MembershipClientOptions options) =>
        endpoint is Endpoint.UnixSocket unix ? new FastPathAddress($"{unix.Path}.lane", options.TrustedServerUsers) : null;
}

/// <summary>
/// A connection to the local fast-path socket. Each request and response has a four-byte length prefix. One task writes, and a dedicated
/// thread reads.
/// </summary>
/// <remarks>
/// The socket is never awaited, because .NET's socket engine would then wake on each arrival in addition to the reader thread.
/// </remarks>
internal sealed class FastPathSocket : IDisposable
{
    private const int LengthPrefixBytes = 4;
    private const int BufferBytes = 64 * 1024;

    /// <summary>
    /// The usual limit of the read buffer. It holds several responses of a busy session, so that a partial response rarely has to be moved.
    /// </summary>
    private const int ReadBufferBytesMax = 256 * 1024;

    private const int SendBufferBytes = 1 << 20;   // The requested send buffer size. Most systems grant less.

    /// <summary>The maximum handshake timeout. A socket accepts timeouts of up to 35 minutes.</summary>
    private static readonly TimeSpan HandshakeTimeoutMax = TimeSpan.FromMinutes(30);

    private readonly Socket _socket;
    private byte[] _readBuffer = new byte[4096];
    private int _readStart;
    private int _readEnd;
    private int _lastResponseLength;   // The length of the last response, including its prefix.
    private byte[] _writeBuffer = new byte[4096];
    private int _writeLength;
    private ReadOnlyMemory<byte> _unsent;
    private int _lastWriterThreadId;   // The id of the thread that wrote last since the reader last waited.

    private FastPathSocket(Socket socket)
    {
        _socket = socket;
        _socket.Blocking = false;
        _socket.SendBufferSize = SendBufferBytes;
    }

    /// <summary>The spin policy for the reader thread, or null to always block until data arrives.</summary>
    public ResponseSpinPolicy? SpinPolicy { get; set; }

    /// <summary>Connects to the fast-path socket that the daemon offered. Returns null if it is not reachable from this process.</summary>
    /// <param name="address">The daemon's fast-path address.</param>
    /// <param name="ticket">The ticket that the daemon issued for this session.</param>
    /// <param name="timeout">The timeout for the daemon's handshake response.</param>
    /// <param name="cancellationToken">Cancels the connection attempt.</param>
    public static async Task<FastPathSocket?> TryConnectAsync(
        FastPathAddress address, ByteString ticket, TimeSpan timeout, CancellationToken cancellationToken)
    {
        Socket socket;
        try
        {
            socket = await UnixChannel.ConnectSocketAsync(address.Path, address.TrustedUsers, cancellationToken).ConfigureAwait(false);
        }
        catch (RpcException)
        {
            return null;   // For example, a container in which only the daemon's main socket is mounted.
        }
        return await Task.Run(() => Handshake(socket, ticket.Span, timeout), CancellationToken.None).ConfigureAwait(false);
    }

    /// <summary>Writes a request. If more requests follow, it may be buffered and sent with them.</summary>
    public ValueTask WriteAsync(IMessage request, bool othersFollow) =>
        TryWrite(request, othersFollow) ? ValueTask.CompletedTask : new ValueTask(Task.Run(SendRemaining));

    /// <summary>
    /// Writes a request without blocking. Returns false if the socket is full, in which case <see cref="SendRemaining"/> must be called
    /// next.
    /// </summary>
    public bool TryWrite(IMessage request, bool othersFollow)
    {
        int size = request.CalculateSize();
        int length = _writeLength + LengthPrefixBytes + size;
        if (_writeBuffer.Length < length) Array.Resize(ref _writeBuffer, Math.Max(length, 2 * _writeBuffer.Length));
        BinaryPrimitives.WriteInt32LittleEndian(_writeBuffer.AsSpan(_writeLength), size);
        request.WriteTo(_writeBuffer.AsSpan(_writeLength + LengthPrefixBytes, size));
        _writeLength = length;
        if (othersFollow && length < BufferBytes) return true;
        (_writeLength, _lastWriterThreadId) = (0, Environment.CurrentManagedThreadId);
        _unsent = _writeBuffer.AsMemory(0, length)[Send(_writeBuffer.AsSpan(0, length))..];
        return _unsent.IsEmpty;
    }

    /// <summary>Blocks until the bytes that <see cref="TryWrite"/> could not send have been sent.</summary>
    public void SendRemaining()
    {
        try
        {
            while (!_unsent.IsEmpty)
            {
                _socket.Poll(Timeout.InfiniteTimeSpan, SelectMode.SelectWrite);
                _unsent = _unsent[Send(_unsent.Span)..];
            }
        }
        catch (SocketException closed)
        {
            throw new IOException("The fast-path socket to the daemon is closed.", closed);
        }
    }

    /// <summary>Signals the end of the requests by writing an empty one.</summary>
    public ValueTask CompleteAsync() => WriteAsync(new Empty(), othersFollow: false);

    /// <summary>
    /// Blocks for the next response, which is valid until the next call. Returns false if the socket is closed; the session's gRPC call
    /// then reports why. Not thread-safe.
    /// </summary>
    public bool TryRead(out ReadOnlySpan<byte> response)
    {
        response = default;
        try
        {
            if (!TryFillBuffer(LengthPrefixBytes)) return false;
            uint length = BinaryPrimitives.ReadUInt32LittleEndian(_readBuffer.AsSpan(_readStart));
            if (length > Array.MaxLength - LengthPrefixBytes)
                throw new InvalidDataException($"The daemon announced a response of {length} bytes.");
            _lastResponseLength = LengthPrefixBytes + (int)length;
            if (!TryFillBuffer(_lastResponseLength)) return false;
            response = _readBuffer.AsSpan(_readStart, _lastResponseLength)[LengthPrefixBytes..];
            _readStart += _lastResponseLength;
            return true;
        }
        catch (Exception ended) when (ended is SocketException or ObjectDisposedException)
        {
            return false;
        }
    }

    public void Dispose()
    {
        try
        {
            _socket.Shutdown(SocketShutdown.Both);   // Unblocks the reader thread.
        }
        catch (Exception gone) when (gone is SocketException or ObjectDisposedException)
        {
            // The daemon closed the socket first.
        }
        _socket.Dispose();
    }

    private static FastPathSocket? Handshake(Socket socket, ReadOnlySpan<byte> ticket, TimeSpan timeout)
    {
        try
        {
            socket.Send(ticket);
            if (timeout > HandshakeTimeoutMax) timeout = HandshakeTimeoutMax;
            if (socket.Poll(timeout, SelectMode.SelectRead) && socket.Receive(new byte[1]) == 1) return new FastPathSocket(socket);
        }
        catch (SocketException)
        {
            // The daemon no longer accepts the connection.
        }
        socket.Dispose();
        return null;
    }

    // Receives until the buffer holds the given number of contiguous bytes.
    private bool TryFillBuffer(int bytes)
    {
        if (_readStart == _readEnd || _readBuffer.Length - _readStart < bytes) CompactBuffer();
        while (_readEnd - _readStart < bytes)
        {
            // The buffer grows as bytes arrive, so a damaged length cannot allocate gigabytes.
            if (_readEnd == _readBuffer.Length) Array.Resize(ref _readBuffer, (int)Math.Min(bytes, 8L * _readBuffer.Length));
            int count = Receive(_readBuffer.AsSpan(_readEnd));
            if (count == 0) return false;
            _readEnd += count;
        }
        return true;
    }

    // Moves unread bytes to the start of the buffer. The buffer grows with the responses, and shrinks again after very large ones.
    private void CompactBuffer()
    {
        int wanted = _lastResponseLength > ReadBufferBytesMax
            ? Math.Max(_readBuffer.Length, ReadBufferBytesMax)
            : Math.Min(ReadBufferBytesMax, Math.Max(_readBuffer.Length, 4 * _lastResponseLength));
        var to = wanted == _readBuffer.Length ? _readBuffer : GC.AllocateUninitializedArray<byte>(wanted);
        _readBuffer.AsSpan(_readStart, _readEnd - _readStart).CopyTo(to);
        (_readBuffer, _readStart, _readEnd) = (to, 0, _readEnd - _readStart);
    }

    private int Receive(Span<byte> into)
    {
        long began = Stopwatch.GetTimestamp();   // Spinning costs real time, so do not use the configured TimeProvider.
        SpinPolicy?.BeginWait(Interlocked.Exchange(ref _lastWriterThreadId, 0) == Environment.CurrentManagedThreadId);
        while (true)
        {
            if (SpinPolicy?.ShouldSpin(Stopwatch.GetElapsedTime(began)) == true) Thread.Yield();
            else _socket.Poll(Timeout.InfiniteTimeSpan, SelectMode.SelectRead);
            int count = _socket.Receive(into, SocketFlags.None, out var error);
            if (error == SocketError.WouldBlock) continue;
            SpinPolicy?.EndWait(Stopwatch.GetElapsedTime(began));
            return error == SocketError.Success ? count : 0;
        }
    }

    private int Send(ReadOnlySpan<byte> bytes)
    {
        int sent = 0;
        while (sent < bytes.Length)
        {
            int count = _socket.Send(bytes[sent..], SocketFlags.None, out var error);
            if (error == SocketError.WouldBlock) return sent;
            if (error != SocketError.Success) throw new IOException($"The fast-path socket to the daemon failed: {error}.");
            sent += count;
        }
        return sent;
    }
}
