using System.Buffers.Binary;
using System.Net.Sockets;
using Membership.Linux;

namespace Membership.Keeper.Addresses;

/// <summary>A netlink socket for requests to the kernel's routing or netfilter subsystem. Not thread-safe.</summary>
/// <remarks>
/// Reuse the instance for frequent requests: closing a netfilter socket can block until the kernel has synchronized all CPUs.
/// </remarks>
internal sealed class Netlink(int protocol) : IDisposable
{
    public const int RouteProtocol = 0;
    public const int SocketDiagnosticsProtocol = 4;
    public const int NetfilterProtocol = 12;

    public const int RequestFlag = 1;
    public const int AcknowledgeFlag = 4;
    public const int ExclusiveFlag = 0x200;
    public const int CreateFlag = 0x400;
    public const int AppendFlag = 0x800;
    public const int DumpFlag = 0x300;

    /// <summary>The size of the netlink message header, which precedes the subsystem's own header.</summary>
    public const int HeaderBytes = 16;

    private const int DumpInterrupted = 0x10;
    private const int ErrorType = 2;
    private const int DoneType = 3;
    private const int FlagsOffset = 6;
    private const int SequenceOffset = 8;
    private const int ResponseTimeoutMilliseconds = 2000;
    private const int SocketLevel = 1, ForceSendBuffer = 32;

    /// <summary>A datagram of this size fits into the default send buffer.</summary>
    private const int SmallDatagramBytes = 64 << 10;

    private readonly Socket _socket = Open(protocol, groups: 0);
    private readonly byte[] _responseBuffer = new byte[1 << 15];
    private int _sequence;

    /// <summary>Builds a message from a netlink header, the subsystem's header and attributes.</summary>
    public static byte[] BuildMessage(int type, int flags, byte[] header, params ReadOnlySpan<byte[]> attributes)
    {
        byte[] body = [.. header, .. Concatenate(attributes)];
        var message = new byte[HeaderBytes + body.Length];
        BinaryPrimitives.WriteInt32LittleEndian(message, message.Length);
        BinaryPrimitives.WriteInt16LittleEndian(message.AsSpan(4), (short)type);
        BinaryPrimitives.WriteInt16LittleEndian(message.AsSpan(FlagsOffset), (short)flags);
        body.CopyTo(message, HeaderBytes);
        return message;
    }

    public static void ClearAcknowledgeFlag(byte[] message) => message[FlagsOffset] &= byte.MaxValue ^ AcknowledgeFlag;

    /// <summary>Builds an attribute, padded to a multiple of four bytes.</summary>
    public static byte[] BuildAttribute(int type, params ReadOnlySpan<byte[]> contents)
    {
        var content = Concatenate(contents);
        var attribute = new byte[(4 + content.Length + 3) & ~3];
        BinaryPrimitives.WriteUInt16LittleEndian(attribute, (ushort)(4 + content.Length));
        BinaryPrimitives.WriteUInt16LittleEndian(attribute.AsSpan(2), (ushort)type);
        content.CopyTo(attribute, 4);
        return attribute;
    }

    /// <summary>Parses the attributes of a message or nested attribute, masking out the flag bits in their types.</summary>
    public static IEnumerable<(int Type, ReadOnlyMemory<byte> Value)> ParseAttributes(ReadOnlyMemory<byte> all)
    {
        while (all.Length >= 4 && BinaryPrimitives.ReadUInt16LittleEndian(all.Span) is >= 4 and var length && length <= all.Length)
        {
            yield return (BinaryPrimitives.ReadUInt16LittleEndian(all.Span[2..]) & 0x3FFF, all[4..length]);
            all = all[Math.Min((length + 3) & ~3, all.Length)..];
        }
    }

    /// <summary>Returns the value of a nested attribute, which is empty if there is none.</summary>
    public static ReadOnlyMemory<byte> FindAttribute(ReadOnlyMemory<byte> attributes, params ReadOnlySpan<int> path)
    {
        foreach (var type in path) attributes = ParseAttributes(attributes).FirstOrDefault(each => each.Type == type).Value;
        return attributes;
    }

    /// <summary>Splits a datagram into messages and returns the header fields and body of each.</summary>
    public static IEnumerable<(int Type, int Flags, int Number, ReadOnlyMemory<byte> Body)> Messages(ReadOnlyMemory<byte> all)
    {
        while (all.Length >= HeaderBytes && BinaryPrimitives.ReadInt32LittleEndian(all.Span) is >= HeaderBytes and var length
            && length <= all.Length)
        {
            yield return (BinaryPrimitives.ReadUInt16LittleEndian(all.Span[4..]),
                BinaryPrimitives.ReadUInt16LittleEndian(all.Span[FlagsOffset..]),
                BinaryPrimitives.ReadInt32LittleEndian(all.Span[SequenceOffset..]), all[HeaderBytes..length]);
            all = all[Math.Min((length + 3) & ~3, all.Length)..];
        }
    }

