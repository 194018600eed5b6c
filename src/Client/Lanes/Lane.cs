using System.Buffers.Binary;
using System.Diagnostics;
using System.Net.Sockets;
using Google.Protobuf;
using Google.Protobuf.WellKnownTypes;
using Grpc.Core;
using Membership.Grpc.Unix;

namespace Membership.Client;

/// <summary>Where a daemon of this machine gives its sessions a faster way than HTTP/2 (SessionOpened.lane in group.proto).</summary>
/// <param name="Path">The socket.</param>
/// <param name="TrustedUsers">Who may be the daemon, beside root and the own user.</param>
internal sealed record LaneAddress(string Path, IReadOnlyCollection<uint> TrustedUsers)
{
    /// <summary>Null: the daemon is of another machine, or one of several.</summary>
    public static LaneAddress? Of(Endpoint endpoint, MembershipClientOptions options) =>
        endpoint is Endpoint.UnixSocket unix ? new LaneAddress($"{unix.Path}.lane", options.TrustedServerUsers) : null;
}

/// <summary>That way: requests and responses with four bytes of length before each. One task writes, and a thread of its own reads.</summary>
/// <remarks>.NET's own waiting would be woken for each arrival beside that thread, so nothing here awaits the socket.</remarks>
internal sealed class Lane : IDisposable
{
    private const int LengthBytes = 4;
    private const int BufferBytes = 64 * 1024;

    /// <summary>A few responses of a busy session, so that one at the end seldom has to be moved to the beginning.</summary>
    private const int ReadBytesMax = 256 * 1024;

    private const int SendBytes = 1 << 20;   // asked for; most systems give less

    /// <summary>A socket accepts time limits of up to 35 minutes.</summary>
    private static readonly TimeSpan GreetingMax = TimeSpan.FromMinutes(30);

    private readonly Socket _socket;
    private byte[] _in = new byte[4096];
    private int _start;
    private int _end;
    private int _lastLength;   // of a response, with what stands before it
    private byte[] _out = new byte[4096];
    private int _outLength;
    private ReadOnlyMemory<byte> _unsent;
    private int _writer;   // the thread that wrote last, since the reading one last waited

    private Lane(Socket socket)
    {
        _socket = socket;
        _socket.Blocking = false;
        _socket.SendBufferSize = SendBytes;
    }

    /// <summary>Null: the thread that reads always sleeps until something comes.</summary>
    public AnswerPoll? Poll { get; set; }

    /// <summary>Takes the lane that the daemon has offered; null: it cannot be reached from here.</summary>
    /// <param name="place">Of the daemon.</param>
    /// <param name="ticket">What it said to show there.</param>
    /// <param name="patience">How long it may take to answer.</param>
    /// <param name="cancellationToken">Stops the connecting.</param>
    public static async Task<Lane?> TakeAsync(LaneAddress place, ByteString ticket, TimeSpan patience, CancellationToken cancellationToken)
    {
        Socket socket;
        try
        {
            socket = await UnixChannel.ConnectSocketAsync(place.Path, place.TrustedUsers, cancellationToken).ConfigureAwait(false);
        }
        catch (RpcException)
        {
            return null;   // a container, say, that was given the daemon's socket alone
        }
        return await Task.Run(() => Greet(socket, ticket.Span, patience), CancellationToken.None).ConfigureAwait(false);
    }

    /// <summary>Writes a request; one that others follow may wait for them.</summary>
    public ValueTask WriteAsync(IMessage request, bool othersFollow) =>
        TryWrite(request, othersFollow) ? ValueTask.CompletedTask : new ValueTask(Task.Run(SendRest));

