using System.Net;
using Membership.Keeper.Addresses;

namespace Membership.Keeper.Tests;

/// <summary>Claims an IPv4 address some time after each probe, like a host behind a congested link. Create it in its namespace.</summary>
internal sealed class SlowArpHost : IAsyncDisposable
{
    private const ushort Arp = 0x0806;
    private const int SenderOffset = 28, TargetOffset = 38, FrameBytesMax = 1514;

    private readonly CancellationTokenSource _stop = new();
    private readonly List<Task> _replies = [];
    private readonly NeighbourChannel _neighbours;
    private readonly FrameSocket _probes;
    private readonly Task _listening;

    public SlowArpHost(HostInterface nic, IPAddress address, TimeSpan delay)
    {
        _neighbours = new NeighbourChannel(new NeighbourListenerPool(static _ => true), nic, address);
        _probes = new FrameSocket(nic.Index, Arp, TargetOffset, new FrameField(SenderOffset, 0));
        _probes.SetFilter([_neighbours.SocketFilterValue]);
        _listening = ListenAsync(delay);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _listening);
        await Task.WhenAll(_replies);
        _probes.Dispose();
        _neighbours.Dispose();
        _stop.Dispose();
    }

    private async Task ListenAsync(TimeSpan delay)
    {
        var frame = new byte[FrameBytesMax];
        while (true)
        {
            await _probes.WaitForFrameAsync().WaitAsync(_stop.Token);
            while (_probes.TryReceive(frame, out _)) _replies.Add(ReplyAsync(delay));
        }
    }

    private async Task ReplyAsync(TimeSpan delay)
    {
        await Task.Delay(delay);
        _neighbours.AnnounceAddress();
    }
}
