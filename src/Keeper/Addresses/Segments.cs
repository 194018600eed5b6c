using System.Net.Sockets;

namespace Membership.Keeper.Addresses;

/// <summary>The keeper's ARP and neighbour discovery listeners, one per interface and address family in use. Thread-safe.</summary>
/// <param name="isOwn">Returns whether a MAC address belongs to any interface of this host.</param>
internal sealed class Segments(Func<ReadOnlyMemory<byte>, bool> isOwn)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<(int Card, AddressFamily Family), Segment> _all = [];

    /// <summary>Subscribes to other hosts' claims of an address, opening a listener if necessary.</summary>
    /// <exception cref="SocketException">The interface no longer exists, or permission is denied.</exception>
    public Segment Join(Neighbours listener)
    {
        lock (_gate)
        {
            if (!_all.TryGetValue(listener.Place, out var segment) || segment.IsDeaf) segment = _all[listener.Place] = new Segment(listener.Card, listener.Place.Family, isOwn);
            segment.Listeners = segment.Listeners.Add(listener);
            return segment;
        }
    }

    /// <summary>Removes a subscription, and closes the listener if it was the last one.</summary>
    public void Leave(Neighbours listener)
    {
        lock (_gate)
        {
            if (!_all.TryGetValue(listener.Place, out var segment)) return;
            segment.Listeners = segment.Listeners.Remove(listener);
            if (!segment.Listeners.IsEmpty) return;
            _all.Remove(listener.Place);
            // Close in the background: closing a packet socket waits for all CPUs, which must not delay the failover of the address.
            ThreadPool.QueueUserWorkItem(static idle => idle.Dispose(), segment, preferLocal: false);
        }
    }
}
