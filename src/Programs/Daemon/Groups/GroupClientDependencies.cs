using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Daemon.Streams.FastPath;
using Membership.Links;

namespace Membership.Daemon.Groups;

/// <summary>The dependencies that all group sessions and watches of the daemon share.</summary>
/// <param name="Self">The id of the local node.</param>
/// <param name="IncarnationId">The short incarnation id, which identifies this run of the daemon.</param>
/// <param name="Host">The interface to the ring thread.</param>
/// <param name="Router">Tracks which client reads which group. Use only on the ring thread.</param>
/// <param name="Log">The log of recent group events.</param>
/// <param name="Receipts">Tracks which stream awaits the receipt of which message. Use only on the ring thread.</param>
/// <param name="MessageBytesMax">The maximum message size in bytes.</param>
/// <param name="Time">The clock for client timeouts.</param>
/// <param name="SlowClients">Logs the clients that are disconnected for reading too slowly.</param>
internal sealed record GroupClientDependencies(
    NodeId Self,
    ulong IncarnationId,
    RingHost Host,
    GroupEventRouter Router,
    GroupEventLog Log,
    ReceiptTable Receipts,
    int MessageBytesMax,
    TimeProvider Time,
    SlowClientLog SlowClients)
{
    /// <summary>Offers local clients a fast-path Unix socket in place of their gRPC stream. Null if the fast path is unavailable.</summary>
    public IFastPathProvider? FastPath { get; init; }

    /// <summary>Called with the group, the client and the socket's peer before a join. Its result runs at the session's end.</summary>
    public Func<string, ClientDescription, uint, Action?>? OnJoining { get; init; }

    /// <summary>The current time in CLOCK_MONOTONIC nanoseconds.</summary>
    public long MonotonicNowNs => Host.Clock.ToMonotonicNanoseconds(Host.Clock.Now);
}