    /// <summary>Writes a request without blocking. False: the socket is full, and <see cref="SendRest"/> must be called next.</summary>
    public bool TryWrite(IMessage request, bool othersFollow)
    {
        int size = request.CalculateSize();
        int length = _outLength + LengthBytes + size;
        if (_out.Length < length) Array.Resize(ref _out, Math.Max(length, 2 * _out.Length));
        BinaryPrimitives.WriteInt32LittleEndian(_out.AsSpan(_outLength), size);
        request.WriteTo(_out.AsSpan(_outLength + LengthBytes, size));
        _outLength = length;
        if (othersFollow && length < BufferBytes) return true;
        (_outLength, _writer) = (0, Environment.CurrentManagedThreadId);
        _unsent = _out.AsMemory(0, length)[Send(_out.AsSpan(0, length))..];
        return _unsent.IsEmpty;
    }

    /// <summary>Blocks until the daemon has taken what <see cref="TryWrite"/> left.</summary>
    public void SendRest()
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
            throw new IOException("The lane to the daemon is closed.", closed);
        }
    }

    /// <summary>Says that no request follows: one without any bytes.</summary>
    public ValueTask CompleteAsync() => WriteAsync(new Empty(), othersFollow: false);

    /// <summary>Waits for the next response, which is valid until the next call. False: the lane is over, and the session's call says why. One thread at a time.</summary>
    public bool TryRead(out ReadOnlySpan<byte> response)
    {
        response = default;
        try
        {
            if (!TryHave(LengthBytes)) return false;
            uint length = BinaryPrimitives.ReadUInt32LittleEndian(_in.AsSpan(_start));
            if (length > Array.MaxLength - LengthBytes) throw new InvalidDataException($"The daemon announced a response of {length} bytes.");
            _lastLength = LengthBytes + (int)length;
            if (!TryHave(_lastLength)) return false;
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
            _socket.Shutdown(SocketShutdown.Both);   // ends the waiting of the thread that reads
        }
        catch (Exception gone) when (gone is SocketException or ObjectDisposedException)
        {
            // The daemon was faster.
        }
        _socket.Dispose();
    }

    private static Lane? Greet(Socket socket, ReadOnlySpan<byte> ticket, TimeSpan patience)
    {
        try
        {
            socket.Send(ticket);
            if (patience > GreetingMax) patience = GreetingMax;
            if (socket.Poll(patience, SelectMode.SelectRead) && socket.Receive(new byte[1]) == 1) return new Lane(socket);
        }
        catch (SocketException)
        {
            // The daemon does not want it any more.
        }
        socket.Dispose();
        return null;
    }

    // Receives until so many bytes are there in one piece.
    private bool TryHave(int bytes)
    {
        if (_start == _end || _in.Length - _start < bytes) MoveToBeginning();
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

    // The buffer grows with the responses; one that was made for very large ones goes when they end.
    private void MoveToBeginning()
    {
        int wanted = _lastLength > ReadBytesMax ? Math.Max(_in.Length, ReadBytesMax) : Math.Min(ReadBytesMax, Math.Max(_in.Length, 4 * _lastLength));
        var to = wanted == _in.Length ? _in : GC.AllocateUninitializedArray<byte>(wanted);
        _in.AsSpan(_start, _end - _start).CopyTo(to);
        (_in, _start, _end) = (to, 0, _end - _start);
    }

    private int Receive(Span<byte> into)
    {
        long began = Stopwatch.GetTimestamp();   // what is spent here is real time, whatever clock the program has given
        Poll?.Begin(Interlocked.Exchange(ref _writer, 0) == Environment.CurrentManagedThreadId);
        while (true)
        {
            if (Poll?.GoesOn(Stopwatch.GetElapsedTime(began)) == true) Thread.Yield();
            else _socket.Poll(Timeout.InfiniteTimeSpan, SelectMode.SelectRead);
            int count = _socket.Receive(into, SocketFlags.None, out var error);
            if (error == SocketError.WouldBlock) continue;
            Poll?.End(Stopwatch.GetElapsedTime(began));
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
            if (error != SocketError.Success) throw new IOException($"The lane to the daemon is over: {error}.");
            sent += count;
        }
        return sent;
    }
}
