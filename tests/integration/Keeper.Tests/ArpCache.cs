using System.Buffers.Binary;
using System.Net;
using Membership.Keeper.Addresses;

namespace Membership.Keeper.Tests;

/// <summary>
/// Answers broadcast probes for an IPv4 address in the name of another host, like a switch with ARP suppression.
/// </summary>
internal sealed class ArpCache : IAsyncDisposable
{
    private const ushort Arp = 0x0806;
    private const int SenderOffset = 28, TargetOffset = 38, FrameBytesMax = 1514;

    private static readonly byte[] OwnMac = [2, 0, 0, 0, 0, 0xCC];

    private readonly CancellationTokenSource _stop = new();
    private readonly FrameSocket _probes;
    private readonly Task _listening;

    /// <param name="reply">The reply's ARP message, which names the cached host.</param>
    private ArpCache(HostInterface nic, IPAddress address, byte[] reply)
    {
        _probes = new FrameSocket(nic.Index, Arp, TargetOffset, new FrameField(0, 0xFF), new FrameField(SenderOffset, 0));
        _probes.SetFilter([BinaryPrimitives.ReadUInt32BigEndian(address.GetAddressBytes())]);
        _listening = ListenAsync(reply);
    }

    public static ArpCache Start(HostInterface nic, IPAddress address, byte[] cachedMac) =>
        new(nic, address, new NeighbourMessages(cachedMac, address).BuildVirtualMacAnnouncement(isRouter: false)[12..]);

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _listening);
        _probes.Dispose();
        _stop.Dispose();
    }

    private async Task ListenAsync(byte[] reply)
    {
        var frame = new byte[FrameBytesMax];
        while (true)
        {
            await _probes.WaitForFrameAsync().WaitAsync(_stop.Token);
            while (_probes.TryReceive(frame, out _)) _probes.Send([.. frame[6..12], .. OwnMac, .. reply]);
        }
    }
}
