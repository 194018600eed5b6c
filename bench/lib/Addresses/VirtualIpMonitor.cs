using System.Buffers.Binary;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Membership.Namespaces;

namespace Membership.Bench.Addresses;

/// <summary>
/// Continuously probes virtual IPs in rotation. A client host pings them, and a second host sends ARP probes to find out which machines
/// hold them.
/// </summary>
/// <remarks>
/// The client pings through its kernel, so it learns of a new owner as a real client does: from that owner's gratuitous ARP. Replies to the
/// ARP probes would refresh the client's ARP cache and distort the result, so a separate host sends them.
/// </remarks>
internal sealed class VirtualIpMonitor : IDisposable
{
    private const ushort Ipv4 = 0x0800, Arp = 0x0806;
    private const int EthernetHeaderBytes = 14;
    private const int ArpBytes = 28;
    private const int PollMicroseconds = 100_000;
    private const int SocketLevel = 1, ForceReceiveBuffer = 33;

    /// <summary>Holds the repeated announcements of hundreds of addresses.</summary>
    private const int ArpBufferBytes = 8 << 20;

    /// <summary>
    /// Of more addresses than this, only <see cref="SampleSize"/> are probed, evenly spread from the first to the last. Otherwise a turn
    /// would take longer than the outages that it measures.
    /// </summary>
    private const int ProbedMax = 200, SampleSize = 11;

    private static readonly TimeSpan ArpInterval = TimeSpan.FromMilliseconds(5);

    private readonly TimeSpan _pingInterval;
    private readonly IReadOnlyList<IPAddress> _addresses, _allAddresses;
    private readonly Socket _pingSocket, _pingReplySocket, _arpSocket;
    private readonly byte[] _proberMac;
    private readonly LinkLayerEndPoint _broadcast;
    private readonly Thread[] _threads;
    private readonly List<PingRecord> _sentPings = [];
    private readonly List<ArpProbe> _arpProbes = [];
    private readonly List<(IPAddress Address, long At, ulong Mac)> _announcements = [];
    private volatile bool _isStopped;

    /// <summary>Starts probing.</summary>
    /// <param name="pingInterval">The interval between two consecutive pings, across all addresses.</param>
    public VirtualIpMonitor(VirtualNetwork network, int client, int arpProber, IReadOnlyList<IPAddress> addresses, TimeSpan pingInterval)
        : this(new(network.GetNamespaceName(client)), new(network.GetNamespaceName(arpProber)), "l0", addresses, pingInterval)
    {
    }

    /// <summary>Starts probing from any two namespaces.</summary>
    public VirtualIpMonitor(
        NetworkNamespace client, NetworkNamespace arpProber, string proberNic, IReadOnlyList<IPAddress> addresses, TimeSpan pingInterval)
    {
        _pingInterval = pingInterval;
        _allAddresses = addresses;
        _addresses = addresses.Count <= ProbedMax
            ? addresses
            : [.. Enumerable.Range(0, SampleSize).Select(index => addresses[index * (addresses.Count - 1) / (SampleSize - 1)])];
        _pingSocket = client.OpenSocket(SocketType.Raw, ProtocolType.Icmp);
        _pingReplySocket = client.OpenSocket(SocketType.Raw, LinkLayerEndPoint.ToProtocolType(Ipv4), AddressFamily.Packet);
        _arpSocket = arpProber.OpenSocket(SocketType.Raw, LinkLayerEndPoint.ToProtocolType(Arp), AddressFamily.Packet);
        _arpSocket.SetRawSocketOption(SocketLevel, ForceReceiveBuffer, BitConverter.GetBytes(ArpBufferBytes));
        var proberInterface = new NamespaceInterface(arpProber.Name, proberNic);
        _proberMac = proberInterface.MacAddress;
        _broadcast = new LinkLayerEndPoint(proberInterface.Index, Arp);
        _threads = [StartThread(SendPings), StartThread(ReadPingReplies), StartThread(SendArpProbes), StartThread(ReadArpReplies)];
    }

