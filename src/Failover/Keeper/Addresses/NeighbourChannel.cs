using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;

namespace Membership.Keeper.Addresses;

/// <summary>
/// Sends ARP or neighbour discovery probes and announcements for one address, and collects conflicting claims from other hosts. Claims are
/// collected from construction onwards.
/// </summary>
internal sealed class NeighbourChannel : IDisposable
{
    /// <summary>The maximum number of queued claims. On overflow the oldest is dropped.</summary>
    private const int QueuedClaimsMax = 8;

    private readonly NeighbourListenerPool _listenerPool;
    private readonly NeighbourListener _listener;
    private readonly byte[] _address;
    private readonly NeighbourMessages _messages;
    private readonly Channel<string> _claims = Channel.CreateBounded<string>(
        new BoundedChannelOptions(QueuedClaimsMax) { FullMode = BoundedChannelFullMode.DropOldest });

    /// <param name="segments">The keeper's shared listeners, one per interface and address family.</param>
    /// <param name="nic">The interface, which must have a MAC address.</param>
    /// <exception cref="SocketException">The interface no longer exists, or permission is denied.</exception>
    public NeighbourChannel(NeighbourListenerPool segments, HostInterface nic, IPAddress address)
    {
        (_listenerPool, Interface, SegmentKey) = (segments, nic, (nic.Index, address.AddressFamily));
        (_address, _messages) = (address.GetAddressBytes(), new NeighbourMessages(nic.Mac, address));
        _listener = segments.Subscribe(this);
    }

    public HostInterface Interface { get; }

    /// <summary>The MAC address to announce instead of the interface's. Probes avoid it, because switches learn from them.</summary>
    public VirtualMac? VirtualMac { get; init; }

    /// <summary>
    /// Whether IPv6 forwarding is enabled on the interface. Advertising a false value makes neighbours remove this host from their router
    /// lists.
    /// </summary>
    private bool IsRouter
    {
        get
        {
            try
            {
                return File.ReadAllText($"/proc/sys/net/ipv6/conf/{Interface.Name}/forwarding").Trim() != "0";
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                return false;   // The interface is being removed.
            }
        }
    }

    /// <summary>The interface index and address family on which this instance listens.</summary>
    public (int InterfaceIndex, AddressFamily Family) SegmentKey { get; }

    /// <summary>The last four bytes of the address, which the kernel's socket filter matches.</summary>
    public uint SocketFilterValue => BinaryPrimitives.ReadUInt32BigEndian(_address.AsSpan(^sizeof(uint)));

    public bool MatchesAddress(ReadOnlySpan<byte> address) => address.SequenceEqual(_address);

    /// <summary>Sends a probe to all hosts on the link, asking which one has the address.</summary>
    public void SendProbe() => _listener.SendFrame(_messages.BuildProbe());

    /// <summary>
    /// Probes whether one host still has the address. The host is identified by a MAC address from
    /// <see cref="WaitForConflictingMacAsync"/>.
    /// </summary>
    public void SendProbe(string claimant) =>
        _listener.SendFrame(_messages.BuildProbe(Convert.FromHexString(claimant.Replace(":", "", StringComparison.Ordinal))));

    /// <summary>Announces that this host has the address, by gratuitous ARP or an unsolicited neighbour advertisement.</summary>
    public void AnnounceAddress()
    {
        if (VirtualMac?.Address.GetAddressBytes() is { } mac)
            _listener.SendFrame(new NeighbourMessages(mac, new IPAddress(_address)).BuildVirtualMacAnnouncement(IsRouter));
        else if (SegmentKey.Family is AddressFamily.InterNetwork) _listener.SendFrame(_messages.BuildGratuitousArp());
        else _listener.SendIpv6Multicast(_messages.BuildAdvertisement(IsRouter), NeighbourMessages.AllNodesMulticast);
    }

    /// <summary>
    /// Returns the MAC address of the last other host that claimed the address since the previous call, or null if none did.
    /// </summary>
    /// <exception cref="ResourceException">The listening socket has failed.</exception>
    public string? TakeConflictingMac() => TakeConflictingMacs().LastOrDefault();

    /// <summary>Like <see cref="TakeConflictingMac"/>, but returns the host of every claim, the latest last.</summary>
    /// <exception cref="ResourceException">The listening socket has failed.</exception>
    public List<string> TakeConflictingMacs()
    {
        _listener.DispatchPendingFrames();
        List<string> claimants = [];
        while (_claims.Reader.TryRead(out var claimant)) claimants.Add(claimant);
        return claimants;
    }

    /// <summary>Returns whether <see cref="TakeConflictingMac"/> would return a host.</summary>
    /// <exception cref="ResourceException">The listening socket has failed.</exception>
    public bool HasClaim()
    {
        _listener.DispatchPendingFrames();
        return _claims.Reader.Count > 0;
    }

    /// <summary>Waits until another host claims the address, and returns its MAC address, or null on cancellation.</summary>
    /// <exception cref="ResourceException">The listening socket has failed.</exception>
    public async Task<string?> WaitForConflictingMacAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            Task claimed = _claims.Reader.WaitToReadAsync(CancellationToken.None).AsTask();
            await claimed.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (cancellationToken.IsCancellationRequested) return null;
            await claimed;   // Throws the exception that the channel was completed with.
            if (TakeConflictingMac() is { } claimant) return claimant;
        }
    }

    /// <summary>Records that another host claims the address.</summary>
    /// <param name="mac">The MAC address of the claiming host.</param>
    public void RecordAddressConflict(ReadOnlySpan<byte> mac) =>
        _claims.Writer.TryWrite(string.Join(':', Convert.ToHexStringLower(mac).Chunk(2).Select(static pair => new string(pair))));

    /// <summary>Fails current and future waits for claims, because the listening socket has failed.</summary>
    public void MarkFailed(ResourceException reason) => _claims.Writer.TryComplete(reason);

    public void Dispose() => _listenerPool.Unsubscribe(this);
}
