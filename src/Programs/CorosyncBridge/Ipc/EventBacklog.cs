namespace Membership.Corosync.Ipc;

/// <summary>Sends a connection's events in order, and keeps those that the client cannot or may not receive yet.</summary>
/// <param name="trySend">Returns false if the client's buffer is full.</param>
internal sealed class EventBacklog(Func<ReadOnlySpan<byte>, bool> trySend)
{
    /// <summary>A client with more unread events is disconnected. corosync would queue them without limit.</summary>
    public const int BytesMax = 64 << 20;

    private readonly Queue<(ulong Ring, byte[] Event)> _events = new();

    /// <summary>The sequence number of the ring to which new events belong.</summary>
    public ulong Ring { get; set; }

    /// <summary>Events of later rings than this one are held back.</summary>
    public ulong ReleasedRing { get; set; }

    public long Bytes { get; private set; }

    /// <summary>True if the next event waits for the client to read, rather than for the release of its ring.</summary>
    public bool WaitsForClient => _events.TryPeek(out var next) && next.Ring <= ReleasedRing;

    /// <summary>Sends or queues an event. Returns false if the backlog is full.</summary>
    public bool TryAdd(ReadOnlySpan<byte> message)
    {
        if (_events.Count == 0 && Ring <= ReleasedRing && trySend(message)) return true;
        if (Bytes + message.Length > BytesMax) return false;
        _events.Enqueue((Ring, message.ToArray()));
        Bytes += message.Length;
        return true;
    }

    /// <summary>Sends as many events as possible. Returns false if it sent none.</summary>
    public bool Flush()
    {
        var before = Bytes;
        while (WaitsForClient && trySend(_events.Peek().Event)) Bytes -= _events.Dequeue().Event.Length;
        return Bytes < before;
    }
}