    /// <summary>Returns the pings and ARP probes sent since a timestamp, with the replies received so far.</summary>
    public VirtualIpProbeResults GetResultsSince(long at)
    {
        PingRecord[] pings;
        ArpProbe[] probes;
        var now = Stopwatch.GetTimestamp();
        lock (_sentPings) pings = [.. CollectionsMarshal.AsSpan(_sentPings)[First(_sentPings, ping => ping.SentAt >= at)..]];
        lock (_arpProbes) probes = [.. CollectionsMarshal.AsSpan(_arpProbes)[First(_arpProbes, probe => probe.SentAt >= at)..]];
        return new VirtualIpProbeResults(pings, probes, _addresses.Count, now);

        static int First<T>(List<T> all, Predicate<T> isSince) => all.FindLastIndex(one => !isSince(one)) + 1;
    }

    /// <summary>
    /// Returns when the first and the last virtual IP were first announced by a new owner after a timestamp, or null if one has not been.
    /// Unlike the pings, which take turns, this is exact for any number of addresses.
    /// </summary>
    public (long First, long Last)? FindAnnouncements(long since, ulong previousOwnerMac)
    {
        lock (_announcements)
        {
            var times = _announcements.Where(each => each.At >= since && each.Mac != previousOwnerMac).DistinctBy(each => each.Address)
                .IntersectBy(_allAddresses, each => each.Address).Select(each => each.At).ToList();
            return times.Count < _allAddresses.Count ? null : (times.Min(), times.Max());
        }
    }

    /// <summary>Stops probing.</summary>
    public void Dispose()
    {
        _isStopped = true;
        foreach (var thread in _threads) thread.Join();
        _pingSocket.Dispose();
        _pingReplySocket.Dispose();
        _arpSocket.Dispose();
    }

    private static Thread StartThread(Action loop)
    {
        // Each loop gets a dedicated thread, because waiting for the thread pool would distort the timing.
        var thread = new Thread(() =>
        {
            SchedulingPriority.RaiseForCurrentThread();
            loop();
        })
        { IsBackground = true };
        thread.Start();
        return thread;
    }

    private void SendPings()
    {
        const ushort EchoRequest = 0x0800;
        var packet = new byte[8];
        RepeatAtInterval(_pingInterval, () =>
        {
            uint number;
            int address;
            lock (_sentPings)
            {
                (number, address) = ((uint)_sentPings.Count, _sentPings.Count % _addresses.Count);
                _sentPings.Add(new PingRecord(address, Stopwatch.GetTimestamp(), 0, 0));
            }

            BinaryPrimitives.WriteUInt16BigEndian(packet, EchoRequest);
            BinaryPrimitives.WriteUInt16BigEndian(packet.AsSpan(2), Checksum(EchoRequest, number));
            BinaryPrimitives.WriteUInt32BigEndian(packet.AsSpan(4), number);   // Fills both the ICMP identifier and the sequence number.
            _pingSocket.SendTo(packet, new IPEndPoint(_addresses[address], 0));
        });
    }

    /// <summary>Computes the Internet checksum over the ICMP type and the ping number.</summary>
    private static ushort Checksum(ushort type, uint number)
    {
        var sum = type + (number >> 16) + (number & 0xffff);
        sum = (sum & 0xffff) + (sum >> 16);
        return (ushort)~((sum & 0xffff) + (sum >> 16));
    }

    private void ReadPingReplies() => ReceiveFrames(_pingReplySocket, frame =>
    {
        const byte Icmp = 1, EchoReply = 0;
        var packet = frame[EthernetHeaderBytes..];
        if (packet.Length < 28 || packet[9] != Icmp) return;
        var message = packet[((packet[0] & 0x0f) * sizeof(uint))..];
        if (message.Length < 8 || message[0] != EchoReply) return;
        var number = BinaryPrimitives.ReadUInt32BigEndian(message[4..]);
        var source = new IPAddress(packet[12..16]);
        var now = Stopwatch.GetTimestamp();
        lock (_sentPings)
            if (number < _sentPings.Count && _sentPings[(int)number] is { AnsweredAt: 0 } ping && _addresses[ping.Address].Equals(source))
                _sentPings[(int)number] = ping with { AnsweredAt = now, ResponderMac = NamespaceInterface.ReadMacAddress(frame[6..]) };
    });