    /// <summary>
    /// Sends messages in one datagram and waits for the responses. Returns 0 or the first errno. <see cref="Libc.Eintr"/> means that a dump
    /// may be incomplete because of a concurrent change.
    /// </summary>
    public int SendAndReceive(params ReadOnlySpan<byte[]> messages) => SendAndReceive(static (_, _) => { }, messages);

    /// <param name="onResponse">Called with the type and body of each response that carries data.</param>
    /// <inheritdoc cref="SendAndReceive(ReadOnlySpan{byte[]})"/>
    public int SendAndReceive(Action<int, ReadOnlyMemory<byte>> onResponse, params ReadOnlySpan<byte[]> messages)
    {
        var (pending, isInterrupted) = (0, false);
        _sequence++;   // A new sequence number filters out late responses to an earlier, failed exchange.
        foreach (var message in messages)
        {
            pending += (message[FlagsOffset] & AcknowledgeFlag) == 0
                && (BinaryPrimitives.ReadInt16LittleEndian(message.AsSpan(FlagsOffset)) & DumpFlag) != DumpFlag
                ? 0
                : 1;
            BinaryPrimitives.WriteInt32LittleEndian(message.AsSpan(SequenceOffset), _sequence);
        }

        try
        {
            Send(messages);
            while (pending > 0)
            {
                foreach (var (type, flags, number, body) in Messages(_responseBuffer.AsMemory(0, _socket.Receive(_responseBuffer))))
                {
                    if (number != _sequence) continue;
                    isInterrupted |= (flags & DumpInterrupted) != 0;
                    if (type is ErrorType or DoneType && body.Length >= 4
                        && BinaryPrimitives.ReadInt32LittleEndian(body.Span) is not 0 and var errno)
                        return -errno;
                    if (type is ErrorType or DoneType) pending--;
                    else onResponse(type, body);
                }
            }
        }
        catch (SocketException e)
        {
            return e.NativeErrorCode;
        }

        return isInterrupted ? Libc.Eintr : 0;
    }

    /// <summary>Sends requests that each ask for an acknowledgement in one datagram. Returns 0 or an errno for each.</summary>
    public int[] SendEach(ReadOnlySpan<byte[]> requests)
    {
        var (first, errnos) = (_sequence + 1, new int[requests.Length]);
        foreach (var request in requests) BinaryPrimitives.WriteInt32LittleEndian(request.AsSpan(SequenceOffset), ++_sequence);
        var answered = 0;
        try
        {
            Send(requests);
            while (answered < errnos.Length)
            {
                // The kernel answers in order.
                foreach (var (type, _, number, body) in Messages(_responseBuffer.AsMemory(0, _socket.Receive(_responseBuffer))))
                {
                    if (type == ErrorType && number == first + answered)
                        errnos[answered++] = -BinaryPrimitives.ReadInt32LittleEndian(body.Span);
                }
            }
        }
        catch (SocketException e)
        {
            errnos.AsSpan(answered).Fill(e.NativeErrorCode);
        }

        return errnos;
    }

    public void Dispose() => _socket.Dispose();

    /// <summary>Opens a netlink socket that also receives the notifications of the given multicast groups.</summary>
    /// <exception cref="ResourceException">The socket cannot be opened.</exception>
    public static Socket Open(int protocol, int groups)
    {
        var descriptor = Libc.OpenNetlink(protocol, groups);
        // .NET cannot create a netlink socket, but it can wrap an existing one.
        return descriptor >= 0
            ? new Socket(new SafeSocketHandle(descriptor, ownsHandle: true))
            : throw new ResourceException($"cannot open a netlink socket: {Libc.Describe(Libc.Errno)}");
    }

    private void Send(ReadOnlySpan<byte[]> messages)
    {
        // The unread answers to a failed exchange may fill the socket, and the kernel then drops all further ones until it is empty.
        while (_socket.Poll(0, SelectMode.SelectRead)) _socket.Receive(_responseBuffer, SocketFlags.None, out _);
        var datagram = Concatenate(messages);
        // The kernel doubles the size, which leaves room for its own overhead.
        if (datagram.Length > SmallDatagramBytes)
            _socket.SetRawSocketOption(SocketLevel, ForceSendBuffer, BitConverter.GetBytes(datagram.Length));
        _socket.ReceiveTimeout = ResponseTimeoutMilliseconds;
        _socket.Send(datagram);
    }

    private static byte[] Concatenate(ReadOnlySpan<byte[]> parts)
    {
        var length = 0;
        foreach (var part in parts) length += part.Length;
        var all = new byte[length];
        var at = 0;
        foreach (var part in parts)
        {
            part.CopyTo(all, at);
            at += part.Length;
        }

        return all;
    }
}
