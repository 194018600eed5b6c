using System.Net;
using Membership.Links;

namespace Membership.Daemon.Ring;

/// <summary>
/// The ring thread's network transport: real sockets, or a scripted network in concurrency tests. Use only on the ring thread.
/// </summary>
internal interface IRingTransport : IDisposable
{
    /// <summary>The socket counters, indexed by link.</summary>
    IReadOnlyList<LinkCounters> Counters { get; }

    /// <summary>The nodes with an established tripwire (an idle TCP connection that detects a crash).</summary>
    NodeSet EstablishedTripwires { get; }

    /// <summary>The time at which <see cref="OnTick"/> must be called next.</summary>
    Instant NextDeadline { get; }

    /// <summary>Binds the link sockets. Must be called before any other member, and may be called on any thread.</summary>
    /// <exception cref="LinkBindException">No link can be bound.</exception>
    void Open(Instant now, IDatagramHandler handler);

    /// <summary>
    /// Blocks until input arrives, the <paramref name="wakeDescriptor"/> descriptor is readable or the timeout expires. A null timeout
    /// waits indefinitely. Returns true if <paramref name="wakeDescriptor"/> is readable.
    /// </summary>
    bool Wait(int wakeDescriptor, long? nanoseconds);

    /// <summary>Sleeps for the given time, even if input arrives.</summary>
    void Pause(TimeSpan time);

    /// <summary>
    /// Dispatches the datagrams that the last wait detected. Returns the nodes for which ICMP reported an unreachable port.
    /// </summary>
    NodeSet Receive(IDatagramHandler handler);

    /// <summary>
    /// Dispatches all queued datagrams without a preceding wait. After a stall, queued datagrams must be processed before timeouts are
    /// evaluated.
    /// </summary>
    void ReceivePending(IDatagramHandler handler);

    /// <summary>Returns the nodes whose tripwire connection the last wait found closed.</summary>
    NodeSet CollectClosedTripwires(Instant now);

    /// <inheritdoc cref="Tripwires.Inspect"/>
    TripwireState? InspectTripwire(Instant now, int position) => null;

    /// <inheritdoc cref="Tripwires.SetProbing"/>
    void SetTripwireProbing(int position, bool isProbing)
    {
    }

    /// <summary>
    /// Sends datagrams of <paramref name="segmentBytes"/> bytes each (the last may be shorter) to each target on one link.
    /// </summary>
    void Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes);

    /// <summary>Discards all received datagrams that have not been dispatched yet.</summary>
    void Discard();

    /// <summary>Sets the ring neighbours to which tripwire connections are maintained.</summary>
    void SetNeighbours(Instant now, NodeSet neighbours);

    /// <summary>
    /// The nodes that send handshakes to this node but are not in its configuration. They are running and waiting to join.
    /// </summary>
    IReadOnlyList<NodeId> UnconfiguredNodes => [];

    /// <summary>The nodes that have recently replied with an <see cref="UnknownNodeNotice"/>.</summary>
    IReadOnlyList<NodeId> DisowningNodes => [];

    /// <summary>
    /// Applies a new set of nodes or addresses. From now on, positions refer to <paramref name="nodes"/>. Local addresses and sockets are
    /// kept, as are the tripwires to remaining nodes.
    /// </summary>
    void Reconfigure(Instant now, NodeTable nodes, IReadOnlyList<RingPeer> peers);

    /// <summary>Returns the address of the current route to a peer, or null if there is none.</summary>
    IPAddress? FindPeerAddress(LinkId link, int position) => null;

    /// <summary>Applies the addresses of a host name. Ignores a node that is no longer configured.</summary>
    void SetCandidates(Instant now, LinkCandidates candidates, IDatagramHandler handler)
    {
    }

    /// <summary>The local client sockets that the ring thread polls directly, or null if this transport has none.</summary>
    ClientSocketPoller? Clients => null;

    /// <summary>Invokes the callbacks of the clients that the last wait found readable.</summary>
    void DispatchReadableClients()
    {
    }

    /// <summary>Runs the timed work that is due, such as bind retries and tripwire reconnects.</summary>
    void OnTick(Instant now, IDatagramHandler handler);
}
