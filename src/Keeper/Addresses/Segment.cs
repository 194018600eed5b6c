using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;

namespace Membership.Keeper.Addresses;

/// <summary>Sends and receives ARP or neighbour discovery messages on one interface for all addresses of one family. The socket is shared because the kernel filters each frame once per listening socket.</summary>
internal sealed class Segment : IDisposable
{
    private const int FrameBytesMax = 1514;
    private const int HardwareBytes = 6;

    // Frame offsets: the source MAC; for ARP, the sender's MAC and IP; for IPv6, the next header, hop limit, ICMPv6 type and target address.
    private const int SourceOffset = 6;
    private const int SenderHardwareOffset = 22, SenderOffset = 28;
    private const int ProtocolOffset = 20, HopsOffset = 21, MessageOffset = 54, TargetOffset = 62;
    private const int WordBytes = sizeof(uint);

    private readonly NetworkCard _card;
    private readonly Func<ReadOnlyMemory<byte>, bool> _isOwn;
    private readonly bool _isOld;
    private readonly FrameSocket _link;
    private readonly Socket? _packets;   // Sends IPv6 packets, which pass through nftables on the way out.
    private readonly Task _listening;
    private readonly Lock _gate = new();
    private readonly byte[] _frame = new byte[FrameBytesMax];
    private ImmutableArray<Neighbours> _listeners = [];

    /// <param name="card">The interface, which must have a MAC address.</param>
    /// <param name="family">The address family to handle.</param>
    /// <param name="isOwn">Returns whether a MAC address belongs to any interface of this host.</param>
    /// <exception cref="SocketException">The interface no longer exists, or permission is denied.</exception>
    public Segment(NetworkCard card, AddressFamily family, Func<ReadOnlyMemory<byte>, bool> isOwn)
    {
        (_card, _isOwn, _isOld) = (card, isOwn, family is AddressFamily.InterNetwork);
        _link = _isOld
            ? new FrameSocket(card.Index, NeighbourMessages.Arp, SenderOffset)
            : new FrameSocket(card.Index, NeighbourMessages.NewProtocol, TargetOffset + 3 * WordBytes, new FrameField(ProtocolOffset, NeighbourMessages.NeighbourProtocol),
                new FrameField(HopsOffset, NeighbourMessages.FromThisLink), new FrameField(MessageOffset, NeighbourMessages.Advertisement));
        if (!_isOld) _packets = new Socket(AddressFamily.InterNetworkV6, SocketType.Raw, ProtocolType.Raw);
        _listening = ListenAsync();
    }

    /// <summary>Whether the receive loop has ended. The subscribers have then been notified of the error.</summary>
    public bool IsDeaf => _listening.IsCompleted;

    /// <summary>The subscribers that are notified when another host claims their address. Setting this updates the socket filter.</summary>
    /// <exception cref="SocketException">The kernel has no memory for the filter.</exception>
    public ImmutableArray<Neighbours> Listeners
    {
        get => _listeners;
        set
        {
            _listeners = value;   // Set before the filter, so that every accepted frame has a subscriber.
            _link.Hear([.. value.Select(static each => each.LastWord).Distinct()]);
        }
    }

    /// <summary>Sends a raw Ethernet frame.</summary>
    /// <exception cref="SocketException">The interface is down or no longer exists.</exception>
    public void SendFrame(ReadOnlySpan<byte> frame) => _link.Send(frame);

    /// <summary>Sends an IPv6 packet to a multicast group on this link.</summary>
    /// <inheritdoc cref="SendFrame"/>
    public void SendPacket(ReadOnlySpan<byte> packet, IPAddress group) => _packets!.SendTo(packet, new IPEndPoint(new IPAddress(group.GetAddressBytes(), _card.Index), 0));   // Only called for IPv6, where the socket exists.

    public void Dispose()
    {
        _link.Dispose();
        _packets?.Dispose();
    }

    /// <summary>Dispatches all frames received so far. Callers use this before a decision, so that they do not depend on the background loop getting CPU time.</summary>
    /// <exception cref="ResourceException">The listening socket has failed.</exception>
    public void CatchUp()
    {
        try
        {
            lock (_gate)
            {
                while (_link.TryReceive(_frame)) Hear(_frame);
            }
        }
        catch (SocketException e)
        {
            throw new ResourceException($"cannot receive ARP or neighbour discovery messages on {_card.Name} any more: {e.Message}");
        }
    }

    private async Task ListenAsync()
    {
        try
        {
            while (true)
            {
                await _link.WaitAsync();
                CatchUp();
            }
        }
        catch (Exception e)
        {
            // Each subscriber releases its address. If the socket was closed on purpose, there are no subscribers left.
            foreach (var listener in _listeners) listener.Lose(e as ResourceException ?? new ResourceException(e.Message));
        }
    }

    private void Hear(ReadOnlyMemory<byte> frame)
    {
        var address = _isOld ? frame.Slice(SenderOffset, WordBytes) : frame.Slice(TargetOffset, 4 * WordBytes);
        foreach (var listener in _listeners)
        {
            if (listener.Is(address.Span) && !IsOwn(frame)) listener.Hear(frame.Span.Slice(SourceOffset, HardwareBytes));
        }
    }

    /// <summary>Returns whether this host sent the frame. Some networks reflect frames, and the host may send on one interface with the address of another.</summary>
    private bool IsOwn(ReadOnlyMemory<byte> frame) => _isOwn(frame.Slice(SourceOffset, HardwareBytes)) || (_isOld && _isOwn(frame.Slice(SenderHardwareOffset, HardwareBytes)));
}
