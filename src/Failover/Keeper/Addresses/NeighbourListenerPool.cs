using System.Net.Sockets;

namespace Membership.Keeper.Addresses;

/// <summary>The keeper's ARP and neighbour discovery listeners, one per interface and address family in use. Thread-safe.</summary>
/// <param name="isLocalMac">Returns whether a MAC address belongs to any interface of this host.</param>
internal sealed class NeighbourListenerPool(Func<ReadOnlyMemory<byte>, bool> isLocalMac)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<(int InterfaceIndex, AddressFamily Family), NeighbourListener> _listeners = [];

    /// <summary>Subscribes to other hosts' claims of an address, opening a listener if necessary.</summary>
    /// <exception cref="SocketException">The interface no longer exists, or permission is denied.</exception>
    public NeighbourListener Subscribe(NeighbourChannel subscriber)
    {
        lock (_gate)
        {
            if (!_listeners.TryGetValue(subscriber.SegmentKey, out var segment) || segment.HasStopped)
                segment = _listeners[subscriber.SegmentKey] =
                    new NeighbourListener(subscriber.Interface, subscriber.SegmentKey.Family, isLocalMac);
            segment.Subscribers = segment.Subscribers.Add(subscriber);
            return segment;
        }
    }

    /// <summary>Removes a subscription, and closes the listener if it was the last one.</summary>
    public void Unsubscribe(NeighbourChannel subscriber)
    {
        lock (_gate)
        {
            if (!_listeners.TryGetValue(subscriber.SegmentKey, out var segment)) return;
            segment.Subscribers = segment.Subscribers.Remove(subscriber);
            if (!segment.Subscribers.IsEmpty) return;
            _listeners.Remove(subscriber.SegmentKey);
            // Close in the background: closing a packet socket waits for all CPUs, which must not delay the failover of the address.
            ThreadPool.QueueUserWorkItem(static idle => idle.Dispose(), segment, preferLocal: false);
        }
    }
}
