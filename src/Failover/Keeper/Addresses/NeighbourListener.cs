using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;

namespace Membership.Keeper.Addresses;

/// <summary>
/// Sends and receives ARP or neighbour discovery messages on one interface for all addresses of one family. The socket is shared because
/// the kernel filters each frame once per listening socket.
/// </summary>
internal sealed class NeighbourListener : IDisposable
{
    private const int FrameBytesMax = 1514;
    private const int MacBytes = 6;

    // Frame offsets: the source MAC; for ARP, the sender's MAC and IP; for IPv6, the next header, hop limit, ICMPv6 type and target
    // address.
    private const int SourceOffset = 6;
    private const int SenderMacOffset = 22, SenderOffset = 28;
    private const int ProtocolOffset = 20, HopsOffset = 21, MessageOffset = 54, TargetOffset = 62, OptionOffset = 78;
    private const int TargetMacOption = 2, OptionHeaderBytes = 2;
    private const int WordBytes = sizeof(uint);

    private readonly HostInterface _interface;
    private readonly Func<ReadOnlyMemory<byte>, bool> _isLocalMac;
    private readonly bool _isIpv4;
    private readonly FrameSocket _frameSocket;
    private readonly Socket? _ipv6Socket;   // Sends IPv6 packets, which pass through nftables on the way out.
    private readonly Task _receiveLoop;
    private readonly Lock _gate = new();
    private readonly byte[] _frame = new byte[FrameBytesMax];
    private ImmutableArray<NeighbourChannel> _subscribers = [];
    private bool _acceptsAll;

    /// <param name="nic">The interface, which must have a MAC address.</param>
    /// <param name="family">The address family to handle.</param>
    /// <param name="isLocalMac">Returns whether a MAC address belongs to any interface of this host.</param>
    /// <exception cref="SocketException">The interface no longer exists, or permission is denied.</exception>
    public NeighbourListener(HostInterface nic, AddressFamily family, Func<ReadOnlyMemory<byte>, bool> isLocalMac)
    {
        (_interface, _isLocalMac, _isIpv4) = (nic, isLocalMac, family is AddressFamily.InterNetwork);
        _frameSocket = _isIpv4
            ? new FrameSocket(nic.Index, NeighbourMessages.ArpEtherType, SenderOffset)
            : new FrameSocket(
                nic.Index, NeighbourMessages.Ipv6EtherType, TargetOffset + 3 * WordBytes,
                new FrameField(ProtocolOffset, NeighbourMessages.Icmpv6Protocol),
                new FrameField(HopsOffset, NeighbourMessages.LinkLocalHopLimit),
                new FrameField(MessageOffset, NeighbourMessages.AdvertisementType));
        if (!_isIpv4) _ipv6Socket = new Socket(AddressFamily.InterNetworkV6, SocketType.Raw, ProtocolType.Raw);
        _receiveLoop = ListenAsync();
    }

    /// <summary>Whether the receive loop has ended. The subscribers have then been notified of the error.</summary>
    public bool HasStopped => _receiveLoop.IsCompleted;

    /// <summary>The subscribers that are notified when another host claims their address. Setting this updates the socket filter.</summary>
    /// <exception cref="SocketException">The kernel has no memory for the filter.</exception>
    public ImmutableArray<NeighbourChannel> Subscribers
    {
        get => _subscribers;
        set
        {
            _subscribers = value;   // Set before the filter, so that every accepted frame has a subscriber.

            // The kernel compiles each new filter, so the one that accepts every address is set only once.
            var needsAll = value.Length > FrameSocket.FilterValuesMax;
            if (!needsAll || !_acceptsAll) _frameSocket.SetFilter([.. value.Select(static each => each.SocketFilterValue)]);
            _acceptsAll = needsAll;
        }
    }

    /// <summary>Sends a raw Ethernet frame.</summary>
    /// <exception cref="SocketException">The interface is down or no longer exists.</exception>
    public void SendFrame(ReadOnlySpan<byte> frame) => _frameSocket.Send(frame);

    /// <summary>Sends an IPv6 packet to a multicast group on this link.</summary>
    /// <inheritdoc cref="SendFrame"/>
    // Only called for IPv6, where the socket exists.
    public void SendIpv6Multicast(ReadOnlySpan<byte> packet, IPAddress group) =>
        _ipv6Socket!.SendTo(packet, new IPEndPoint(new IPAddress(group.GetAddressBytes(), _interface.Index), 0));

    public void Dispose()
    {
        _frameSocket.Dispose();
        _ipv6Socket?.Dispose();
    }

    /// <summary>
    /// Dispatches all frames received so far. Callers use this before a decision, so that they do not depend on the background loop getting
    /// CPU time.
    /// </summary>
    /// <exception cref="ResourceException">The listening socket has failed.</exception>
    public void DispatchPendingFrames()
    {
        try
        {
            lock (_gate)
            {
                while (_frameSocket.TryReceive(_frame, out var length)) DispatchFrame(_frame, length);
            }
        }
        catch (SocketException e)
        {
            throw new ResourceException($"cannot receive ARP or neighbour discovery messages on {_interface.Name} any more: {e.Message}");
        }
    }

    private async Task ListenAsync()
    {
        try
        {
            while (true)
            {
                await _frameSocket.WaitForFrameAsync();
                DispatchPendingFrames();
            }
        }
        catch (Exception e)
        {
            // Each subscriber releases its address. If the socket was closed on purpose, there are no subscribers left.
            foreach (var subscriber in _subscribers) subscriber.MarkFailed(e as ResourceException ?? new ResourceException(e.Message));
        }
    }

    private void DispatchFrame(ReadOnlyMemory<byte> frame, int length)
    {
        var address = _isIpv4 ? frame.Slice(SenderOffset, WordBytes) : frame.Slice(TargetOffset, 4 * WordBytes);
        foreach (var subscriber in _subscribers)
        {
            if (subscriber.MatchesAddress(address.Span) && !IsFromThisHost(frame))
                subscriber.RecordAddressConflict(frame.Span.Slice(FindClaimantOffset(frame.Span, length), MacBytes));
        }
    }

    /// <summary>A switch that answers for a host may send from its own MAC address. The message itself names the host.</summary>
    private int FindClaimantOffset(ReadOnlySpan<byte> frame, int length) =>
        _isIpv4 ? SenderMacOffset
        : length >= OptionOffset + OptionHeaderBytes + MacBytes && frame[OptionOffset] == TargetMacOption ? OptionOffset + OptionHeaderBytes
        : SourceOffset;

    /// <summary>
    /// Returns whether this host sent the frame. Some networks reflect frames, and the host may send on one interface with the address of
    /// another.
    /// </summary>
    private bool IsFromThisHost(ReadOnlyMemory<byte> frame) =>
        _isLocalMac(frame.Slice(SourceOffset, MacBytes)) || (_isIpv4 && _isLocalMac(frame.Slice(SenderMacOffset, MacBytes)));
}
