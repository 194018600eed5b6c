using System.Buffers.Binary;
using System.Net.Sockets;
using Membership.Keeper.Addresses;
using Membership.Linux;

namespace Membership.Keeper.Balancing;

/// <summary>Adds each turn of round robin to the <see cref="ConnectionMemory"/>, because no hash can find its server again.</summary>
/// <remarks>The kernel logs the packets in batches. The numbers come from linux/netfilter/nfnetlink_log.h.</remarks>
internal sealed class TurnJournal : IDisposable
{
    private const int PacketMessage = 4 << 8, ConfigureMessage = (4 << 8) | 1, ErrorMessage = 2;
    private const int CommandAttribute = 1, ModeAttribute = 2, MarkAttribute = 2, PayloadAttribute = 9;
    private const byte Bind = 1, Unbind = 2, CopyPacket = 2, CopiedBytes = 64;

    /// <summary>Administrators number their own log groups from 0.</summary>
    private const int FirstGroup = 40_000, GroupCount = 20_000, GroupsTried = 16;

    private readonly Lock _gate = new();
    private readonly Socket _socket = Netlink.Open(Netlink.NetfilterProtocol, groups: 0);
    private readonly byte[] _buffer = new byte[1 << 16];
    private readonly BalancerSettings _settings;
    private readonly ConnectionMemory _memory;
    private bool _isDisposed;

    private TurnJournal(BalancerSettings settings, ConnectionMemory memory) =>
        (_settings, _memory, _socket.Blocking, _socket.ReceiveBufferSize) = (settings, memory, false, 4 << 20);

    public int Group { get; private set; }

    /// <summary>Returns null if the balancer needs no journal, or if the kernel offers none, which is logged.</summary>
    public static TurnJournal? Open(string name, BalancerSettings settings, ConnectionMemory memory, Action<string> log)
    {
        if (settings is not { Scheduler: "round-robin" } or { IsNat: true, PersistenceMs: null }) return null;
        var journal = new TurnJournal(settings, memory);
        var errno = 0;
        for (var attempt = 0UL; attempt < GroupsTried; attempt++)
        {
            journal.Group = FirstGroup + (int)((SlotTable.Hash(name) + attempt) % GroupCount);
            if ((errno = journal.Configure(Bind)) != 0) continue;
            memory.Reading += journal.Flush;
            return journal;
        }

        journal.Dispose();
        log($"cannot use nfnetlink_log ({Libc.Describe(errno)}), so a firewall reload may break the connections of the last seconds");
        return null;
    }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var peek = new byte[1];
        while (true)
        {
            try
            {
                await _socket.ReceiveAsync(peek, SocketFlags.Peek, cancellationToken);
            }
            catch (SocketException e) when (e.SocketErrorCode is SocketError.NoBufferSpaceAvailable)
            {
                // The next snapshot has the turns that the kernel has dropped.
            }

            lock (_gate) _ = Receive();
        }
    }

    public void Dispose()
    {
        _memory.Reading -= Flush;
        lock (_gate)
        {
            _isDisposed = true;
            _socket.Dispose();
        }
    }

    /// <summary>Unbinding makes the kernel send its incomplete batch.</summary>
    private void Flush()
    {
        lock (_gate)
        {
            if (_isDisposed) return;
            _ = Configure(Unbind);
            _ = Configure(Bind);   // If another program has taken the group meanwhile, the snapshots remain.
        }
    }

    /// <summary>Returns 0 or an errno. The kernel handles the request before the send returns.</summary>
    private int Configure(byte command)
    {
        _socket.Send(Netlink.BuildMessage(
            ConfigureMessage, Netlink.RequestFlag, [0, 0, (byte)(Group >> 8), (byte)(Group & 0xFF)],
            Netlink.BuildAttribute(CommandAttribute, [command]),
            command == Bind ? Netlink.BuildAttribute(ModeAttribute, [0, 0, 0, CopiedBytes, CopyPacket, 0]) : []));
        return Receive();
    }

    /// <summary>Handles all queued messages. Returns 0, or the errno of a refused request.</summary>
    private int Receive()
    {
        var errno = 0;
        while (true)
        {
            var length = _socket.Receive(_buffer, SocketFlags.None, out var error);
            if (error is SocketError.WouldBlock) return errno;
            if (error is not (SocketError.Success or SocketError.NoBufferSpaceAvailable)) throw new SocketException((int)error);
            foreach (var (type, _, _, body) in Netlink.Messages(_buffer.AsMemory(0, length)))
            {
                if (type == PacketMessage) OnPacket(body[4..]);
                else if (type == ErrorMessage) errno = -BinaryPrimitives.ReadInt32LittleEndian(body.Span);
            }
        }
    }

    private void OnPacket(ReadOnlyMemory<byte> attributes)
    {
        var packet = Netlink.FindAttribute(attributes, PayloadAttribute).Span;
        if (Netlink.FindAttribute(attributes, MarkAttribute) is not { Length: sizeof(uint) } mark || packet.IsEmpty) return;
        var headerBytes = _settings.IsIpv6 ? 40 : (packet[0] & 0xF) * 4;
        if (packet.Length < Math.Max(20, headerBytes) + 4) return;
        var client = _settings.IsIpv6 ? packet[8..24] : packet[12..16];
        var ports = packet[headerBytes..];
        var (map, timeoutMs) = _settings.PersistenceMs is { } persistence
            ? (RuleTerms.ClientsMap, persistence)
            : (RuleTerms.OpenMap, _settings.IdleTimeoutMs);
        byte[] key = map == RuleTerms.ClientsMap ? [.. client]
            : _settings.IsIpv6 ? [.. client[4..], .. ports[..4]]
            : [.. client, .. ports[..2], 0, 0, .. ports[2..4], 0, 0];
        _memory.Add(new(map, key, BinaryPrimitives.ReadUInt32BigEndian(mark.Span), _memory.Now + TimeSpan.FromMilliseconds(timeoutMs)));
    }
}
