using System.Buffers.Binary;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Membership.Namespaces;

namespace Membership.Bench.Addresses;

/// <summary>Continuously probes virtual IPs in rotation. A client host pings them, and a second host sends ARP probes to find out which machines hold them.</summary>
/// <remarks>
/// The client pings through its kernel, so it learns of a new owner as a real client does: from that owner's gratuitous ARP. Replies to the ARP probes would
/// refresh the client's ARP cache and distort the result, so a separate host sends them.
/// </remarks>
internal sealed class AddressWatch : IDisposable
{
    private const ushort Ipv4 = 0x0800, Arp = 0x0806;
    private const int EthernetHeaderBytes = 14;
    private const int ArpBytes = 28;
    private const int LookMicroseconds = 100_000;

    private static readonly TimeSpan ArpEvery = TimeSpan.FromMilliseconds(5);

    private readonly TimeSpan _pingEvery;
    private readonly IReadOnlyList<IPAddress> _addresses;
    private readonly Socket _pings, _answers, _arp;
    private readonly byte[] _arpCard;
    private readonly LinkEndPoint _broadcast;
    private readonly Thread[] _threads;
    private readonly List<Ping> _sent = [];
    private readonly List<Question> _asked = [];
    private volatile bool _isOver;

    /// <summary>Starts probing.</summary>
    /// <param name="pingEvery">The interval between two consecutive pings, across all addresses.</param>
    public AddressWatch(VirtualNetwork network, int client, int asker, IReadOnlyList<IPAddress> addresses, TimeSpan pingEvery)
    {
        _pingEvery = pingEvery;
        _addresses = addresses;
        _pings = network.OpenSocket(client, SocketType.Raw, ProtocolType.Icmp);
        _answers = network.OpenSocket(client, SocketType.Raw, LinkEndPoint.Protocol(Ipv4), AddressFamily.Packet);
        _arp = network.OpenSocket(asker, SocketType.Raw, LinkEndPoint.Protocol(Arp), AddressFamily.Packet);
        var card = new NetworkCard(network.Namespace(asker), "l0");
        _arpCard = card.Address;
        _broadcast = new LinkEndPoint(card.Index, Arp);
        _threads = [Run(SendPings), Run(ReadAnswers), Run(AskByArp), Run(ReadArp)];
    }

    /// <summary>Returns the pings and ARP probes sent since a timestamp, with the replies received so far.</summary>
    public Answers Since(long at)
    {
        Ping[] pings;
        Question[] questions;
        var now = Stopwatch.GetTimestamp();
        lock (_sent) pings = [.. CollectionsMarshal.AsSpan(_sent)[First(_sent, ping => ping.SentAt >= at)..]];
        lock (_asked) questions = [.. CollectionsMarshal.AsSpan(_asked)[First(_asked, question => question.AskedAt >= at)..]];
        return new Answers(pings, questions, _addresses.Count, now);

        static int First<T>(List<T> all, Predicate<T> isSince) => all.FindLastIndex(one => !isSince(one)) + 1;
    }

    /// <summary>Stops probing.</summary>
    public void Dispose()
    {
        _isOver = true;
        foreach (var thread in _threads) thread.Join();
        _pings.Dispose();
        _answers.Dispose();
        _arp.Dispose();
    }

