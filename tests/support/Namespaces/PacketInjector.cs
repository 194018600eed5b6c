using System.Buffers.Binary;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace Membership.Namespaces;

/// <summary>Sends UDP datagrams from a test namespace with any source address and port, to simulate an attacker on the network.</summary>
public sealed class PacketInjector : IDisposable
{
    private const int IpHeaderBytes = 20;
    private const int UdpHeaderBytes = 8;

    /// <summary>The largest payload that fits the MTU of 1500 bytes. Larger payloads are rejected.</summary>
    public const int PayloadBytesMax = 1500 - IpHeaderBytes - UdpHeaderBytes;

    private readonly Socket _socket;
    private readonly byte[] _packet = new byte[IpHeaderBytes + UdpHeaderBytes + PayloadBytesMax];

    /// <summary>Opens a raw socket in a host's namespace.</summary>
    public PacketInjector(VirtualNetwork network, int host)
    {
        _socket = network.OpenSocket(host, SocketType.Raw, ProtocolType.Raw);
        _socket.SetSocketOption(SocketOptionLevel.IP, SocketOptionName.HeaderIncluded, true);
    }

    /// <summary>The number of datagrams sent so far.</summary>
    public long SentDatagramCount { get; private set; }

    /// <summary>Sends one datagram.</summary>
    public void Send(IPEndPoint from, IPEndPoint to, ReadOnlySpan<byte> payload)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(payload.Length, PayloadBytesMax);
        var length = IpHeaderBytes + UdpHeaderBytes + payload.Length;
        var packet = _packet.AsSpan(0, length);
        packet[..(IpHeaderBytes + UdpHeaderBytes)].Clear();
        packet[0] = 0x45;                                                            // IPv4, header length of five 32-bit words
        BinaryPrimitives.WriteUInt16BigEndian(packet[2..], (ushort)length);
        packet[8] = 64;                                                              // time to live
        packet[9] = (byte)ProtocolType.Udp;                                          // the kernel fills in id and checksum
        from.Address.TryWriteBytes(packet[12..], out _);
        to.Address.TryWriteBytes(packet[16..], out _);
        BinaryPrimitives.WriteUInt16BigEndian(packet[20..], (ushort)from.Port);
        BinaryPrimitives.WriteUInt16BigEndian(packet[22..], (ushort)to.Port);
        BinaryPrimitives.WriteUInt16BigEndian(packet[24..], (ushort)(UdpHeaderBytes + payload.Length));
        payload.CopyTo(packet[(IpHeaderBytes + UdpHeaderBytes)..]);                  // The UDP checksum stays 0 (none), which IPv4 allows.
        _socket.SendTo(packet, SocketFlags.None, new IPEndPoint(to.Address, 0));
        SentDatagramCount++;
    }

    /// <summary>
    /// Calls <paramref name="sendPacket"/> at a steady rate on a dedicated thread for the given duration. Returns the achieved calls per
    /// second.
    /// </summary>
    public static Task<double> RunAtRateAsync(int perSecond, TimeSpan duration, Action<long> sendPacket) => Task.Factory.StartNew(() =>
    {
        var started = Stopwatch.GetTimestamp();
        long sentCount = 0;
        while (Stopwatch.GetElapsedTime(started) is var elapsed && elapsed < duration)
        {
            var due = (long)(elapsed.TotalSeconds * perSecond);
            while (sentCount < due) sendPacket(sentCount++);
            Thread.Sleep(1);
        }

        return sentCount / Stopwatch.GetElapsedTime(started).TotalSeconds;
    }, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Closes the socket.</summary>
    public void Dispose() => _socket.Dispose();
}
