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

/// <summary>A connection to the local fast-path socket. Each request and response has a four-byte length prefix. One task writes, and a dedicated thread reads.</summary>
/// <remarks>The socket is never awaited, because .NET's socket engine would then wake on each arrival in addition to the reader thread.</remarks>
internal sealed class FastPathSocket : IDisposable
{
    private const int LengthBytes = 4;
    private const int BufferBytes = 64 * 1024;

    /// <summary>The usual limit of the read buffer. It holds several responses of a busy session, so that a partial response rarely has to be moved.</summary>
    private const int ReadBytesMax = 256 * 1024;

    private const int SendBytes = 1 << 20;   // The requested send buffer size. Most systems grant less.

    /// <summary>The maximum handshake timeout. A socket accepts timeouts of up to 35 minutes.</summary>
    private static readonly TimeSpan HandshakeTimeoutMax = TimeSpan.FromMinutes(30);

    private readonly Socket _socket;
    private byte[] _in = new byte[4096];
    private int _start;
    private int _end;
    private int _lastLength;   // The length of the last response, including its prefix.
    private byte[] _out = new byte[4096];
    private int _outLength;
    private ReadOnlyMemory<byte> _unsent;
    private int _lastWriterThreadId;   // The id of the thread that wrote last since the reader last waited.

    private FastPathSocket(Socket socket)
    {
        _socket = socket;
        _socket.Blocking = false;
        _socket.SendBufferSize = SendBytes;
    }

    /// <summary>The spin policy for the reader thread, or null to always block until data arrives.</summary>
    public ResponseSpinPolicy? SpinPolicy { get; set; }

    /// <summary>Connects to the fast-path socket that the daemon offered. Returns null if it is not reachable from this process.</summary>
    /// <param name="address">The daemon's fast-path address.</param>
    /// <param name="ticket">The ticket that the daemon issued for this session.</param>
    /// <param name="timeout">The timeout for the daemon's handshake response.</param>
    /// <param name="cancellationToken">Cancels the connection attempt.</param>
    public static async Task<FastPathSocket?> TryConnectAsync(FastPathAddress address, ByteString ticket, TimeSpan timeout, CancellationToken cancellationToken)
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

    /// <summary>Writes a request without blocking. Returns false if the socket is full, in which case <see cref="SendRemaining"/> must be called next.</summary>
    public bool TryWrite(IMessage request, bool othersFollow)
    {
        int size = request.CalculateSize();
        int length = _outLength + LengthBytes + size;
        if (_out.Length < length) Array.Resize(ref _out, Math.Max(length, 2 * _out.Length));
        BinaryPrimitives.WriteInt32LittleEndian(_out.AsSpan(_outLength), size);
        request.WriteTo(_out.AsSpan(_outLength + LengthBytes, size));
        _outLength = length;
        if (othersFollow && length < BufferBytes) return true;
        (_outLength, _lastWriterThreadId) = (0, Environment.CurrentManagedThreadId);
        _unsent = _out.AsMemory(0, length)[Send(_out.AsSpan(0, length))..];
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

    /// <summary>Blocks for the next response, which is valid until the next call. Returns false if the socket is closed; the session's gRPC call then reports why. Not thread-safe.</summary>
    public bool TryRead(out ReadOnlySpan<byte> response)
    {
        response = default;
        try
        {
            if (!TryFillBuffer(LengthBytes)) return false;
            uint length = BinaryPrimitives.ReadUInt32LittleEndian(_in.AsSpan(_start));
            if (length > Array.MaxLength - LengthBytes) throw new InvalidDataException($"The daemon announced a response of {length} bytes.");
            _lastLength = LengthBytes + (int)length;
            if (!TryFillBuffer(_lastLength)) return false;
            response = _in.AsSpan(_start, _lastLength)[LengthBytes..];
            _start += _lastLength;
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
        if (_start == _end || _in.Length - _start < bytes) CompactBuffer();
        while (_end - _start < bytes)
        {
            // The buffer grows as bytes arrive, so a damaged length cannot allocate gigabytes.
            if (_end == _in.Length) Array.Resize(ref _in, (int)Math.Min(bytes, 8L * _in.Length));
            int count = Receive(_in.AsSpan(_end));
            if (count == 0) return false;
            _end += count;
        }
        return true;
    }

    // Moves unread bytes to the start of the buffer. The buffer grows with the responses, and shrinks again after very large ones.
    private void CompactBuffer()
    {
        int wanted = _lastLength > ReadBytesMax ? Math.Max(_in.Length, ReadBytesMax) : Math.Min(ReadBytesMax, Math.Max(_in.Length, 4 * _lastLength));
        var to = wanted == _in.Length ? _in : GC.AllocateUninitializedArray<byte>(wanted);
        _in.AsSpan(_start, _end - _start).CopyTo(to);
        (_in, _start, _end) = (to, 0, _end - _start);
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