    private static Thread Run(Action loop)
    {
        // Each loop gets a dedicated thread, because waiting for the thread pool would distort the timing.
        var thread = new Thread(() =>
        {
            Priority.PreferThisThread();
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
        AtPace(_pingEvery, () =>
        {
            uint number;
            int address;
            lock (_sent)
            {
                (number, address) = ((uint)_sent.Count, _sent.Count % _addresses.Count);
                _sent.Add(new Ping(address, Stopwatch.GetTimestamp(), 0, 0));
            }

            BinaryPrimitives.WriteUInt16BigEndian(packet, EchoRequest);
            BinaryPrimitives.WriteUInt16BigEndian(packet.AsSpan(2), Checksum(EchoRequest, number));
            BinaryPrimitives.WriteUInt32BigEndian(packet.AsSpan(4), number);   // Fills both the ICMP identifier and the sequence number.
            _pings.SendTo(packet, new IPEndPoint(_addresses[address], 0));
        });
    }

    /// <summary>Computes the Internet checksum over the ICMP type and the ping number.</summary>
    private static ushort Checksum(ushort type, uint number)
    {
        var sum = type + (number >> 16) + (number & 0xffff);
        sum = (sum & 0xffff) + (sum >> 16);
        return (ushort)~((sum & 0xffff) + (sum >> 16));
    }

    private void ReadAnswers() => Read(_answers, frame =>
    {
        const byte Icmp = 1, EchoReply = 0;
        var packet = frame[EthernetHeaderBytes..];
        if (packet.Length < 28 || packet[9] != Icmp) return;
        var message = packet[((packet[0] & 0x0f) * sizeof(uint))..];
        if (message.Length < 8 || message[0] != EchoReply) return;
        var number = BinaryPrimitives.ReadUInt32BigEndian(message[4..]);
        var source = new IPAddress(packet[12..16]);
        var now = Stopwatch.GetTimestamp();
        lock (_sent)
            if (number < _sent.Count && _sent[(int)number] is { AnsweredAt: 0 } ping && _addresses[ping.Address].Equals(source))
                _sent[(int)number] = ping with { AnsweredAt = now, Card = NetworkCard.Number(frame[6..]) };
    });

    /// <summary>
    /// Broadcasts ARP probes without a sender IP, as duplicate address detection does. Every machine that holds the address replies, and none updates its ARP cache.
    /// The probe number is encoded in the sender hardware address, so the reply carries it back.
    /// </summary>
    private void AskByArp()
    {
        const ushort Ethernet = 1, Request = 1;
        const byte LocallyAdministered = 0x02;
        var frame = new byte[EthernetHeaderBytes + ArpBytes];
        frame.AsSpan(0, 6).Fill(0xff);
        _arpCard.CopyTo(frame, 6);
        BinaryPrimitives.WriteUInt16BigEndian(frame.AsSpan(12), Arp);
        var question = frame.AsSpan(EthernetHeaderBytes);
        BinaryPrimitives.WriteUInt16BigEndian(question, Ethernet);
        BinaryPrimitives.WriteUInt16BigEndian(question[2..], Ipv4);
        (question[4], question[5]) = (6, 4);
        BinaryPrimitives.WriteUInt16BigEndian(question[6..], Request);
        question[8] = LocallyAdministered;
        AtPace(ArpEvery, () =>
        {
            lock (_asked)
            {
                var address = _asked.Count % _addresses.Count;
                _addresses[address].TryWriteBytes(frame.AsSpan(EthernetHeaderBytes + 24), out _);
                BinaryPrimitives.WriteUInt32BigEndian(frame.AsSpan(EthernetHeaderBytes + 10), (uint)_asked.Count);
                _asked.Add(new Question(address, Stopwatch.GetTimestamp(), 0, 0));
            }

            _arp.SendTo(frame, _broadcast);
        });
    }

    private void ReadArp() => Read(_arp, frame =>
    {
        const ushort Reply = 2;
        if (frame.Length < EthernetHeaderBytes + ArpBytes) return;
        var answer = frame[EthernetHeaderBytes..];
        if (BinaryPrimitives.ReadUInt16BigEndian(answer[6..]) != Reply) return;
        var number = BinaryPrimitives.ReadUInt32BigEndian(answer[20..]);
        var card = NetworkCard.Number(answer[8..]);
        lock (_asked)
        {
            if (number >= _asked.Count) return;
            var question = _asked[(int)number];
            if (!_addresses[question.Address].Equals(new IPAddress(answer[14..18]))) return;
            if (question.First == 0) _asked[(int)number] = question with { First = card };
            else if (question.First != card) _asked[(int)number] = question with { Second = card };
        }
    });

    private void AtPace(TimeSpan pace, Action ask)
    {
        var started = Stopwatch.GetTimestamp();
        for (long next = 1; !_isOver; next++)
        {
            try
            {
                ask();
            }
            catch (SocketException)
            {
                // No machine holds the address right now, or the host is overloaded. The probe stays unanswered, which is what the benchmark measures.
            }

            if (pace * next - Stopwatch.GetElapsedTime(started) is { Ticks: > 0 } rest) Thread.Sleep(rest);
            else next = Stopwatch.GetElapsedTime(started).Ticks / pace.Ticks;   // Behind schedule: skip the missed probes.
        }
    }

    private void Read(Socket socket, ReadFrame read)
    {
        var frame = new byte[2048];
        while (!_isOver)
            if (socket.Poll(LookMicroseconds, SelectMode.SelectRead))
                read(frame.AsSpan(0, socket.Receive(frame)));
    }

    private delegate void ReadFrame(ReadOnlySpan<byte> frame);
}
