namespace Membership.Virtual;

/// <summary>The type of a scheduled simulation event.</summary>
public enum ScheduledEventKind : byte
{
    /// <summary>A datagram arrives at a node.</summary>
    Datagram,

    /// <summary>A node's timer fires.</summary>
    Tick,

    /// <summary>A disk write completes.</summary>
    DiskWrite,

    /// <summary>The operating system reports a closed connection or an unreachable port to a node.</summary>
    Hint,

    /// <summary>A slow or paused node resumes processing its inputs.</summary>
    Wake,

    /// <summary>A callback scheduled with <see cref="SimulatedCluster.ScheduleAt"/> runs.</summary>
    Call,
}

/// <summary>
/// A simulation event scheduled for a virtual time. The meaning of <c>Node</c>, <c>Argument</c> and <c>Generation</c> depends on the
/// event's kind.
/// </summary>
public readonly record struct ScheduledEvent(
    long At, ulong TieBreaker, ScheduledEventKind Kind, int Node, int Generation, long Argument, SimulatedDatagram? Datagram);

/// <summary>Holds the pending simulation events. The simulator takes them in time order; schedule exploration chooses among them.</summary>
public interface IEventScheduler
{
    int Count { get; }

    /// <summary>The time of the earliest pending event. Valid only if <see cref="Count"/> is not 0.</summary>
    long NextEventTime { get; }

    void Push(in ScheduledEvent due);

    /// <summary>
    /// Removes and returns the first event, ordered by time and then by tie-breaker. Valid only if <see cref="Count"/> is not 0.
    /// </summary>
    ScheduledEvent Pop();
}

/// <summary>
/// A priority queue of events, ordered by time and then by tie-breaker. It is a binary heap of structs, so scheduling an event allocates
/// nothing.
/// </summary>
public sealed class EventQueue : IEventScheduler
{
    private ScheduledEvent[] _heap = new ScheduledEvent[1024];

    public int Count { get; private set; }

    public long NextEventTime => _heap[0].At;

    public void Push(in ScheduledEvent due)
    {
        if (Count == _heap.Length) Array.Resize(ref _heap, Count * 2);
        var child = Count++;
        while (child > 0)
        {
            var parent = (child - 1) >> 1;
            if (!IsBefore(due, _heap[parent])) break;
            _heap[child] = _heap[parent];
            child = parent;
        }
        _heap[child] = due;
    }

    public ScheduledEvent Pop()
    {
        var first = _heap[0];
        var last = _heap[--Count];
        var hole = 0;
        while (true)
        {
            var child = (hole << 1) + 1;
            if (child >= Count) break;
            if (child + 1 < Count && IsBefore(_heap[child + 1], _heap[child])) child++;
            if (!IsBefore(_heap[child], last)) break;
            _heap[hole] = _heap[child];
            hole = child;
        }
        _heap[hole] = last;
        _heap[Count] = default;
        return first;
    }

    private static bool IsBefore(in ScheduledEvent left, in ScheduledEvent right) =>
        left.At != right.At ? left.At < right.At : left.TieBreaker < right.TieBreaker;
}