    /// <summary>
    /// Broadcasts ARP probes without a sender IP, as duplicate address detection does. Every machine that holds the address replies, and
    /// none updates its ARP cache. The probe number is encoded in the sender hardware address, so the reply carries it back.
    /// </summary>
    private void SendArpProbes()
    {
        const ushort Ethernet = 1, Request = 1;
        const byte LocallyAdministered = 0x02;
        var frame = new byte[EthernetHeaderBytes + ArpBytes];
        frame.AsSpan(0, 6).Fill(0xff);
        _proberMac.CopyTo(frame, 6);
        BinaryPrimitives.WriteUInt16BigEndian(frame.AsSpan(12), Arp);
        var probe = frame.AsSpan(EthernetHeaderBytes);
        BinaryPrimitives.WriteUInt16BigEndian(probe, Ethernet);
        BinaryPrimitives.WriteUInt16BigEndian(probe[2..], Ipv4);
        (probe[4], probe[5]) = (6, 4);
        BinaryPrimitives.WriteUInt16BigEndian(probe[6..], Request);
        probe[8] = LocallyAdministered;
        RepeatAtInterval(ArpInterval, () =>
        {
            lock (_arpProbes)
            {
                var address = _arpProbes.Count % _addresses.Count;
                _addresses[address].TryWriteBytes(frame.AsSpan(EthernetHeaderBytes + 24), out _);
                BinaryPrimitives.WriteUInt32BigEndian(frame.AsSpan(EthernetHeaderBytes + 10), (uint)_arpProbes.Count);
                _arpProbes.Add(new ArpProbe(address, Stopwatch.GetTimestamp(), 0, 0));
            }

            _arpSocket.SendTo(frame, _broadcast);
        });
    }

    private void ReadArpReplies() => ReceiveFrames(_arpSocket, frame =>
    {
        const ushort Reply = 2;
        if (frame.Length < EthernetHeaderBytes + ArpBytes) return;
        var reply = frame[EthernetHeaderBytes..];
        if (reply[14..18].SequenceEqual(reply[24..28]))
        {
            var announcement = (new IPAddress(reply[14..18]), Stopwatch.GetTimestamp(), NamespaceInterface.ReadMacAddress(reply[8..]));
            lock (_announcements) _announcements.Add(announcement);
        }

        if (BinaryPrimitives.ReadUInt16BigEndian(reply[6..]) != Reply) return;
        var number = BinaryPrimitives.ReadUInt32BigEndian(reply[20..]);
        var mac = NamespaceInterface.ReadMacAddress(reply[8..]);
        lock (_arpProbes)
        {
            if (number >= _arpProbes.Count) return;
            var probe = _arpProbes[(int)number];
            if (!_addresses[probe.Address].Equals(new IPAddress(reply[14..18]))) return;
            if (probe.FirstResponder == 0) _arpProbes[(int)number] = probe with { FirstResponder = mac };
            else if (probe.FirstResponder != mac) _arpProbes[(int)number] = probe with { SecondResponder = mac };
        }
    });

    private void RepeatAtInterval(TimeSpan interval, Action sendProbe)
    {
        var started = Stopwatch.GetTimestamp();
        for (long next = 1; !_isStopped; next++)
        {
            try
            {
                sendProbe();
            }
            catch (SocketException)
            {
                // No machine holds the address right now, or the host is overloaded. The probe stays unanswered, which is what the
                // benchmark measures.
            }

            if (interval * next - Stopwatch.GetElapsedTime(started) is { Ticks: > 0 } rest) Thread.Sleep(rest);
            else next = Stopwatch.GetElapsedTime(started).Ticks / interval.Ticks;   // Behind schedule: skip the missed probes.
        }
    }

    private void ReceiveFrames(Socket socket, FrameHandler read)
    {
        var frame = new byte[2048];
        while (!_isStopped)
            if (socket.Poll(PollMicroseconds, SelectMode.SelectRead))
                read(frame.AsSpan(0, socket.Receive(frame)));
    }

    private delegate void FrameHandler(ReadOnlySpan<byte> frame);
}
